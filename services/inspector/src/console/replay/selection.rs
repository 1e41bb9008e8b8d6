//! Which events a replay is for: the ticked rows of the list, or all that match its filters.

use crate::http::Pairs;
use crate::http::error::Error;
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::wording::date_time;
use hooks_inspector_api::bulk_replay::{BATCH_EVENTS, BulkReplay, EventRange};
use hooks_inspector_api::events::SearchQuery;
use maud::{Html, html};

/// The maximum number of events that can be ticked. Their names, such as `orders/17`, must fit into
/// a form of 64 KiB.
const MAX_EVENTS: usize = BATCH_EVENTS;

/// Splits an event's name, such as `orders/17`, into its source and its sequence.
fn parse_event_name(name: &str) -> Option<(String, i64)> {
    let (source, number) = name.rsplit_once('/')?;
    let sequence = number.parse().ok()?;
    // PostgreSQL rejects text with NUL.
    if sequence <= 0 || source.contains('\0') {
        return None;
    }
    Some((source.to_owned(), sequence))
}

/// The source and the sequence of each event that was ticked in the list. Each ticked row sends its
/// event's name in the field `id`.
pub fn chosen_events(pairs: &Pairs) -> Result<Vec<(String, i64)>, Error> {
    let events: Vec<_> = pairs
        .all("id")
        .map(parse_event_name)
        .collect::<Option<_>>()
        .ok_or(Error::NotFound("event"))?;

    match events.len() {
        0 => Err(Error::invalid("select at least one event")),
        1..=MAX_EVENTS => Ok(events),
        _ => Err(Error::invalid(format!(
            "select at most {MAX_EVENTS} events"
        ))),
    }
}

/// Joins consecutive sequences into ranges, to keep the URL of the progress page short.
pub(super) fn ranges_of(mut sequences: Vec<i64>) -> Vec<EventRange> {
    sequences.sort_unstable();
    let runs = sequences.chunk_by(|earlier, later| later - earlier <= 1);
    runs.map(|run| EventRange {
        first: run[0],
        last: run[run.len() - 1],
    })
    .collect()
}

/// A replay request with the list's filters, except for the time period. The period is left out
/// because the confirmation page (`plan.rs`) converts it into a range of sequences, which the
/// batches use instead.
pub(super) fn search_request(address: &ListAddress) -> Result<BulkReplay, Error> {
    let search: SearchQuery = address.query().deserialize()?;
    Ok(BulkReplay {
        source: search.source.ok_or(Error::invalid("choose a source"))?,
        q: search.q,
        // The replay must mean the events that the list shows.
        words: true,
        event_type: search.event_type,
        subscription: search.subscription,
        state: search.state,
        ..BulkReplay::default()
    })
}

/// The event type and the time period that the list is filtered by, as labelled values for a page.
pub(super) fn filter_facts(address: &ListAddress) -> Result<Vec<(&'static str, Html)>, Error> {
    let mut facts = Vec::new();
    if let Some(name) = address.get(Param::Type) {
        facts.push(("Type", html! { code { (name) } }));
    }
    if let Some(at) = address.period_start()? {
        facts.push(("Received since", date_time(at)));
    }
    if let Some(at) = address.period_end()? {
        facts.push(("Received before", date_time(at)));
    }
    Ok(facts)
}
