//! Asks the relay to send one event to its connected listeners.

use super::plan::ReplayPlan;
use super::{Args, ReplayScope};
use crate::args::Global;
use crate::client::Inspector;
use crate::error::CommandError;
use crate::output::{counted, done, hooksctl, line, note, with_commands};
use crate::ranges::Ranges;
use anyhow::Result;
use serde_json::json;

pub(crate) async fn run(
    global: &Global,
    inspector: &Inspector,
    args: &Args,
    scope: &ReplayScope,
    events: Ranges,
) -> Result<()> {
    let source = args.selection.source.as_str();
    if events.is_empty() {
        return Err(CommandError::not_found(scope.empty_message(source, None)).into());
    }
    let Some(sequence) = events.only_number() else {
        return Err(CommandError::usage(format!(
            "listeners get single events only, but these are {source}/{events}: name one of them, \
             or send them with --to"
        ))
        .into());
    };

    if args.dry_run {
        inspector.require_stored(source, sequence).await?;
        let plan = ReplayPlan {
            events,
            ..ReplayPlan::default()
        };
        return plan.print(global, args);
    }

    inspector.replay_to_listeners(source, sequence).await?;
    let count = inspector.listeners(source).await?.len();
    let event = format!("{source}/{sequence}");
    if global.json {
        return line(&json!({"event": event, "listeners": count}).to_string());
    }
    if count > 0 {
        let listeners = counted(count as i64, "listener");
        done(&format!("{event} sent to {listeners}"));
        return Ok(());
    }

    // The subscribe service reports its listeners only every five seconds, so a listener that has
    // just connected may be missing from the count.
    let text = format!(
        "{source} has no known listener. Only one that connected in the last five seconds gets \
         {event}. Connect with"
    );
    let forward = hooksctl!("forward {source} --to :3000/webhooks");
    note(&with_commands(&text, &[("", &forward)]));
    Ok(())
}
