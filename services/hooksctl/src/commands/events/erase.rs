//! `hooksctl events erase`: erases the content of events.

use super::plan::{
    COLUMNS, cells, describe_event_count, describe_rejected_count, summarize_scan, whole_plan,
};
use crate::args::event_name;
use crate::args::period::{Period, PeriodBounds};
use crate::args::search::read_containing;
use crate::args::{Global, Where};
use crate::client::Inspector;
use crate::error::CommandError;
use crate::output::confirm::confirm;
use crate::output::fields::{List, json_line};
use crate::output::{counted, done, grouped, note};
use anyhow::{Context, Result};
use hooks_inspector_api::erasure::{
    ErasurePlan, ErasureQuery, ErasureResult, EventKey, MAX_EVENTS, NewErasure, PlannedEvent,
};
use std::cmp::Reverse;

/// How many of the events to erase are listed, unless it is a dry run. With the summary, they fit
/// on one screen.
const SHOWN_EVENTS: usize = 15;
/// How many events with an unreadable body are listed.
const SHOWN_UNREADABLE: usize = 5;
/// An erasure rewrites the search index in blocks of this many events.
const BLOCK_EVENTS: i64 = 1024;
/// The maximum number of index blocks that one request may rewrite, because a block can hold
/// several megabytes and the request must end within 30 seconds.
const MAX_BLOCKS: usize = 50;

/// Erase the content of events, for good
///
/// Shows the events and asks. Then erases their bodies, headers, paths, senders' addresses and
/// recorded responses, and cancels their deliveries. Numbers, ids, types and times stay. Only
/// administrators may erase.
///
///   hooksctl events erase --containing ada@example.com
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
#[command(override_usage = "hooksctl events erase [OPTIONS] <EVENTS|--where|--containing>")]
#[command(
    group(clap::ArgGroup::new("selection").required(true).args(["events", "filter", "containing"]))
)]
#[command(mut_arg("until", crate::args::period::refuse_ambiguous))]
pub struct Args {
    /// Events such as demo/2
    #[arg(conflicts_with_all = ["source", "since", "until"])]
    events: Vec<String>,
    /// Events with this text anywhere; - reads it
    ///
    /// Scans the body, headers and path of every stored event. Ignores case, matches parts of
    /// values, and decodes JSON escapes, forms and compressed bodies. Also deletes the rejected
    /// requests that contain the text. With -, reads one line from standard input, which keeps the
    /// text out of your shell's history.
    #[arg(long, value_name = "TEXT")]
    containing: Option<String>,
    #[command(flatten)]
    matching: Where,
    /// Only from this source; repeatable [default: all]
    #[arg(long, value_name = "NAME")]
    source: Vec<String>,
    #[command(flatten)]
    period: Period,
    /// Only list the events
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Do not ask
    #[arg(long, short = 'y')]
    yes: bool,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let query = query(&args)?;
    let inspector = global.inspector()?;

    args.period.print();
    let plan = whole_plan(global, &inspector, query.clone()).await?;
    // With --json, the only object on standard output is the result.
    if args.dry_run || !global.json {
        print_events(global, &args, &plan)?;
    }
    summarize(&query, &plan);
    if args.dry_run {
        return Ok(());
    }

    if plan.events.is_empty() && plan.rejected_requests.is_empty() {
        return Err(CommandError::not_found("no events to erase").into());
    }
    confirm(args.yes, &question(&plan))?;

    let result = erase(&inspector, &plan).await?;
    if global.json {
        return json_line(&result);
    }

    let cancelled = counted(result.cancelled_deliveries, "delivery");
    done(&format!(
        "erased {} and cancelled {cancelled}",
        counted(result.erased, "event")
    ));
    if !plan.rejected_requests.is_empty() {
        done(&format!(
            "deleted {}",
            describe_rejected_count(result.deleted_rejected_requests)
        ));
    }
    Ok(())
}

/// Lists the events that would be erased: all in a dry run, otherwise as many as fit on the screen.
fn print_events(global: &Global, args: &Args, plan: &ErasurePlan) -> Result<()> {
    let total = plan.events.len();
    let row_count = if args.dry_run {
        total
    } else {
        total.min(SHOWN_EVENTS)
    };

    List::new(global.json, &COLUMNS).print(&plan.events[..row_count], cells)?;
    if row_count < total {
        note(&format!(
            "and {} more; --dry-run lists all",
            total - row_count
        ));
    }
    Ok(())
}

fn question(plan: &ErasurePlan) -> String {
    let events = describe_event_count(plan.events.len());
    let and_rejected = match plan.rejected_requests.len() {
        0 => String::new(),
        count => format!(" and {}", describe_rejected_count(count as i64)),
    };
    format!("Erase {events}{and_rejected}? You cannot undo this.")
}

fn query(args: &Args) -> Result<ErasureQuery> {
    let mut events = Vec::new();
    for text in &args.events {
        let event = event_name::parse(text)?;
        if !events.contains(&event) {
            events.push(event);
        }
    }

    let containing = read_containing(args.containing.as_deref())?;
    let q = args.matching.filter.as_ref().map(ToString::to_string);
    let PeriodBounds { from, until } = args.period.bounds()?;
    Ok(ErasureQuery {
        events,
        q,
        containing,
        sources: args.source.clone(),
        from,
        until,
        cursor: None,
    })
}

fn summarize(query: &ErasureQuery, plan: &ErasurePlan) {
    for key in &query.events {
        let is_planned = plan.events.iter().any(|event| event.key() == *key);
        if !is_planned {
            note(&format!("{key} is not stored, or is erased already."));
        }
    }

    match query.containing {
        Some(_) => summarize_scan(plan, SHOWN_UNREADABLE, "they stay"),
        None => note(&format!(
            "Found {}.",
            describe_event_count(plan.events.len())
        )),
    }
}

async fn erase(inspector: &Inspector, plan: &ErasurePlan) -> Result<ErasureResult> {
    let mut total = ErasureResult::default();
    for erasure in erasures(plan) {
        let result = inspector.erase(&erasure).await.with_context(|| {
            format!(
                "stopped after {} of {}",
                grouped(total.erased),
                describe_event_count(plan.events.len())
            )
        })?;

        total.erased += result.erased;
        total.cancelled_deliveries += result.cancelled_deliveries;
        total.deleted_rejected_requests += result.deleted_rejected_requests;
    }
    Ok(total)
}

/// Divides a plan into requests, with the newest events of each source first.
///
/// The order matters, because erasing an event unblocks the deliveries that wait behind it. The
/// events of those deliveries must already be erased, or a worker could still send them.
fn erasures(plan: &ErasurePlan) -> Vec<NewErasure> {
    let block = |event: &EventKey| (event.source.clone(), event.sequence / BLOCK_EVENTS);
    let mut events: Vec<EventKey> = plan.events.iter().map(PlannedEvent::key).collect();
    events.sort_by_cached_key(|event| (event.source.clone(), Reverse(event.sequence)));

    let mut erasures = Vec::new();
    for part in events.chunks(MAX_EVENTS) {
        let blocks: Vec<&[EventKey]> = part
            .chunk_by(|one, next| block(one) == block(next))
            .collect();
        let parts = blocks.chunks(MAX_BLOCKS).map(<[_]>::concat);
        erasures.extend(parts.map(|events| NewErasure {
            events,
            ..NewErasure::default()
        }));
    }

    let rejected = plan.rejected_requests.chunks(MAX_EVENTS);
    erasures.extend(rejected.map(|ids| NewErasure {
        rejected_requests: ids.to_vec(),
        ..NewErasure::default()
    }));
    erasures
}

#[cfg(test)]
mod tests {
    use super::*;
    use hooks_core::Timestamp;
    use time::OffsetDateTime;

    #[test]
    fn newest_events_are_erased_first() {
        let event = |sequence| PlannedEvent {
            source: "demo".to_owned(),
            sequence,
            event_type: None,
            received_at: Timestamp(OffsetDateTime::UNIX_EPOCH),
        };
        let plan = ErasurePlan {
            events: (1..=2_500).map(event).collect(),
            ..ErasurePlan::default()
        };

        let requests = erasures(&plan);

        assert_eq!(requests.len(), 3);
        let erased = requests.iter().flat_map(|request| &request.events);
        assert!(erased.map(|event| event.sequence).eq((1..=2_500_i64).rev()));
    }
}
