//! Asks the relay to send events to its connected listeners, one by one.

use super::results::FINISHING;
use super::{Args, ReplayScope, matching};
use crate::client::Inspector;
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::interrupt::GracefulStop;
use crate::output::{Screen, counted, done, hooksctl, note, with_commands};
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_inspector_api::events::{PushTargets, ReplayResult, ReplayTargets};

/// The most events of one replay. Subscribe holds only 256 replays for a slow listener, so a much
/// longer replay would lose events.
const MAX_EVENTS: usize = 1000;
/// A restore skips at least this many event numbers.
const MIN_RESTORE_GAP: u64 = 1_000_000;

/// Returns the stored events that the options select. Fails if they are too many.
pub(crate) async fn select(
    inspector: &Inspector,
    args: &Args,
    scope: &ReplayScope,
    push: &PushTargets,
) -> Result<Ranges> {
    let source = args.selection.source.as_str();
    let numbers = numbers(inspector, args, scope, push).await?;

    let mut events = Ranges::default();
    for number in numbers.numbers() {
        // A search has applied the filter already.
        if let Some(filter) = &args.matching.filter
            && matches!(scope, ReplayScope::Events(_))
            && !matching::matches(inspector, source, number, filter).await?
        {
            continue;
        }

        if request(inspector, source, number, true).await?.is_some() {
            events.push(number..=number);
        }
    }
    Ok(events)
}

/// Returns the numbers to try. Some numbers of a range may have no event.
async fn numbers(
    inspector: &Inspector,
    args: &Args,
    scope: &ReplayScope,
    push: &PushTargets,
) -> Result<Ranges> {
    if let ReplayScope::Events(events) = scope
        && !args.has_search()
    {
        if events.count() <= MAX_EVENTS as u64 {
            return Ok(events.clone());
        }
        // A wider range may span a restore, and have only a few events.
        if events.count() < MIN_RESTORE_GAP {
            return Err(too_many().into());
        }
    }

    let query = args.search_query(scope, push);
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
    Ok(Ranges::from_iter(numbers))
}

fn too_many() -> CommandError {
    CommandError::usage(format!(
        "these are more than {MAX_EVENTS} events, which is the limit for --listeners: choose \
         fewer, or send them with --to"
    ))
}

/// Replays one event. Returns `None` if it was erased or does not exist.
async fn request(
    inspector: &Inspector,
    source: &str,
    number: i64,
    dry_run: bool,
) -> Result<Option<ReplayResult>> {
    let targets = ReplayTargets {
        listeners: true,
        dry_run,
        ..ReplayTargets::default()
    };
    match inspector.replay_event(source, number, &targets).await {
        Err(error) if error.is_exit(Exit::NotFound) => Ok(None),
        result => result.map(Some),
    }
}

/// Sends the events, and prints how to continue if it stops.
///
/// If `subscriptions_follow`, their batches print the lines of `--json`.
pub(crate) async fn send(
    inspector: &Inspector,
    args: &Args,
    events: &Ranges,
    json: bool,
    subscriptions_follow: bool,
) -> Result<()> {
    let source = args.selection.source.as_str();
    let screen = Screen::with_progress(json, events.count());
    let mut sent = Vec::new();
    let outcome = send_each(inspector, source, events, &screen, &mut sent).await;
    screen.clear();

    if json && (outcome.is_err() || !subscriptions_follow) {
        for result in sent.iter().flatten() {
            screen.line(&serde_json::to_string(result)?)?;
        }
    }
    if outcome.is_err() {
        let remaining: Ranges = events.numbers().skip(sent.len()).collect();
        let yes = if args.yes { " --yes" } else { "" };
        let to_listeners = hooksctl!("replay {source}/{remaining} --listeners{yes}");
        let to_subscriptions = args.continuation(events);

        let mut commands = Vec::new();
        if !remaining.is_empty() {
            commands.push(("", &to_listeners));
        }
        if subscriptions_follow {
            commands.push(("", &to_subscriptions));
        }
        if !commands.is_empty() {
            note(&with_commands("Stopped. Continue with", &commands));
        }
    }
    outcome?;

    if !json {
        report(inspector, source, events).await?;
    }
    Ok(())
}

/// Adds a result to `sent` for each event. It is `None` if the event is gone.
async fn send_each(
    inspector: &Inspector,
    source: &str,
    events: &Ranges,
    screen: &Screen,
    sent: &mut Vec<Option<ReplayResult>>,
) -> Result<()> {
    let mut stop = GracefulStop::watch()?;
    for number in events.numbers() {
        let replay = request(inspector, source, number, false);
        sent.push(stop.finish(replay, || screen.note(FINISHING)).await?);
        screen.advance(1);
    }

    // A signal may have arrived during the last request.
    stop.abortable(async { Ok(()) }).await
}

/// Says how many listeners got the events, or how to connect one.
pub(crate) async fn report(inspector: &Inspector, source: &str, sent: &Ranges) -> Result<()> {
    let count = inspector.listeners(source).await?.len();
    if count > 0 {
        let listeners = counted(count as i64, "listener");
        done(&format!("{source}/{sent} sent to {listeners}"));
        return Ok(());
    }

    // The subscribe service reports its listeners every five seconds.
    let text = format!(
        "{source} has no known listener. Only one that connected in the last five seconds gets \
         {source}/{sent}. Connect with"
    );
    let forward = hooksctl!("forward {source} --to 3000");
    note(&with_commands(&text, &[("", &forward)]));
    Ok(())
}
