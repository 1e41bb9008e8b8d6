//! `hooksctl deliveries retry`: sends a delivery now, or retries all that match a filter.

use super::act::{Action, act_on_each};
use super::results;
use crate::args::Global;
use crate::args::when::{Bounds, Period};
use crate::client::Inspector;
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::interrupt::unless_interrupted;
use crate::output::confirm::confirm;
use crate::output::delivery::{is_stopped, resume};
use crate::output::fields::{json_line, time};
use crate::output::{
    Screen, age, counted, done, grouped, line, note, printable, stdout_is_terminal, with_commands,
};
use anyhow::Result;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use hooks_core::Timestamp;
use hooks_core::event::delivery::DeliveryState;
use hooks_inspector_api::bulk_replay::ReplayedEvents;
use hooks_inspector_api::push::{BulkRetry, BulkRetryResult};
use serde_json::json;
use std::time::Duration;

/// How often to update the progress.
const POLL_INTERVAL: Duration = Duration::from_millis(700);

/// Send waiting, retrying or given-up deliveries now
///
/// Each delivery begins its retry schedule again; its earlier attempts stay in the history. Without
/// names, retries all such deliveries that match the options: it shows how many there are, and
/// asks. A delivery that waits only because of `--latest-only` must be named. To send an event that
/// was delivered or replaced, use `hooksctl replay`.
///
/// On a terminal, it then waits for their results, until none has come for ten seconds. Without
/// names, it exits with 0 once the deliveries are queued, whatever their results are.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Events such as demo/2, or ids of deliveries
    #[arg(conflicts_with_all = ["source", "since", "until", "status", "state", "all", "dry_run"])]
    deliveries: Vec<String>,
    /// Only to this subscription
    #[arg(long, short = 's', value_name = "NAME")]
    subscription: Option<String>,
    /// All of this source
    #[arg(long, value_name = "SOURCE")]
    source: Option<String>,
    #[command(flatten)]
    period: Period,
    /// Last response had this status
    #[arg(long, value_name = "STATUS")]
    status: Option<i32>,
    /// Only failed (given up) or pending (backlog)
    #[arg(
        long,
        value_name = "STATE",
        value_parser = failed_or_pending(),
        hide_possible_values = true
    )]
    state: Option<DeliveryState>,
    /// All that can be retried
    #[arg(long)]
    all: bool,
    /// Only show how many
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Do not ask
    #[arg(long, short = 'y')]
    yes: bool,
}

pub(super) fn failed_or_pending() -> impl TypedValueParser<Value = DeliveryState> {
    let states = [DeliveryState::Failed, DeliveryState::Pending].map(DeliveryState::as_str);
    PossibleValuesParser::new(states).try_map(|text| text.parse::<DeliveryState>())
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let inspector = global.inspector()?;
    if !args.deliveries.is_empty() {
        return act_on_each(
            global,
            &inspector,
            &args.deliveries,
            args.subscription.as_deref(),
            Action::Retry,
        )
        .await;
    }

    let request = request(&inspector, &args).await?;
    args.period.print();
    let plan = preview(&inspector, &request).await?;
    if args.dry_run {
        return if global.json {
            json_line(&plan)
        } else {
            line(&summary(&plan))
        };
    }

    if plan.count == 0 {
        return Err(CommandError::not_found(explain_empty(&inspector, &request).await?).into());
    }
    if !global.json {
        note(&summary(&plan));
    }
    confirm(args.yes, &question(&args, plan.count))?;

    let result = unless_interrupted(retry_all(global, &inspector, &request, plan.count)).await;
    if result
        .as_ref()
        .is_err_and(|error| error.is_exit(Exit::Unreachable))
    {
        note(
            "Some may have been retried. Run it again now, before later events overtake the rest.",
        );
    }
    let Totals {
        retried,
        replaced,
        first,
    } = result?;
    if global.json {
        return line(&json!({"replayed": retried, "replaced": replaced}).to_string());
    }

    if stdout_is_terminal() && !first.is_empty() {
        results::report(&inspector, first, retried).await?;
    } else {
        note(&format!("queued {retried}"));
    }
    if replaced > 0 {
        done(&format!("marked {replaced} as replaced by newer events"));
    }
    Ok(())
}

fn question(args: &Args, count: i64) -> String {
    let deliveries = counted(count, "delivery");
    match &args.subscription {
        Some(name) => format!("Retry {deliveries} to {}?", printable(name)),
        None => format!("Retry {deliveries}?"),
    }
}

/// Says why there is nothing to retry.
///
/// If the subscription is not active, its pending deliveries need it to be resumed instead.
async fn explain_empty(inspector: &Inspector, request: &BulkRetry) -> Result<String> {
    if let Some(id) = &request.subscription {
        let subscription = inspector.subscription(id).await?;
        let name = printable(&subscription.settings.name);
        let state = subscription.state;
        if is_stopped(state) {
            let resume = resume(&subscription);
            return Ok(with_commands(
                &format!("{name} is {state}"),
                &[("send its backlog", &resume)],
            ));
        }
    }

    Ok("no matching delivery can be retried".to_owned())
}

async fn request(inspector: &Inspector, args: &Args) -> Result<BulkRetry> {
    let subscription = match &args.subscription {
        Some(name) => Some(inspector.subscription_id(name).await?),
        None => None,
    };
    let Bounds { from, until } = args.period.bounds()?;
    let Args {
        status, state, all, ..
    } = *args;
    let source = args.source.clone();
    let request = BulkRetry {
        subscription,
        source,
        from,
        until,
        status,
        state,
        all,
        ..BulkRetry::default()
    };

    let has_condition = request.subscription.is_some()
        || request.source.is_some()
        || args.period.is_given()
        || status.is_some()
        || state.is_some();
    if !has_condition && !all {
        let message = "specify an event such as demo/2, conditions (--subscription, --source, \
                       --since, --until, --status), or --all";
        return Err(CommandError::usage(message).into());
    }

    Ok(request)
}

/// Counts the deliveries that match now.
async fn preview(inspector: &Inspector, request: &BulkRetry) -> Result<BulkRetryResult> {
    inspector
        .retry_deliveries(&BulkRetry {
            dry_run: true,
            ..request.clone()
        })
        .await
}

fn summary(plan: &BulkRetryResult) -> String {
    let count = match (plan.failed, plan.pending) {
        (failed, 0) => format!("{} given up", counted(failed, "delivery")),
        (0, pending) => format!("{} in the backlog", counted(pending, "delivery")),
        (failed, pending) => format!(
            "{} in the backlog and {} given up",
            grouped(pending),
            grouped(failed)
        ),
    };

    let mut text = if let Some(oldest) = plan.oldest
        && let Some(newest) = plan.newest
    {
        format!("{count}, received {}.", period(oldest, newest))
    } else {
        count
    };

    if let Some(warning) = plan.filter_warning() {
        text += &format!("\n{warning}");
    }
    if let Some(warning) = &plan.resend_warning {
        text += &format!("\n{}", printable(warning));
    }
    text
}

/// Says when events were received. A pipe gets exact times, because it may be read much later.
fn period(oldest: Timestamp, newest: Timestamp) -> String {
    if stdout_is_terminal() {
        format!("from {} ago to {} ago", age(oldest.0), age(newest.0))
    } else {
        format!("from {} to {}", time(oldest), time(newest))
    }
}

/// What a bulk retry has done.
struct Totals {
    /// Includes what a request replaced if its response was lost.
    retried: i64,
    replaced: i64,
    /// The first deliveries that the last request has queued. An inspector of 1.1.0 names none.
    first: Vec<ReplayedEvents>,
}

/// Retries the deliveries and shows the progress. If a request takes too long, another one
/// continues with the rest, as long as their number goes down.
async fn retry_all(
    global: &Global,
    inspector: &Inspector,
    request: &BulkRetry,
    count: i64,
) -> Result<Totals> {
    let screen = Screen::with_progress(global.json, u64::try_from(count).unwrap_or(0));
    let mut remaining = count;
    let mut shown_count = 0;

    loop {
        let mut work = std::pin::pin!(inspector.retry_deliveries(request));
        let result = loop {
            tokio::select! {
                result = &mut work => break result,
                () = tokio::time::sleep(POLL_INTERVAL) => {
                    advance(&screen, inspector, request, count, &mut shown_count).await;
                }
            }
        };

        match result {
            Ok(last) => {
                return Ok(Totals {
                    retried: count - remaining + last.count,
                    replaced: last.replaced,
                    first: last.queued,
                });
            }
            Err(error) if error.is_exit(Exit::Unreachable) => {
                let still_remaining = preview(inspector, request).await?.count;
                if still_remaining >= remaining {
                    return Err(error);
                }
                remaining = still_remaining;
            }
            Err(error) => return Err(error),
        }
    }
}

/// Moves the progress bar to the number of deliveries that no longer match the request.
async fn advance(
    screen: &Screen,
    inspector: &Inspector,
    request: &BulkRetry,
    count: i64,
    shown_count: &mut u64,
) {
    let Ok(plan) = preview(inspector, request).await else {
        return;
    };

    let done = u64::try_from(count - plan.count).unwrap_or(0);
    if done > *shown_count {
        screen.advance(done - *shown_count);
        *shown_count = done;
    }
}
