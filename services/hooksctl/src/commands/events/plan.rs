//! Finds events by asking the inspector for an *erasure plan*: the list of what an erasure would
//! remove. Planning changes nothing, so `list` and `export` use it as well as `erase`, and
//! `--containing` finds the same events in all three commands.

use crate::args::Global;
use crate::args::period::{Period, PeriodBounds};
use crate::args::search::EventSelection;
use crate::client::Inspector;
use crate::error::CommandError;
use crate::output::fields::{List, time};
use crate::output::{Column, Screen, counted, grouped, note, printable};
use anyhow::Result;
use hooks_inspector_api::erasure::{ErasurePlan, ErasureQuery, PlannedEvent, TextMatch};

/// The maximum number of partial matches, and of unreadable events, that a summary names, because
/// nobody would check more by hand. An event is *unreadable* if the inspector could not search its
/// body.
pub const MAX_NAMED: usize = 100;
/// The maximum number of events in a plan, which limits its memory to a few hundred MB.
const MAX_PLANNED: usize = 1_000_000;
/// The width that shows an address of ordinary length, and what precedes it.
const MATCH_WIDTH: usize = 44;

const COLUMNS: [Column; 4] = [
    Column::left("Event"),
    Column::left("Type"),
    Column::left("Received"),
    Column::left("Match").never_cut_below(MATCH_WIDTH),
];

/// Requests all parts of a plan, one after the other, and joins them.
pub(crate) async fn whole_plan(
    global: &Global,
    inspector: &Inspector,
    mut query: ErasureQuery,
) -> Result<ErasurePlan> {
    let screen = Screen::with_status(global.json);
    let mut plan = ErasurePlan::default();

    loop {
        let part = inspector
            .plan_erasure(&query)
            .await
            .inspect_err(|_| screen.clear())?;
        plan.events.extend(part.events);
        plan.partial.extend(part.partial);
        plan.unreadable.extend(part.unreadable);
        plan.rejected_requests.extend(part.rejected_requests);
        plan.partial_rejected_requests += part.partial_rejected_requests;
        plan.scanned += part.scanned;

        query.cursor = part.next;
        if query.cursor.is_none() {
            screen.clear();
            return Ok(plan);
        }
        if plan.events.len() + plan.partial.len() + plan.unreadable.len() > MAX_PLANNED {
            screen.clear();
            let message =
                "too many events for one plan: select fewer by source, or with --since or --until";
            return Err(CommandError::usage(message).into());
        }

        let scanned = if plan.scanned > 0 {
            format!(" among {}", plan.scanned)
        } else {
            String::new()
        };
        screen.status(format!(
            "searching: found {}{scanned}",
            describe_event_count(plan.events.len())
        ));
    }
}

pub fn describe_rejected_count(count: i64) -> String {
    counted(count, "rejected request")
}

pub fn describe_event_count(count: usize) -> String {
    counted(count as i64, "event")
}

/// Lists events on standard output, with their matches if they have any.
pub fn print_events(global: &Global, events: &[PlannedEvent]) -> Result<()> {
    let has_matches = events.iter().any(|event| event.text_match.is_some());
    let columns = &COLUMNS[..COLUMNS.len() - usize::from(!has_matches)];
    List::new(global.json, columns).print(events, cells)
}

/// Lists events on standard error.
pub fn note_events(events: &[PlannedEvent]) {
    for event in events {
        note(&format!("  {}", cells(event).join("  ")));
    }
}

fn cells(event: &PlannedEvent) -> Vec<String> {
    let event_type = event.event_type.as_deref().unwrap_or("(no type)");
    let mut cells = vec![
        printable(&event.key().to_string()),
        printable(event_type),
        time(event.received_at),
    ];
    cells.extend(event.text_match.as_ref().map(describe_match));
    cells
}

fn describe_match(found: &TextMatch) -> String {
    let extent = if found.whole { "" } else { "part in " };
    printable(&format!("{extent}{}: {}", found.place, found.excerpt))
}

/// Finds the events that contain the text of `--containing`, for `list` and `export`, and prints a
/// summary. Returns `None` if that option is not given.
pub(crate) async fn scan(
    global: &Global,
    selection: &EventSelection,
    period: Period,
) -> Result<Option<ErasurePlan>> {
    let PeriodBounds { from, until } = period.bounds()?;
    if selection.containing.is_none() {
        return Ok(None);
    }

    let query = ErasureQuery {
        containing: selection.containing.clone(),
        include_partial: selection.include_partial,
        sources: selection.source.iter().cloned().collect(),
        from,
        until,
        ..ErasureQuery::default()
    };
    let plan = whole_plan(global, &global.inspector()?, query).await?;

    summarize_scan(&plan, MAX_NAMED, "they are left out");
    if !plan.rejected_requests.is_empty() {
        note("Rejected requests are left out. The console shows them under their source.");
    }
    Ok(Some(plan))
}

/// Prints what a scan has found, and lists up to `max_named` unreadable events and as many partial
/// matches. `consequence` says what happens to both, such as "they are left out".
pub fn summarize_scan(plan: &ErasurePlan, max_named: usize, consequence: &str) {
    let matches = describe_event_count(plan.events.len());
    let unreadable = counted(plan.unreadable.len() as i64, "body");
    note(&format!(
        "Found the text in {matches} of {}. {unreadable} could not be read.",
        grouped(plan.scanned)
    ));

    if !plan.unreadable.is_empty() {
        let names: Vec<_> = plan
            .unreadable
            .iter()
            .take(max_named)
            .map(ToString::to_string)
            .collect();
        let more = if plan.unreadable.len() > names.len() {
            " and others"
        } else {
            ""
        };
        note(&format!(
            "Check these yourself, because {consequence}: {}{more}",
            printable(&names.join(", "))
        ));
    }

    let rejected = describe_rejected_count(plan.rejected_requests.len() as i64);
    note(&format!(
        "Found {rejected} with the text, or with a body that could not be read."
    ));

    summarize_partial(plan, max_named, consequence);
}

fn summarize_partial(plan: &ErasurePlan, max_named: usize, consequence: &str) {
    let Some(partial) = describe_partial(plan) else {
        return;
    };
    note(&format!(
        "The text is only a part of a longer one, or has other accents, in {partial}, so \
         {consequence}."
    ));

    let (named, others) = plan.partial.split_at(plan.partial.len().min(max_named));
    note_events(named);
    if !others.is_empty() {
        note(&format!("  and {} more", grouped(others.len() as i64)));
    }
    note("To include them, add --include-partial.");
}

/// Counts what a plan leaves out because its match is partial. `None` if there is nothing.
pub fn describe_partial(plan: &ErasurePlan) -> Option<String> {
    let events = counted(plan.partial.len() as i64, "other event");
    let rejected = counted(plan.partial_rejected_requests, "other rejected request");

    match (plan.partial.len(), plan.partial_rejected_requests) {
        (0, 0) => None,
        (_, 0) => Some(events),
        (0, _) => Some(rejected),
        _ => Some(format!("{events} and {rejected}")),
    }
}
