//! The tabs whose rows are events.

use super::page::{ListPage, PAGE_ROWS};
use super::view::ListView;
use super::{empty, live};
use crate::console::parts::own_forward_results::OwnForwardResults;
use crate::console::parts::rows::EventRows;
use crate::event_log::store::events::{self as store, EventRow, ListPosition, SequenceRange};
use crate::event_log::titles::Titles;
use crate::events::api::{cursor_key, parse_cursor_key};
use crate::events::{self, EventFilter, EventPage};
use crate::http::error::Error;
use crate::http::{RequestContext, paging};
use crate::ui::icons::{icon, styled_icon};
use crate::ui::list_address::Param;
use hooks_core::Timestamp;
use hooks_core::timing::day::Day;
use hooks_inspector_api::events::DeliverySummary;
use hooks_postgres::Connection;
use maud::{Html, html};
use time::OffsetDateTime;
use time::macros::format_description;

/// One page of events.
pub(super) struct EventList {
    pub page: ListPage,
    pub own_results: OwnForwardResults,
    events: EventPage,
}

/// Reads the requested page. If the `open` event is older than all rows of that page, reads the
/// page that begins with the open event instead, so that its row is visible.
pub(super) async fn read(
    view: &ListView<'_>,
    db: &Connection,
    open: Option<&ListPosition>,
) -> Result<EventList, Error> {
    let context = view.context;
    let mut below = parse_cursor_key(paging::decode(view.requested.get(Param::Cursor))?)?;
    let mut events = read_below(view, db, &below).await?;

    if let (Some(open), Some(end)) = (open, &events.next)
        && end.is_before(open)
    {
        below = Some(ListPosition {
            sequence: open.sequence + 1,
            ..open.clone()
        });
        events = read_below(view, db, &below).await?;
    }

    let positions: Vec<_> = events
        .rows
        .iter()
        .map(|(event, _)| event.position())
        .collect();
    let titles = Titles::read(db, &context.state.schemes, &positions).await?;
    let own_results = OwnForwardResults::of_rows(context, db, &events.rows).await?;
    let next = events
        .next
        .as_ref()
        .map(|end| view.path_with(Param::Cursor, Some(&paging::encode(&cursor_key(end)))));

    let page = ListPage {
        titles,
        times: positions.iter().map(|event| event.at).collect(),
        is_first: below.is_none(),
        next,
        hints: empty::hints(view, db, positions.is_empty()).await?,
    };
    Ok(EventList {
        page,
        own_results,
        events,
    })
}

/// Renders the form with the rows.
pub(super) fn render(view: &ListView<'_>, list: &EventList, open: Option<&ListPosition>) -> Html {
    let EventList {
        page,
        own_results,
        events,
    } = list;
    let context = view.context;
    let query = view.address.query().to_string();
    let stream = live::LiveStream::new(view, page.is_first);
    let rows = EventRows {
        schemes: &context.state.schemes,
        titles: &page.titles,
        own_results,
        query: &query,
        has_checkboxes: true,
        open,
    };

    // `autocomplete` is off, because after Back a browser would restore the ticks by their
    // position, although the rows may have moved.
    html! { form.listing autocomplete="off" method="get" action="/events/replay" {
        @if let Some(chosen) = &view.selected_subscription {
            input type="hidden" name=(Param::Recipient.name()) value=(chosen.id);
        }
        (line_above_rows(view, page.times.first().copied()))
        div.rows id="rows" {
            ol data-live=(stream.path) data-live-after=(stream.after) data-live-inserts[stream.inserts] {
                @for (event, deliveries) in &events.rows { (rows.render(event, deliveries)) }
            }
            @if events.rows.is_empty() { (empty::message(view, page.next.as_deref())) }
            @if events.rows.len() < PAGE_ROWS { (empty::searched_back_to(events.next.as_ref())) }
            (empty::unjudged(&events.unjudged))
            (empty::search_advice(view, page))
        }
    } }
}

async fn read_below(
    view: &ListView<'_>,
    db: &Connection,
    below: &Option<ListPosition>,
) -> Result<EventPage, Error> {
    let filter = EventFilter {
        below: below.clone(),
        sequences: Some(view.up_to_heads()),
        ..view.filter.clone()
    };
    events::list(db, &view.visible, &filter).await
}

/// Shows the first row's day, or buttons while any rows are ticked.
fn line_above_rows(view: &ListView<'_>, first_at: Option<OffsetDateTime>) -> Html {
    let now = OffsetDateTime::now_utc();
    let at = first_at.unwrap_or(now);
    let date = at.format(format_description!("[day padding:none] [month repr:long]"));
    // Members can only replay to listeners, and such a replay takes one event at a time.
    let replay_limit = (!view.context.caller.is_operator()).then_some(1);

    html! { div.rows-head {
        (select_all("if-ticked"))
        span.if-ticked data-ticked-count {}
        button.small.end.if-ticked formaction="/events/compare" data-needs="2" { (icon("compare")) "Compare" }
        button.small.if-ticked data-dialog data-needs=[replay_limit] { (icon("retry")) "Replay…" }

        span.line.unless-ticked data-day=(Timestamp(at)) {
            b { @if at.date() == now.date() { "Today" } @else { (at.weekday()) } } " "
            span { (date.unwrap_or_default()) ", UTC" }
        }
        a.link.end.unless-ticked id="live-more" href=(view.path()) hidden {
            (styled_icon("up", "small")) span {}
        }
    } }
}

/// The checkbox that ticks all rows of the page.
pub(super) fn select_all(class: &str) -> Html {
    html! {
        input class=(class) type="checkbox" data-all aria-label="Select this page" data-script hidden;
    }
}

/// The row of the event that is open beside the list. It has no title, because the browser only
/// uses it to update the result in a list that it already shows.
pub(super) struct OpenRow {
    event: EventRow,
    deliveries: DeliverySummary,
    own_results: OwnForwardResults,
}

impl OpenRow {
    /// Reads the row on a database connection of its own.
    pub async fn read(
        context: &RequestContext,
        filter: &EventFilter,
        at: &ListPosition,
    ) -> Result<Option<Self>, Error> {
        let db = context.connection().await?;
        let range = SequenceRange::new(&at.source, at.sequence..=at.sequence);
        let oldest_first = false;
        let rows = store::list(&db, Day::containing(at.at), &[(range, 1)], oldest_first).await?;

        let states = store::delivery_summaries(&db, &rows, filter.subscription.as_ref()).await?;
        let deliveries = states.into_values().next().unwrap_or_default();

        let Some(event) = rows.into_iter().next() else {
            return Ok(None);
        };

        let rows = [(event, deliveries)];
        let own_results = OwnForwardResults::of_rows(context, &db, &rows).await?;
        let [(event, deliveries)] = rows;
        Ok(Some(Self {
            event,
            deliveries,
            own_results,
        }))
    }

    pub fn render(&self, context: &RequestContext) -> Html {
        let rows = EventRows {
            schemes: &context.state.schemes,
            titles: &Titles::default(),
            own_results: &self.own_results,
            query: "",
            has_checkboxes: false,
            open: None,
        };
        rows.render(&self.event, &self.deliveries)
    }
}
