//! Waits for the first attempts of the deliveries that a retry or a replay has queued, and reports
//! their results (docs/design/delivery.md#bulk-replay).

mod wait;

pub use wait::SubscriptionWait;

use crate::client::Inspector;
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::output::delivery::{delivery_name, is_stopped, last_problem, resume_advice};
use crate::output::{Screen, done, hooksctl, line, note, printable, quoted, with_commands};
use anyhow::Result;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::bulk_replay::{BATCH_EVENTS, BatchResults, ReplayedEvents, ResultCounts};
use hooks_inspector_api::push::{DeliveryQuery, StateFilter};
use hooks_push_api::DueReason;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of subscriptions to print advice for. More would push the results off the
/// screen.
const MAX_ADVISED: usize = 5;

/// The results of the deliveries that a retry or a replay has queued.
#[derive(Default)]
pub struct FirstAttemptResults {
    /// How many deliveries were queued.
    queued: i64,
    /// How many of the queued deliveries have their results in `batches`.
    checked: i64,
    /// The latest known results of each *batch*, the events that one request has queued for one
    /// subscription.
    batches: Vec<BatchResults>,
    /// For each subscription, the latest batch in which an attempt has failed.
    failed: BTreeMap<SubscriptionId, ReplayedEvents>,
}

impl FirstAttemptResults {
    /// Counts newly queued deliveries. [`Self::wait_for_attempts`] fetches their results later.
    pub fn add_queued(&mut self, count: i64) {
        self.queued += count;
    }

    /// Waits for the first attempts of these batches, and returns whether most deliveries of any
    /// batch have failed. After such a batch, this doesn't wait for further batches of the same
    /// subscription.
    ///
    /// If the wait fails or is interrupted, `self` keeps the results that were last read.
    pub async fn wait_for_attempts(
        &mut self,
        inspector: &Inspector,
        screen: &Screen,
        batches: &[ReplayedEvents],
    ) -> Result<bool> {
        let mut failing = BTreeSet::new();
        for batch in batches {
            let first = match inspector.replay_results(batch).await {
                // The subscription is gone.
                Err(error) if error.is_exit(Exit::NotFound) => continue,
                result => result?,
            };
            self.checked += batch.events.len() as i64;
            let index = self.batches.len();
            self.batches.push(first);

            let mut wait = SubscriptionWait::begin();
            while !failing.contains(&batch.subscription)
                && let Some(busy) = self.batches[index].waiting_for()
            {
                wait.pause(screen, &busy).await?;
                self.batches[index] = inspector.replay_results(batch).await?;
            }

            if self.batches[index].counts.has_failure() {
                self.failed
                    .insert(batch.subscription.clone(), batch.clone());
            }
            if self.batches[index].mostly_fails() {
                failing.insert(&batch.subscription);
            }
            screen.advance(batch.events.len() as u64);
        }
        Ok(!failing.is_empty())
    }

    fn counts(&self) -> ResultCounts {
        let mut total = ResultCounts::default();
        for batch in &self.batches {
            total.add(&batch.counts);
        }
        total
    }

    /// Prints the counts for `--json`, together with the members of the command's own `object`.
    pub fn print_json(&self, mut object: Value) -> Result<()> {
        object["count"] = self.queued.into();
        object["results"] = json!(self.counts());
        object["not_checked"] = (self.queued - self.checked).into();
        line(&object.to_string())
    }

    /// Prints `subject` with the counts, then advice about deliveries that have not arrived. The
    /// line gets a check mark only if the command `is_complete` and all first attempts succeeded.
    pub async fn print(&self, inspector: &Inspector, subject: &str, is_complete: bool) {
        let counts = self.counts();
        let text = match self.queued - self.checked {
            0 => format!("{subject}: {counts}"),
            count if self.batches.is_empty() => format!("{subject}: {count} queued, not checked"),
            count => format!("{subject}: {counts}, {count} not checked"),
        };
        if is_complete && counts.delivered == self.queued && !counts.has_failure() {
            return done(&text);
        }
        note(&text);

        let mut by_subscription: BTreeMap<&SubscriptionId, BatchResults> = BTreeMap::new();
        for batch in &self.batches {
            let Some(total) = by_subscription.get_mut(&batch.id) else {
                by_subscription.insert(&batch.id, batch.clone());
                continue;
            };
            total.counts.add(&batch.counts);
            total.untried += batch.untried;
            total.state = batch.state;
        }

        let unfinished = by_subscription.values().filter(|total| {
            let counts = total.counts;
            counts.retrying > 0 || counts.failed > 0 || counts.queued > 0
        });
        for total in unfinished.take(MAX_ADVISED) {
            advise(inspector, total, self.failed.get(&total.id)).await;
        }
    }

    /// Returns the command's result: a failure without a message if any first attempt has failed.
    pub fn exit(&self) -> Result<()> {
        if self.counts().has_failure() {
            return Err(CommandError::silent(Exit::Failure).into());
        }
        Ok(())
    }
}

/// Says what keeps the deliveries of a subscription from arriving, and which commands help.
async fn advise(inspector: &Inspector, results: &BatchResults, failed: Option<&ReplayedEvents>) {
    let counts = &results.counts;
    let name = printable(&results.name);
    let argument = quoted(&name);
    let show = hooksctl!("subscriptions show {argument}");

    if counts.retrying > 0 || counts.failed > 0 {
        let state = if counts.failed > 0 {
            StateFilter::Failed
        } else {
            StateFilter::Pending
        };
        let mut text = format!("Attempts to deliver to {name} have failed.");
        if let Some(batch) = failed
            && let Some(example) = example_of_failure(inspector, batch, state).await
        {
            text = format!("{example}\n{text}");
        }

        if counts.queued > 0 {
            text += " The relay still sends those that are waiting.";
        }

        let retry = hooksctl!("deliveries retry --subscription {argument}");
        note(&with_commands(
            &text,
            &[("see why", &show), ("after the repair", &retry)],
        ));
    } else if is_stopped(results.state) {
        if let Ok(subscription) = inspector.subscription(&results.id).await {
            note(&resume_advice(&subscription));
        }
    } else if counts.queued > results.untried {
        note(&with_commands(
            &format!("{name} keeps the order, and an earlier delivery is failing."),
            &[("see why", &show)],
        ));
    }
}

/// Describes one failed delivery of the batch, such as `demo/7 → shop: 503 Service Unavailable`.
/// Only the subscription's newest deliveries in `state` are searched, so there may be no example.
async fn example_of_failure(
    inspector: &Inspector,
    batch: &ReplayedEvents,
    state: StateFilter,
) -> Option<String> {
    let query = DeliveryQuery {
        subscription: Some(batch.subscription.clone()),
        source: Some(batch.source.clone()),
        state: Some(state),
        limit: Some(BATCH_EVENTS as i64),
        ..DeliveryQuery::default()
    };
    let newest = inspector.deliveries(&query).ok()?.next().await.ok()??;

    newest
        .iter()
        .filter(|delivery| batch.events.contains(&delivery.sequence))
        // Skip deliveries that still await their first attempt, because their error is an old one.
        .filter(|delivery| state == StateFilter::Failed || delivery.due_reason != DueReason::Replay)
        .find_map(|delivery| {
            Some(format!(
                "{}: {}",
                delivery_name(delivery),
                last_problem(delivery)?
            ))
        })
}
