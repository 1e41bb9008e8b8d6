//! Waits for the first attempts of replayed events, and reports their results (ADR 48).

use super::wait::Wait;
use crate::client::Inspector;
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::output::{
    Screen, done, hooksctl, line, note, printable, quoted, stdout_is_terminal, with_commands,
};
use anyhow::Result;
use hooks_core::event::delivery::DeliveryId;
use hooks_inspector_api::bulk_replay::{BatchResults, ReplayedEvents, ResultCounts};
use std::collections::BTreeMap;

/// What a user sees after Ctrl-C, while a request that queues events is open.
pub const FINISHING: &str = "Waiting for the open request. Press Ctrl-C again to quit now.";

/// What has become of the deliveries that a replay has queued.
#[derive(Default)]
pub struct Results {
    /// The latest known results of each batch and subscription.
    batches: Vec<BatchResults>,
    /// Deliveries whose results were not read. Their subscription is gone, or the user has interrupted.
    unknown: usize,
}

impl Results {
    /// Adds a batch, and waits for its first attempts. Returns whether it mostly fails for a
    /// subscription. If this ends early, the results are those that were last read.
    pub async fn follow(
        &mut self,
        inspector: &Inspector,
        screen: &Screen,
        batch: &[ReplayedEvents],
    ) -> Result<bool> {
        let mut mostly_fails = false;
        for replayed in batch {
            let Some(first) = read(inspector, replayed).await? else {
                continue;
            };
            self.unknown = self.unknown.saturating_sub(replayed.events.len());
            let index = self.batches.len();
            self.batches.push(first);

            let mut wait = Wait::begin();
            while let Some(busy) = self.batches[index].waiting_for() {
                wait.pause(screen, &busy).await?;
                self.batches[index] = inspector.replay_results(replayed).await?;
            }
            mostly_fails |= self.batches[index].mostly_fails();
        }
        Ok(mostly_fails)
    }

    /// Counts deliveries that were queued. Their results are unknown until [`Self::follow`].
    pub fn expect(&mut self, deliveries: usize) {
        self.unknown += deliveries;
    }

    pub fn counts(&self) -> ResultCounts {
        let mut total = ResultCounts::default();
        for batch in &self.batches {
            total.add(&batch.counts);
        }
        total
    }

    /// Prints the counts after `subject`, and what to do about failures. Only a replay that
    /// `is_complete`, and whose first attempts have all succeeded, gets a check mark.
    pub fn print(&self, subject: &str, is_complete: bool) {
        let counts = self.counts();
        let text = match self.unknown {
            0 => format!("{subject}: {counts}"),
            count if self.batches.is_empty() => format!("{subject}: {count} queued, not checked"),
            count => format!("{subject}: {counts}, {count} not checked"),
        };

        let has_others = counts.queued > 0 || counts.cancelled > 0 || self.unknown > 0;
        if is_complete && !has_others && !counts.has_failure() {
            return done(&text);
        }
        note(&text);

        let mut by_name: BTreeMap<&str, ResultCounts> = BTreeMap::new();
        for batch in &self.batches {
            by_name.entry(&batch.name).or_default().add(&batch.counts);
        }
        for (name, counts) in by_name {
            advise(&printable(name), &counts);
        }
    }

    /// Fails silently if a first attempt has failed.
    pub fn exit(&self) -> Result<()> {
        if self.counts().has_failure() {
            return Err(CommandError::silent(Exit::Failure).into());
        }
        Ok(())
    }
}

/// Prints the ids of queued deliveries, unless a person reads the output.
pub fn print_for_scripts(deliveries: &[DeliveryId]) -> Result<()> {
    if stdout_is_terminal() {
        return Ok(());
    }

    for id in deliveries {
        line(&printable(id.as_str()))?;
    }
    Ok(())
}

/// The error for a replay that nobody has got.
pub fn nothing_sent() -> CommandError {
    let list = hooksctl!("push list");
    CommandError::rejected(format!("nothing was sent: check `{list}`"))
}

/// Returns `None` if the subscription is gone.
async fn read(inspector: &Inspector, replayed: &ReplayedEvents) -> Result<Option<BatchResults>> {
    match inspector.replay_results(replayed).await {
        Err(error) if error.is_exit(Exit::NotFound) => Ok(None),
        result => result.map(Some),
    }
}

/// Says how to see and retry the failing deliveries of a subscription, if it has any.
fn advise(name: &str, counts: &ResultCounts) {
    if counts.retrying == 0 && counts.failed == 0 {
        return;
    }

    let state = if counts.failed > 0 {
        "failed"
    } else {
        "pending"
    };
    let list = hooksctl!(
        "deliveries list --subscription {} --state {state}",
        quoted(name)
    );
    let retry = hooksctl!("deliveries retry --subscription {}", quoted(name));
    note(&with_commands(
        &format!("Attempts to deliver to {name} have failed."),
        &[("see why", &list), ("after the repair", &retry)],
    ));
}
