//! Keeps an open list current: the stream of new rows for `live.js`, and the results for `forward-results.js`.

use super::filter::parse_filter;
use super::view::View;
use crate::console::parts::own_forward_results::OwnForwardResults;
use crate::console::parts::rows::{EventRows, forward_result_update};
use crate::event_log::position::Position;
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

/// For how many events a page may ask for the laptop's results. That fills a tall screen, and with
/// the longest names of sources, the address still passes a proxy.
const MAX_RESULT_EVENTS: usize = 64;

/// Where a page finds its new events. The stream has the same filter, except for the state of their
/// deliveries, which new events do not have yet.
#[derive(Debug)]
pub(super) struct Stream {
    pub path: String,
    /// The end of the log when the page was made.
    pub after: Position,
    /// Whether new events belong on this page. Otherwise, they are only counted.
    pub inserts: bool,
}

impl Stream {
    pub fn new(view: &View<'_>, is_first_page: bool) -> Self {
        let heads = view
            .heads
            .iter()
            .map(|head| (head.source.as_str(), head.sequence));

        Self {
            path: view.address.without(&[Param::Tab]).at("/events/live"),
            after: Position::from_heads(heads),
            inserts: is_first_page && view.filter.state.is_none() && view.chosen.is_none(),
        }
    }
}

/// Streams new rows, or with `count`, empty messages. Those need no look at the event's body.
pub(crate) async fn stream(context: RequestContext) -> Result<Response, Error> {
    let address = ListAddress::of(&context.query);
    let mut filter = parse_filter(&context, &address, 0)?;
    if filter.subscription.is_some() && filter.source.is_none() {
        let db = context.reader().await?;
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

/// The results of the caller's own `forward` for the events that the parameters `id` name.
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
