//! `hooksctl events erase`: erases the content of events.

use super::plan::{
    self, MAX_NAMED, describe_event_count, describe_partial, describe_rejected_count,
    summarize_scan, whole_plan,
};
use super::receipt::Receipt;
use crate::args::event_name;
use crate::args::period::{Period, PeriodBounds};
use crate::args::search::read_containing;
use crate::args::{Global, Where};
use crate::client::Inspector;
use crate::error::CommandError;
use crate::output::confirm::confirm;
use crate::output::fields::json_line;
use crate::output::{counted, done, grouped, note, note_unjudged, stdout_is_terminal};
use anyhow::{Context, Result};
use hooks_core::api::Unjudged;
use hooks_inspector_api::erasure::{
    ErasurePlan, ErasureQuery, ErasureResult, EventKey, MAX_EVENTS, NewErasure, PlannedEvent,
};
use serde::Serialize;
use std::cmp::Reverse;
use std::path::PathBuf;

/// How many of the events to erase are listed, unless it is a dry run. With the summary, they fit
/// on one screen.
const SHOWN_EVENTS: usize = 15;
/// How many partial matches, and how many events with an unreadable body, are listed unless it is a
/// dry run.
const SHOWN_LEFT_OUT: usize = 5;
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
/// Prints a receipt to standard output. Keep it, because a restore brings erased events back, and
/// --from-receipt then erases them again.
///
///   hooksctl events erase --containing ada@example.com >> erased.txt
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
#[command(
    override_usage = "hooksctl events erase [OPTIONS] <EVENTS|--where|--containing>
       hooksctl events erase [OPTIONS] --from-receipt <FILE>"
)]
#[command(mut_arg("until", crate::args::period::refuse_ambiguous))]
#[command(group(
    clap::ArgGroup::new("selection")
        .required(true)
        .args(["events", "filter", "containing", "from_receipt"])
))]
pub struct Args {
    /// Events such as demo/2
    #[arg(conflicts_with_all = ["source", "since", "until"])]
    events: Vec<String>,
    /// Events with this address, id or word; - reads it
    ///
    /// Scans the body, headers and path of every stored event for the text as a whole. Ignores case
    /// and Unicode normal forms, and decodes JSON escapes, forms and compressed bodies. Also deletes
    /// the rejected requests that have the text. With -, reads one line from standard input, which
    /// keeps the text out of your shell's history.
    #[arg(long, value_name = "TEXT")]
    containing: Option<String>,
    /// Also where that text is part of a longer one
    ///
    /// Then cus_1 also finds cus_10, and Jose also finds José.
    #[arg(long, conflicts_with_all = ["events", "filter", "from_receipt"])]
    include_partial: bool,
    /// The events of an earlier receipt; - reads it
    ///
    /// Skips an event that has a number from the receipt but arrived at another time, because it is
    /// a different event.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["source", "since", "until"])]
    from_receipt: Option<PathBuf>,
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

/// What `--json` prints.
#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    result: ErasureResult,
    receipt: Receipt,
    /// The events that stay because their match is partial.
    partial: Vec<EventKey>,
    /// The events that stay because their body could not be read.
    unreadable: Vec<EventKey>,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let plan = find_and_show(global, &args).await?;
    if args.dry_run {
        return Ok(());
    }

    let is_empty = plan.events.is_empty() && plan.rejected_requests.is_empty();
    // After a restore, it is normal that a receipt has nothing left to erase.
    if is_empty && args.from_receipt.is_none() {
        return Err(CommandError::not_found("no events to erase").into());
    }
    confirm(args.yes || is_empty, &question(&plan))?;

    // The receipt comes first, because no later command could find the events that an interrupted
    // one has erased.
    let receipt = Receipt::of(&plan.events);
    if !global.json {
        receipt.print()?;
    }

    let mut result = ErasureResult::default();
    let outcome = erase(&global.inspector()?, &plan, &mut result).await;
    if global.json {
        let printed = json_line(&Report {
            result,
            receipt,
            partial: plan.partial.iter().map(PlannedEvent::key).collect(),
            unreadable: plan.unreadable,
        });
        return outcome.and(printed);
    }

    outcome?;
    print_result(&plan, result);
    Ok(())
}

/// Finds what the arguments select, and shows it.
async fn find_and_show(global: &Global, args: &Args) -> Result<ErasurePlan> {
    if let Some(path) = &args.from_receipt {
        let receipt = Receipt::read(path)?;
        let plan = receipt.plan(global).await?;
        print_events(global, args, &plan)?;
        note(&format!(
            "Found {} of the receipt's {}. Any others are not stored, or are erased already.",
            grouped(plan.events.len() as i64),
            describe_event_count(receipt.event_count())
        ));
        return Ok(plan);
    }

    let query = query(args)?;
    let inspector = global.inspector()?;

    args.period.print();
    let plan = whole_plan(global, &inspector, query.clone()).await?;
    print_events(global, args, &plan)?;
    summarize(args, &query, &plan);
    Ok(plan)
}

/// Lists the events that would be erased: all in a dry run, otherwise as many as fit on the screen.
fn print_events(global: &Global, args: &Args, plan: &ErasurePlan) -> Result<()> {
    if args.dry_run {
        return plan::print_events(global, &plan.events);
    }

    let (shown, others) = plan.events.split_at(plan.events.len().min(SHOWN_EVENTS));
    // A file or a program must get only the receipt, and never the personal data in the matches.
    if stdout_is_terminal() && !global.json {
        plan::print_events(global, shown)?;
    } else {
        plan::note_events(shown);
    }
    if !others.is_empty() {
        note(&format!("and {} more; --dry-run lists all", others.len()));
    }
    Ok(())
}

fn print_result(plan: &ErasurePlan, result: ErasureResult) {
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

    if let Some(partial) = describe_partial(plan) {
        note(&format!("Kept {partial} with a partial match."));
    }
    if !plan.events.is_empty() {
        note("Keep the receipt. After a restore, --from-receipt erases these events again.");
    }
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
    let q = args
        .matching
        .filter
        .as_ref()
        .map(|filter| filter.as_written().to_owned());
    let PeriodBounds { from, until } = args.period.bounds()?;
    Ok(ErasureQuery {
        events,
        q,
        words: false,
        containing,
        include_partial: args.include_partial,
        sources: args.source.clone(),
        from,
        until,
        cursor: None,
    })
}

fn summarize(args: &Args, query: &ErasureQuery, plan: &ErasurePlan) {
    for key in &query.events {
        let is_planned = plan.events.iter().any(|event| event.key() == *key);
        if !is_planned {
            note(&format!("{key} is not stored, or is erased already."));
        }
    }

    match query.containing {
        Some(_) if args.dry_run => summarize_scan(plan, MAX_NAMED, "they stay"),
        Some(_) => summarize_scan(plan, SHOWN_LEFT_OUT, "they stay"),
        None => {
            note(&format!(
                "Found {}.",
                describe_event_count(plan.events.len())
            ));
            let mut unjudged = Unjudged::default();
            unjudged.extend(plan.unreadable.iter().map(ToString::to_string));
            note_unjudged(&unjudged);
        }
    }
}

/// Erases what the plan selects. `total` also counts what was erased before an error.
async fn erase(inspector: &Inspector, plan: &ErasurePlan, total: &mut ErasureResult) -> Result<()> {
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
    Ok(())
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
            text_match: None,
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
