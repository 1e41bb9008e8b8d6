//! Keeps a subscription whose statements fail from stopping the others.
//!
//! The claiming loop and the filter task serve many subscriptions in one batch, so a single
//! subscription can make the whole batch fail. The subscriptions of a failed batch are therefore
//! left out of the regular batches, and run in smaller *isolated batches* in between. If an
//! isolated batch succeeds, its subscriptions return to the regular batches. If it fails, it is
//! split again, until the subscription that causes the failure is alone.
//!
//! # Invariant: subscriptions are isolated
//!
//! If a statement fails for a batch of subscriptions, the claim and the filter task leave them out
//! of the regular batches, and try them separately in ever smaller groups. A subscription that
//! fails alone is **quarantined**: it is listed as a problem and retried with backoff, and its
//! deliveries use up no attempts. A database outage ends all isolation, so that no backoff delays
//! the recovery. A failed claim also fails `/readyz`, unless a lock caused the failure. The worker
//! is ready again once it claims a delivery or those failures have ended.

use crate::store;
use hooks_core::event::delivery::SubscriptionId;
use hooks_net::backoff::Backoff;
use hooks_postgres::{Connection, FailureKind};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

type Error = tokio_postgres::Error;

/// The waits before a quarantined subscription is retried. The longest is short, because a lock on
/// a table that all subscriptions need quarantines all of them.
const RETRIES: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(2));
/// After a slow failure, such as a statement timeout, the wait lasts at least this many times as
/// long as the failed batch took.
const SLOW_FAILURE_FACTOR: u32 = 4;
/// After an isolated batch has failed, the next isolated batch waits as long as the failed one
/// took, up to this limit. That leaves time for the regular batches.
const MAX_BATCH_GAP: Duration = Duration::from_secs(1);
/// For how long after a failure all batches use a short lock timeout, because more subscriptions
/// may be about to run into the same lock.
const CAUTION_PERIOD: Duration = Duration::from_secs(60);
/// How often to tell the database which subscriptions are quarantined.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Whether one subscription can have caused this error, as opposed to an outage of the database.
pub fn can_isolate(error: &Error) -> bool {
    !matches!(
        hooks_postgres::failure_kind(error),
        FailureKind::Lost | FailureKind::ReadOnly | FailureKind::Exhausted
    )
}

/// Groups subscriptions by their position in the log, because subscriptions that read the same
/// events tend to fail together. The latest position comes first, because its events are the least
/// likely to be locked.
pub fn group_by_position<Position: Ord>(
    subscriptions: impl Iterator<Item = (Position, SubscriptionId)>,
) -> Vec<Vec<SubscriptionId>> {
    let mut groups: BTreeMap<Position, Vec<SubscriptionId>> = BTreeMap::new();
    for (position, id) in subscriptions {
        groups.entry(position).or_default().push(id);
    }
    groups.into_values().rev().collect()
}

/// Subscriptions that are tried together, without any others.
#[derive(Debug)]
pub struct IsolatedBatch {
    pub subscriptions: Vec<SubscriptionId>,
    /// How many isolated batches with these subscriptions have failed in a row.
    failures: u32,
    /// The kind of error with which their last batch failed, whether regular or isolated.
    pub last_failure: FailureKind,
    due_at: Instant,
    /// The error message if the batch consists of a single, quarantined subscription, and None
    /// otherwise.
    error: Option<String>,
}

/// The subscriptions that one task leaves out of its regular batches.
#[derive(Debug, Default)]
pub struct Isolation {
    batches: Vec<IsolatedBatch>,
    /// The earliest time for the next isolated batch (see [`MAX_BATCH_GAP`]).
    no_batch_before: Option<Instant>,
    failed_at: Option<Instant>,
    reported_at: Option<Instant>,
    /// The subscriptions that have left quarantine since the last report to the database.
    recovered: Vec<SubscriptionId>,
}

impl Isolation {
    /// Returns the subscriptions that wait for an isolated batch.
    pub fn excluded(&self) -> impl Iterator<Item = &SubscriptionId> {
        self.batches
            .iter()
            .flat_map(|isolated| &isolated.subscriptions)
    }

    /// Whether any subscription is isolated because of an error other than a lock conflict.
    pub fn has_errors(&self) -> bool {
        self.batches
            .iter()
            .any(|isolated| isolated.last_failure != FailureKind::Contended)
    }

    /// Whether batches should wait only briefly for locks, because a batch has failed recently.
    pub fn needs_short_lock_timeout(&self) -> bool {
        self.failed_at
            .is_some_and(|at| at.elapsed() < CAUTION_PERIOD)
    }

    /// Waits until an isolated batch is due, or forever if there is none.
    pub async fn batch_due(&self) {
        let Some(due_at) = self.batches.iter().map(|isolated| isolated.due_at).min() else {
            return std::future::pending().await;
        };
        let start = due_at.max(self.no_batch_before.unwrap_or(due_at));
        tokio::time::sleep_until(start.into()).await;
    }

    /// Removes and returns the next isolated batch to run: of the batches that are due, the one
    /// with the fewest failures. Its subscriptions are no longer excluded, unless they fail again.
    pub fn take_batch(&mut self) -> Option<IsolatedBatch> {
        let now = Instant::now();
        if self.no_batch_before.is_some_and(|at| now < at) {
            return None;
        }

        let (index, _) = self
            .batches
            .iter()
            .enumerate()
            .filter(|(_, isolated)| isolated.due_at <= now)
            .min_by_key(|(_, isolated)| isolated.failures)?;
        Some(self.batches.remove(index))
    }

    /// Notes that an isolated batch has succeeded.
    pub fn readmit(&mut self, isolated: IsolatedBatch) {
        if isolated.error.is_some() {
            self.recovered.extend(isolated.subscriptions);
        }
    }

    /// Returns all subscriptions to the regular batches, so that no backoff delays the recovery
    /// from an outage.
    pub fn readmit_all(&mut self) {
        for isolated in std::mem::take(&mut self.batches) {
            self.readmit(isolated);
        }
    }

    /// Notes that a batch has failed after `duration`, and splits it or quarantines its only
    /// subscription. `isolated` is None for a regular batch. `groups` has the batch's
    /// subscriptions, from [`group_by_position`].
    pub fn note_failure(
        &mut self,
        isolated: Option<&IsolatedBatch>,
        groups: Vec<Vec<SubscriptionId>>,
        error: &Error,
        duration: Duration,
    ) {
        let now = Instant::now();
        let last_failure = hooks_postgres::failure_kind(error);
        let error = hooks_postgres::describe(error);
        self.failed_at = Some(now);

        let Some(isolated) = isolated else {
            log::warn!("a batch failed, trying its subscriptions separately: {error}");
            self.split(groups, 0, last_failure);
            return;
        };
        self.no_batch_before = Some(now + duration.min(MAX_BATCH_GAP));
        let failures = isolated.failures.saturating_add(1);

        let [id] = isolated.subscriptions.as_slice() else {
            self.split(groups, failures, last_failure);
            return;
        };
        if isolated.error.is_none() {
            log::warn!(subscription:% = id; "quarantined a subscription, trying it again later: {error}");
        }

        let backoff = RETRIES.pause_after(isolated.failures);
        let wait = backoff.max(duration * SLOW_FAILURE_FACTOR);
        self.batches.push(IsolatedBatch {
            subscriptions: vec![id.clone()],
            failures,
            last_failure,
            due_at: now + wait,
            error: Some(error),
        });
    }

    /// Schedules an isolated batch for each group. If there is only one group, halves it first.
    fn split(
        &mut self,
        mut groups: Vec<Vec<SubscriptionId>>,
        failures: u32,
        last_failure: FailureKind,
    ) {
        if let [only] = groups.as_mut_slice()
            && only.len() > 1
        {
            let middle = only.len() / 2;
            let second_half = only.split_off(middle);
            groups.push(second_half);
        }

        for subscriptions in groups {
            self.batches.push(IsolatedBatch {
                subscriptions,
                failures,
                last_failure,
                due_at: Instant::now(),
                error: None,
            });
        }
    }

    /// Stores which subscriptions are quarantined, so that the inspector can list them as problems.
    /// Runs no statement if there is nothing to report.
    pub async fn report(&mut self, connection: &Connection) {
        if self
            .reported_at
            .is_some_and(|at| at.elapsed() < REPORT_INTERVAL)
        {
            return;
        }

        let recovered = std::mem::take(&mut self.recovered);
        let mut errors = BTreeMap::new();
        errors.extend(recovered.iter().map(|id| (id, None)));
        for isolated in &self.batches {
            if let Some(error) = isolated.error.as_deref() {
                errors.extend(isolated.subscriptions.iter().map(|id| (id, Some(error))));
            }
        }
        if errors.is_empty() {
            return;
        }

        if let Err(error) = store::report_quarantined(connection, &errors).await {
            log::warn!(
                "cannot report which subscriptions are quarantined: {}",
                hooks_postgres::describe(&error)
            );
        }
        self.reported_at = Some(Instant::now());
    }
}
