//! Asks the relay to send one event again. Unlike a batch, this also makes a pending delivery due.

use super::plan::{self, ReplayPlan};
use super::results::{FINISHING, Results, nothing_sent, print_for_scripts};
use super::{Args, listeners};
use crate::args::Global;
use crate::client::Inspector;
use crate::error::{Exit, ExitExt as _, is_erased};
use crate::interrupt::GracefulStop;
use crate::output::delivery::waiting;
use crate::output::{Screen, note, printable};
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_core::event::delivery::DeliveryId;
use hooks_inspector_api::bulk_replay::{BulkReplay, ReplayedEvents, SubscriptionBatch};
use hooks_inspector_api::events::{PushTargets, ReplayResult, ReplayTargets};

/// Asks the inspector who would get the event. The plan is empty if there is no such event.
pub(crate) async fn plan(
    inspector: &Inspector,
    source: &str,
    number: i64,
    targets: &ReplayTargets,
) -> Result<ReplayPlan> {
    let dry_run = ReplayTargets {
        dry_run: true,
        ..targets.clone()
    };
    let mut plan = ReplayPlan::default();

    let result = match inspector.replay_event(source, number, &dry_run).await {
        Err(error) if error.is_exit(Exit::NotFound) && !is_erased(&error) => return Ok(plan),
        result => result?,
    };

    plan.totals.filtered_out = u32::from(!result.filtered_out.is_empty());
    plan.totals.ignored_filter = u32::from(result.ignored_filter);
    if !result.is_filtered_out() {
        plan.events = Ranges::from(number..=number);
    }
    Ok(plan)
}

/// Replays the event, and waits for its first attempts.
pub(crate) async fn send(
    global: &Global,
    inspector: &Inspector,
    args: &Args,
    number: i64,
    plan: &ReplayPlan,
    targets: &ReplayTargets,
) -> Result<Results> {
    let source = args.selection.source.as_str();
    let event = format!("{source}/{number}");
    let screen = Screen::plain(global.json);

    let mut stop = GracefulStop::watch()?;
    let request = inspector.replay_event(source, number, targets);
    let result = stop.finish(request, || screen.note(FINISHING)).await?;
    print(&screen, &event, &result)?;
    plan::report_filtered_out(&plan.totals);

    if !result.is_sent() {
        return Err(nothing_sent().into());
    }
    if result.listeners && !global.json {
        listeners::report(inspector, source, &plan.events).await?;
    }

    let mut results = Results::default();
    if result.deliveries.is_empty() {
        return Ok(results);
    }

    let replayed: Vec<_> = result
        .recipients
        .into_iter()
        .map(|subscription| ReplayedEvents {
            source: source.to_owned(),
            subscription,
            events: vec![number],
        })
        .collect();
    results.expect(replayed.len());
    let follow = results.follow(inspector, &screen, &replayed);
    let followed = stop.abortable(follow).await;

    if !global.json || followed.is_err() || results.counts().has_failure() {
        results.print(&format!("{event} to {}", args.names()), followed.is_ok());
    }
    followed?;

    if !global.json && results.counts().queued > 0 {
        report_blocker(inspector, &result.deliveries).await;
    }
    Ok(results)
}

/// Replays the events that a batch has left alone because they are pending, and counts them as
/// queued.
pub(crate) async fn add_pending(
    inspector: &Inspector,
    request: &BulkReplay,
    batch: &mut SubscriptionBatch,
) -> Result<()> {
    let targets = ReplayTargets {
        listeners: false,
        push: PushTargets::Only(vec![batch.id.clone()]),
        ignore_filter: request.ignore_filter,
        dry_run: request.dry_run,
    };

    for number in [&batch.open[..], &batch.not_reached[..]].concat() {
        let result = match inspector
            .replay_event(&request.source, number, &targets)
            .await
        {
            // It is being sent, may not pass earlier events, or has just been erased.
            Err(error) if error.is_exit(Exit::Rejected) || error.is_exit(Exit::NotFound) => {
                continue;
            }
            result => result?,
        };

        batch.open.retain(|other| *other != number);
        batch.not_reached.retain(|other| *other != number);
        if result.is_filtered_out() {
            batch.filtered_out.push(number);
            continue;
        }

        batch.queued.push(number);
        batch.deliveries.extend(result.deliveries);
        if result.ignored_filter {
            batch.ignored_filter.push(number);
        }
    }
    Ok(())
}

/// Prints who gets the event. Scripts get the ids of its deliveries.
fn print(screen: &Screen, event: &str, result: &ReplayResult) -> Result<()> {
    if screen.json {
        return screen.line(&serde_json::to_string(result)?);
    }

    for subscription in &result.in_flight {
        screen.note(&format!(
            "{} is sending {event} now, or has not reached it yet",
            printable(subscription.as_str())
        ));
    }
    for subscription in &result.filtered_out {
        screen.note(&format!(
            "the filter of {} excludes {event}",
            printable(subscription.as_str())
        ));
    }

    print_for_scripts(&result.deliveries)
}

/// Names the first of the deliveries that waits for another one, if there is any.
async fn report_blocker(inspector: &Inspector, deliveries: &[DeliveryId]) {
    for id in deliveries {
        let Ok(detail) = inspector.delivery(id).await else {
            return;
        };
        if detail.queue.blocked_by.is_some()
            && let Some(text) = waiting(&detail)
        {
            return note(&text);
        }
    }
}
