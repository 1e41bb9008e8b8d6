//! Keeps a subscription whose statements fail from stopping the others.
//!
//! The subscriptions of a failed batch are left out of the regular batches. Between those, an *isolated batch*
//! runs a group of them. A group that succeeds is readmitted, and one that fails is split. A
//! subscription that fails its isolated batch alone is *quarantined*: it is reported, and its isolated batches back off.
//!
//! # Invariant: subscriptions are isolated
//!
//! If a statement fails for a batch of subscriptions, the claim and the filter task leave them out
//! of the regular batches, and try them separately in ever smaller groups. A subscription that
//! fails alone is **quarantined**: it is listed as a problem, spends no attempt, and is tried again
//! with backoff. A database outage resets all this, so that no backoff delays the recovery. A
//! failed claim also fails `/readyz`, unless a lock caused it. The worker is ready again once it
//! claims a delivery or those failures have ended.

use crate::store;
use hooks_core::db::{self, Connection, FailureKind};
use hooks_core::event::delivery::SubscriptionId;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

type Error = tokio_postgres::Error;

/// The first wait of a subscription that is quarantined. It doubles with each failure.
const FIRST_BACKOFF: Duration = Duration::from_millis(250);
/// The longest wait after a quick failure. It is short, because a lock on a table that all
/// subscriptions need quarantines all of them.
const MAX_BACKOFF: Duration = Duration::from_secs(2);
/// After a slow failure, such as a statement timeout, the wait is this many times as long as that.
const SLOW_FAILURE_FACTOR: u32 = 4;
/// After a failed isolated batch, regular batches get as much time as it took, up to this limit.
const MAX_BATCH_GAP: Duration = Duration::from_secs(1);
/// How long after a failure all batches use a short lock timeout. More subscriptions may be about
/// to reach the same lock.
const CAUTION_PERIOD: Duration = Duration::from_secs(60);
/// How often to tell the database which subscriptions are quarantined.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Whether one subscription can have caused this error, as opposed to an outage of the database.
pub fn can_isolate(error: &Error) -> bool {
    !matches!(
        db::failure_kind(error),
        FailureKind::Lost | FailureKind::ReadOnly | FailureKind::Exhausted
    )
}

/// Groups subscriptions by their position in the log, because those at one position tend to fail
/// together. The latest position comes first: it is the least likely to be locked.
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
    /// How many isolated batches in a row they have failed.
    failures: u32,
    /// How the last batch or isolated batch with them has failed.
    pub last_failure: FailureKind,
    due_at: Instant,
    /// The error of a subscription that is quarantined.
    error: Option<String>,
}

/// The subscriptions that one task leaves out of its regular batches.
#[derive(Debug, Default)]
pub struct Isolation {
    batches: Vec<IsolatedBatch>,
    no_batch_before: Option<Instant>,
    failed_at: Option<Instant>,
    reported_at: Option<Instant>,
    /// The subscriptions that are no longer quarantined, until that is reported.
    recovered: Vec<SubscriptionId>,
}

impl Isolation {
    /// Returns the subscriptions that wait for an isolated batch.
    pub fn excluded(&self) -> impl Iterator<Item = &SubscriptionId> {
        self.batches
            .iter()
            .flat_map(|isolated| &isolated.subscriptions)
    }

    /// Whether a subscription waits for an isolated batch for any other reason than a lock.
    pub fn has_errors(&self) -> bool {
        self.batches
            .iter()
            .any(|isolated| isolated.last_failure != FailureKind::Contended)
    }

    /// Whether a batch has failed recently, so that none should wait long for a lock.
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

    /// Removes the due isolated batch that has failed least often. Its subscriptions are no longer excluded,
    /// unless they fail again.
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

    /// Ends all isolated batches, so that none delays the recovery from an outage.
    pub fn readmit_all(&mut self) {
        for isolated in std::mem::take(&mut self.batches) {
            self.readmit(isolated);
        }
    }

    /// Notes that a regular batch or an isolated batch has failed after `duration`. `groups` has its
    /// subscriptions, from [`group_by_position`].
    pub fn note_failure(
        &mut self,
        isolated: Option<&IsolatedBatch>,
        groups: Vec<Vec<SubscriptionId>>,
        error: &Error,
        duration: Duration,
    ) {
        let now = Instant::now();
        let last_failure = db::failure_kind(error);
        let error = db::describe(error);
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

        let backoff = FIRST_BACKOFF.saturating_mul(2_u32.saturating_pow(isolated.failures));
        let wait = backoff.min(MAX_BACKOFF).max(duration * SLOW_FAILURE_FACTOR);
        self.batches.push(IsolatedBatch {
            subscriptions: vec![id.clone()],
            failures,
            last_failure,
            due_at: now + wait,
            error: Some(error),
        });
    }

    /// Schedules an isolated batch for each group, or for each half of the only one.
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

    /// Stores which subscriptions are quarantined, for the list of problems. Sends nothing if there
    /// is nothing to report.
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
                db::describe(&error)
            );
        }
        self.reported_at = Some(Instant::now());
    }
}
