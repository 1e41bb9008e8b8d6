//! Keeps an open list current. `live.js` gets new rows from a stream, and `forward-results.js` asks
//! for forward results.

use super::filter::parse_filter;
use super::view::ListView;
use crate::console::parts::own_forward_results::OwnForwardResults;
use crate::console::parts::rows::{EventRows, forward_result_update};
use crate::event_log::position::StreamPosition;
use crate::event_log::store::events::EventRow;
use crate::event_log::titles::Titles;
use crate::events::api::live::{MessageFormat, stream_events};
use crate::http::error::Error;
use crate::http::invisible;
use crate::http::{RequestContext, Response, prefix};
use crate::ui::links::parse_event_number;
use crate::ui::list_address::{ListAddress, Param};
use hooks_inspector_api::events::DeliverySummary;
use maud::html;

/// The maximum number of events in one request for forward results. This many rows fill a tall
/// screen, and even with the longest source names, the URL stays short enough for a proxy.
const MAX_RESULT_EVENTS: usize = 64;

/// The stream from which a page gets new events. It has the list's filters except for the tab,
/// because a new event's deliveries have no state yet.
#[derive(Debug)]
pub(super) struct LiveStream {
    pub path: String,
    /// The end of the event log when the page was rendered.
    pub after: StreamPosition,
    /// Whether the browser inserts a row for each new event. Otherwise, it only counts new events.
    pub inserts: bool,
}

impl LiveStream {
    pub fn new(view: &ListView<'_>, is_first_page: bool) -> Self {
        let heads = view
            .heads
            .iter()
            .map(|head| (head.source.as_str(), head.sequence));

        Self {
            path: view.address.without(&[Param::Tab]).at("/events/live"),
            after: StreamPosition::from_heads(heads),
            inserts: is_first_page
                && view.filter.state.is_none()
                && view.selected_subscription.is_none(),
        }
    }
}

/// Streams a row for each new event. With the parameter `count`, the messages are empty, so the
/// events' bodies don't have to be read.
pub(crate) async fn stream(context: RequestContext) -> Result<Response, Error> {
    let address = ListAddress::of(&context.query);
    let mut filter = parse_filter(&context, &address, 0)?;
    if filter.subscription.is_some() && filter.source.is_none() {
        let db = context.read_connection().await?;
        let visible = context.caller.visible_sources();
        let subscription = filter.find_subscription(&db, &visible).await?;
        filter.source = subscription.map(|subscription| subscription.source);
    }

    let format = if context.query.flag("count") {
        MessageFormat::Empty
    } else {
        MessageFormat::ListRow(message)
    };
    stream_events(context, filter, format).await
}

/// The data of one message of the stream: a row as HTML in JSON.
fn message(
    context: &RequestContext,
    event: &EventRow,
    deliveries: &DeliverySummary,
    titles: &Titles,
) -> String {
    let query = ListAddress::filters_of(&context.query).query().to_string();
    let rows = EventRows {
        schemes: &context.state.schemes,
        titles,
        own_results: &OwnForwardResults::default(),
        query: &query,
        has_checkboxes: true,
        open: None,
    };
    let row = invisible::reveal(rows.render(event, deliveries).into_string());

    let prefixed_row = prefix::in_html(&context.incoming.prefix, &row);
    serde_json::json!({"row": prefixed_row}).to_string()
}

/// Serves the caller's own forward results for the events that the `id` parameters name.
pub(crate) async fn forward_results(context: RequestContext) -> Result<Response, Error> {
    let mut events = Vec::new();
    for id in context.query.all("id") {
        let Some(event) = parse_event_number(id) else {
            return Err(Error::invalid("id: expected an event, such as stripe/12"));
        };
        events.push(event);
    }
    if events.len() > MAX_RESULT_EVENTS {
        return Err(Error::invalid(format!(
            "id: name at most {MAX_RESULT_EVENTS} events"
        )));
    }

    let visible = context.caller.visible_sources();
    events.retain(|(source, _)| visible.covers(source) && !source.contains('\0'));

    let db = context.connection().await?;
    let own_results = OwnForwardResults::read(&context, &db, &events).await?;

    let list = html! { ol id="forward-results" {
        @for result in &own_results.results { (forward_result_update(result)) }
    } };
    Ok(Response::html(200, list))
}
