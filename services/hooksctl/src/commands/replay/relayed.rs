//! Asks the relay to send events again, to push subscriptions or listeners.

use super::plan::{self, ReplayPlan};
use super::results::{FINISHING, Results};
use super::{Args, ReplayScope, bulk, matching};
use crate::args::Global;
use crate::client::Inspector;
use crate::error::{CommandError, Exit, ExitExt as _, is_erased};
use crate::interrupt::{GracefulStop, unless_interrupted};
use crate::output::delivery::{is_stopped, resume, waiting};
use crate::output::fields::warn_about;
use crate::output::{
    Screen, counted, done, hooksctl, line, note, printable, quoted, role, stdout_is_terminal,
    with_commands,
};
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_inspector_api::bulk_replay::{BATCH_EVENTS, ReplayedEvents};
use hooks_inspector_api::events::{EventQuery, PushTargets, ReplayResult, ReplayTargets};
use hooks_push_api::LatestOnly;
use std::collections::HashMap;

/// The most events that are replayed one by one. Each takes two requests.
const MAX_EVENTS: usize = 1000;
/// A restore skips at least this many event numbers.
const MIN_RESTORE_GAP: u64 = 1_000_000;

pub async fn run(global: &Global, args: &Args, scope: ReplayScope) -> Result<()> {
    let inspector = global.inspector()?;
    let source = args.selection.source.as_str();
    let request = ReplayTargets {
        listeners: args.listeners,
        push: push_targets(&inspector, &args.subscription).await?,
        ignore_filter: args.ignore_filter,
        dry_run: false,
    };

    let filter = args.matching.filter.as_ref();
    let (batches, plan) = match bulk::Replay::plan(&inspector, args, &scope, &request.push).await? {
        Some((batches, plan)) => (Some(batches), plan),
        None => (
            None,
            plan_one_by_one(&inspector, args, &scope, &request).await?,
        ),
    };
    if !plan.events.is_empty() {
        warn_of_older_state(&inspector, source, &request.push).await?;
    }
    if args.dry_run {
        return plan.print(global, args);
    }
    if plan.events.is_empty() {
        if let Some(left_alone) = plan.totals.left_alone() {
            note(&format!("Nothing to replay. {left_alone}"));
            report_inactive_subscriptions(&inspector, args).await?;
            return fail_if_failing(&inspector, source, &request.push).await;
        }

        let error = match plan.totals.filtered_out {
            0 if args.has_search() => nothing_found(source, args.search.as_deref()),
            0 => CommandError::not_found(scope.empty_message(source, filter)),
            count => all_filtered_out(count.into()),
        };
        return Err(error.into());
    }
    plan.confirm(global, args, &scope)?;

    if let Some(batches) = batches {
        let results = batches.run(global, &plan).await?;
        report_inactive_subscriptions(&inspector, args).await?;
        return results.exit();
    }

    replay_one_by_one(global, &inspector, args, &plan, &request).await
}

/// Replays each event of the plan with its own request, and prints the results.
async fn replay_one_by_one(
    global: &Global,
    inspector: &Inspector,
    args: &Args,
    plan: &ReplayPlan,
    request: &ReplayTargets,
) -> Result<()> {
    let source = args.selection.source.as_str();
    let screen = match plan.events.count() {
        0 | 1 => Screen::plain(global.json),
        count => Screen::with_progress(global.json, count),
    };
    let mut outcome = ReplayOutcome::default();
    let sent = send(
        inspector,
        source,
        &plan.events,
        request,
        &screen,
        &mut outcome,
    )
    .await;
    screen.clear();

    if sent.is_err() && outcome.last_handled > 0 {
        let count = plan::events(outcome.sent_events.count() as i64);
        let mut text = format!("Stopped with {count} confirmed as queued.");
        let remaining = bulk::within(&plan.events, outcome.last_handled + 1, i64::MAX);
        if !remaining.is_empty() {
            let continuation = args.continuation(&remaining);
            text = with_commands(&format!("{text} Continue with"), &[("", &continuation)]);
        }
        note(&text);
    }
    sent?;

    plan::report_filtered_out(&plan.totals);
    if outcome.sent_events.is_empty() {
        return Err(CommandError::rejected(format!(
            "nothing was sent: check `{}`",
            hooksctl!("push list")
        ))
        .into());
    }

    if args.listeners && !global.json {
        let listeners = inspector.listeners(source).await?;
        report_listeners(source, &outcome.sent_events, listeners.len());
    }
    if outcome.queued_events.is_empty() {
        return Ok(());
    }
    report_deliveries(global, inspector, args, &outcome).await
}

/// Resolves the values of `--subscription`.
async fn push_targets(inspector: &Inspector, names: &[String]) -> Result<PushTargets> {
    if names.is_empty() {
        return Ok(PushTargets::None);
    }
    if names == ["all"] {
        return Ok(PushTargets::All);
    }

    let mut ids = Vec::new();
    for name in names {
        ids.push(inspector.subscription_id(name).await?);
    }
    Ok(PushTargets::Only(ids))
}

/// Prints a warning for each recipient that has `latest_only`.
async fn warn_of_older_state(
    inspector: &Inspector,
    source: &str,
    push: &PushTargets,
) -> Result<()> {
    let mut recipients = Vec::new();
    match push {
        PushTargets::None => {}
        PushTargets::All => recipients = inspector.subscriptions(Some(source)).await?,
        PushTargets::Only(ids) => {
            for id in ids {
                recipients.push(inspector.subscription(id).await?);
            }
        }
    }

    let warnings = [LatestOnly::RESEND_WARNING.to_owned()];
    for recipient in recipients {
        if recipient.settings.latest_only.is_some() {
            warn_about(&recipient.settings.name, &warnings);
        }
    }
    Ok(())
}

fn all_filtered_out(count: i64) -> CommandError {
    let mut message = format!(
        "nothing was sent: the filter left out {}",
        plan::events(count)
    );
    if role::may_be_admin() {
        message += ". To override it, name the subscription and add --ignore-filter";
    }
    CommandError::rejected(message)
}

/// Points out the named subscriptions that send nothing until they are resumed.
async fn report_inactive_subscriptions(inspector: &Inspector, args: &Args) -> Result<()> {
    let source = args.selection.source.as_str();

    for subscription in inspector.subscriptions(Some(source)).await? {
        let name = printable(&subscription.settings.name);
        let is_named = |value: &String| *value == name || value == subscription.id.as_str();
        if is_stopped(subscription.state) && args.subscription.iter().any(is_named) {
            let message = format!("{name} gets it when it is resumed:");
            note(&with_commands(&message, &[("", &resume(&subscription))]));
        }
    }
    Ok(())
}

/// Fails if pending events wait for a receiver that is failing. Otherwise repeating a failed replay
/// would look like a success.
async fn fail_if_failing(inspector: &Inspector, source: &str, push: &PushTargets) -> Result<()> {
    for subscription in inspector.subscriptions(Some(source)).await? {
        let is_recipient = match push {
            PushTargets::Only(ids) => ids.contains(&subscription.id),
            _ => true,
        };
        if !is_recipient || subscription.failing_since.is_none() {
            continue;
        }

        let name = printable(&subscription.settings.name);
        let retry = hooksctl!("deliveries retry --subscription {}", quoted(&name));
        let message = format!("the events have not arrived, because {name} is failing");
        let text = with_commands(&message, &[("after the repair", &retry)]);
        return Err(CommandError::failed(text).into());
    }
    Ok(())
}

/// The error for `--search` or `--state` without results. `events list` explains a search.
fn nothing_found(source: &str, search: Option<&str>) -> CommandError {
    let message = format!("no events of {source} match this search");
    let Some(search) = search else {
        return CommandError::not_found(message);
    };

    let list = hooksctl!("events list {source} {}", quoted(&printable(search)));
    CommandError::not_found(with_commands(
        &message,
        &[("see other ways to search", &list)],
    ))
}

fn too_many() -> CommandError {
    CommandError::usage(format!(
        "these are more than {MAX_EVENTS} events: choose fewer. Only --subscription alone takes \
         more"
    ))
}

/// Returns the numbers of the events to send. Some numbers of a range may have no event.
async fn numbers(
    inspector: &Inspector,
    args: &Args,
    scope: &ReplayScope,
    push: &PushTargets,
) -> Result<Ranges> {
    let mut query = EventQuery {
        source: Some(args.selection.source.clone()),
        q: args.search.clone(),
        subscription: args.state_subscription(push),
        push: args.state,
        ..EventQuery::default()
    };
    match scope {
        ReplayScope::Events(_) if args.has_search() => {}
        ReplayScope::Events(events) if events.count() <= MAX_EVENTS as u64 => {
            return Ok(events.clone());
        }
        ReplayScope::Events(events) if events.count() < MIN_RESTORE_GAP => {
            return Err(too_many().into());
        }
        // So wide a range may span a restore, and have only a few events.
        ReplayScope::Events(_) => {}
        ReplayScope::Query(conditions) => {
            query.from = conditions.from;
            query.until = conditions.until;
            query.delivery_id = conditions.delivery_id.clone();
            query.q = args.search_text();
        }
    }

    let (events, mut has_more) = inspector.search_events(&query)?.take(MAX_EVENTS).await?;
    let mut numbers: Vec<i64> = events.iter().map(|event| event.sequence).collect();
    if let ReplayScope::Events(ranges) = scope {
        // The search returns the newest events. Older ones only matter if a range reaches them.
        has_more &= ranges
            .iter()
            .any(|range| numbers.last().is_some_and(|oldest| range.start() < oldest));
        numbers.retain(|number| ranges.iter().any(|range| range.contains(number)));
    }
    if has_more {
        return Err(too_many().into());
    }

    numbers.sort_unstable();
    let mut ranges = Ranges::default();
    for number in numbers {
        ranges.push(number..=number);
    }
    Ok(ranges)
}

/// Asks the inspector who would get each event.
async fn plan_one_by_one(
    inspector: &Inspector,
    args: &Args,
    scope: &ReplayScope,
    request: &ReplayTargets,
) -> Result<ReplayPlan> {
    let source = args.selection.source.as_str();
    let filter = args.matching.filter.as_ref();
    let request = ReplayTargets {
        dry_run: true,
        ..request.clone()
    };
    let numbers = numbers(inspector, args, scope, &request.push).await?;

    let mut plan = ReplayPlan::default();
    for number in numbers.iter().cloned().flatten() {
        // A search has applied the filter already.
        if let Some(filter) = filter
            && matches!(scope, ReplayScope::Events(_))
            && !matching::matches(inspector, source, number, filter).await?
        {
            continue;
        }

        let dry_run = match inspector.replay_event(source, number, &request).await {
            Err(error) if is_erased(&error) && scope.is_single() => return Err(error),
            Err(error) if error.is_exit(Exit::NotFound) => continue,
            dry_run => dry_run?,
        };

        plan.totals.filtered_out += u32::from(!dry_run.filtered_out.is_empty());
        plan.totals.ignored_filter += u32::from(dry_run.ignored_filter);
        if !dry_run.is_filtered_out() {
            plan.events.push(number..=number);
        }
    }

    Ok(plan)
}

/// What the relay has done with the events of a replay.
#[derive(Default)]
struct ReplayOutcome {
    /// The events that were sent to anybody.
    sent_events: Ranges,
    /// The events that were queued for a subscription.
    queued_events: Ranges,
    /// The deliveries of the queued events.
    deliveries: Vec<DeliveryId>,
    /// The queued events of each subscription.
    events_by_subscription: HashMap<SubscriptionId, Vec<i64>>,
    /// The number of the last event that was handled, or 0.
    last_handled: i64,
}

impl ReplayOutcome {
    /// The queued events, in parts that fit into a request for results.
    fn batches(&self, source: &str) -> Vec<ReplayedEvents> {
        let mut batches = Vec::new();
        for (subscription, events) in &self.events_by_subscription {
            batches.extend(events.chunks(BATCH_EVENTS).map(|events| ReplayedEvents {
                source: source.to_owned(),
                subscription: subscription.clone(),
                events: events.to_vec(),
            }));
        }
        batches
    }
}

/// Asks the inspector to replay each event, and prints the results.
async fn send(
    inspector: &Inspector,
    source: &str,
    events: &Ranges,
    request: &ReplayTargets,
    screen: &Screen,
    outcome: &mut ReplayOutcome,
) -> Result<()> {
    let mut stop = GracefulStop::watch()?;

    for number in events.iter().cloned().flatten() {
        let event = format!("{source}/{number}");
        let replay = inspector.replay_event(source, number, request);
        match stop.finish(replay, || screen.note(FINISHING)).await {
            Ok(result) => {
                if result.is_sent() {
                    outcome.sent_events.push(number..=number);
                }
                if !result.deliveries.is_empty() {
                    outcome.queued_events.push(number..=number);
                }
                print(screen, &event, &result)?;
                for id in result.recipients {
                    let events = outcome.events_by_subscription.entry(id).or_default();
                    events.push(number);
                }
                outcome.deliveries.extend(result.deliveries);
            }
            Err(error) if is_erased(&error) && events.count() == 1 => return Err(error),
            Err(error) if error.is_exit(Exit::NotFound) => {}
            // A subscription is sending this event now.
            Err(error) if error.is_exit(Exit::Rejected) && events.count() > 1 => {
                screen.note(&format!("{event}: {error}"));
            }
            Err(error) => return Err(error),
        }
        outcome.last_handled = number;
        screen.advance(1);
    }

    // A signal may have arrived during the last request.
    stop.abortable(async { Ok(()) }).await
}

/// Prints the result for one event. Scripts get the ids of its deliveries.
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

    if !stdout_is_terminal() {
        for id in &result.deliveries {
            line(&printable(id.as_str()))?;
        }
    }
    Ok(())
}

fn report_listeners(source: &str, sent: &Ranges, listeners: usize) {
    match listeners {
        0 => {
            let forward = hooksctl!("forward {source} --to 3000");
            // The subscribe service reports its listeners every five seconds.
            let text = format!(
                "{source} has no known listener. Only one that connected in the last five \
                 seconds gets {source}/{sent}. Connect with"
            );
            note(&with_commands(&text, &[("", &forward)]));
        }
        count => {
            let listeners = counted(count as i64, "listener");
            done(&format!("{source}/{sent} sent to {listeners}"));
        }
    }
}

/// Waits for the first attempts of the queued events, and prints their results.
async fn report_deliveries(
    global: &Global,
    inspector: &Inspector,
    args: &Args,
    outcome: &ReplayOutcome,
) -> Result<()> {
    let source = &args.selection.source;
    let screen = Screen::plain(global.json);
    let batches = outcome.batches(source);

    let mut results = Results::default();
    results.expect(outcome.deliveries.len());
    let followed = unless_interrupted(results.follow(inspector, &screen, &batches)).await;

    if !global.json || followed.is_err() || results.counts().has_failure() {
        let subject = format!("{source}/{} to {}", outcome.queued_events, args.names());
        results.print(&subject, followed.is_ok());
    }
    followed?;

    if !global.json {
        if results.counts().queued > 0 {
            report_blocker(inspector, &outcome.deliveries).await;
        }
        report_inactive_subscriptions(inspector, args).await?;
    }
    results.exit()
}

/// Names the first delivery that waits for one outside of this replay, if there is any.
async fn report_blocker(inspector: &Inspector, deliveries: &[DeliveryId]) {
    for id in deliveries.iter().take(MAX_EVENTS) {
        let Ok(detail) = inspector.delivery(id).await else {
            return;
        };
        let is_blocked = detail
            .queue
            .blocked_by
            .as_ref()
            .is_some_and(|first| !deliveries.contains(first));
        if is_blocked && let Some(text) = waiting(&detail) {
            return note(&text);
        }
    }
}
