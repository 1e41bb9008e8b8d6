//! Which events a replay is for: the ticked rows of the list, or all that match its filters.

use crate::http::Pairs;
use crate::http::error::Error;
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::wording::date_time;
use hooks_inspector_api::bulk_replay::{BATCH_EVENTS, BulkReplay, EventRange};
use hooks_inspector_api::events::SearchQuery;
use maud::{Markup, html};

/// The most events that can be ticked. Their ids, such as `orders/17`, must fit into a 64 KiB form.
const MAX_EVENTS: usize = BATCH_EVENTS;

/// Reads the source and the sequence in `orders/17`.
fn parse_event_name(name: &str) -> Option<(String, i64)> {
    let (source, number) = name.rsplit_once('/')?;
    let sequence = number.parse().ok()?;
    // PostgreSQL rejects text with NUL.
    if sequence <= 0 || source.contains('\0') {
        return None;
    }
    Some((source.to_owned(), sequence))
}

/// The source and the sequence of each event that was selected in the list.
pub fn chosen_events(pairs: &Pairs) -> Result<Vec<(String, i64)>, Error> {
    let ids: Vec<_> = pairs
        .all("id")
        .map(parse_event_name)
        .collect::<Option<_>>()
        .ok_or(Error::NotFound("event"))?;

    match ids.len() {
        0 => Err(Error::invalid("select at least one event")),
        1..=MAX_EVENTS => Ok(ids),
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

/// A replay request with the list's filters, except for the time period. The plan converts the
/// period into a range of sequences.
pub(super) fn search_request(address: &ListAddress) -> Result<BulkReplay, Error> {
    let search: SearchQuery = address.query().deserialize()?;
    Ok(BulkReplay {
        source: search.source.ok_or(Error::invalid("choose a source"))?,
        q: search.q,
        event_type: search.event_type,
        subscription: search.subscription,
        state: search.state,
        ..BulkReplay::default()
    })
}

/// The event type and the time period that the list is filtered by, as labelled values for a page.
pub(super) fn filter_facts(address: &ListAddress) -> Result<Vec<(&'static str, Markup)>, Error> {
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
