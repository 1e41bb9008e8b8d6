//! Keeps a subscription whose statements fail from stopping the others.
//!
//! The subscriptions of a failed batch are left out of the regular batches. Between those, a *trial*
//! runs a group of them. A group that succeeds is released, and one that fails is split. A
//! subscription that fails its trial alone is *set aside*: it is reported, and its trials back off.
//!
//! # Invariant: subscriptions are isolated
//!
//! If a statement fails for a batch of subscriptions, the claim and the filter task leave them out
//! of the regular batches, and try them separately in ever smaller groups. A subscription that
//! fails alone is **set aside**: it is listed as a problem, spends no attempt, and is tried again
//! with backoff. A database outage resets all this, so that no backoff delays the recovery. A
//! failed claim also fails `/readyz`, unless a lock caused it. The worker is ready again once it
//! claims a delivery or those failures have ended.

use crate::store;
use hooks_core::db::{self, Connection, FailureKind};
use hooks_core::event::delivery::SubscriptionId;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

type Error = tokio_postgres::Error;

/// The first wait of a subscription that is set aside. It doubles with each failure.
const FIRST_BACKOFF: Duration = Duration::from_millis(250);
/// The longest wait after a quick failure. It is short, because a lock on a table that all
/// subscriptions need sets all of them aside.
const MAX_BACKOFF: Duration = Duration::from_secs(2);
/// After a slow failure, such as a statement timeout, the wait is this many times as long as that.
const SLOW_FAILURE_FACTOR: u32 = 4;
/// After a failed trial, regular batches get as much time as it took, up to this limit.
const MAX_TRIAL_GAP: Duration = Duration::from_secs(1);
/// How long after a failure all batches use a short lock timeout. More subscriptions may be about
/// to reach the same lock.
const CAUTION_PERIOD: Duration = Duration::from_secs(60);
/// How often to tell the database which subscriptions are set aside.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Whether one subscription can have caused this error, as opposed to an outage of the database.
pub fn can_isolate(error: &Error) -> bool {
    !matches!(
        db::failure_kind(error),
        FailureKind::Lost | FailureKind::ReadOnly | FailureKind::Exhausted
    )
}

/// Groups subscriptions by their place in the log, because those at one place tend to fail
/// together. The latest place comes first: it is the least likely to be locked.
pub fn group_by_place<Place: Ord>(
    subscriptions: impl Iterator<Item = (Place, SubscriptionId)>,
) -> Vec<Vec<SubscriptionId>> {
    let mut groups: BTreeMap<Place, Vec<SubscriptionId>> = BTreeMap::new();
    for (place, id) in subscriptions {
        groups.entry(place).or_default().push(id);
    }
    groups.into_values().rev().collect()
}

/// Subscriptions that are tried together, without any others.
#[derive(Debug)]
pub struct Trial {
    pub subscriptions: Vec<SubscriptionId>,
    /// How many trials in a row they have failed.
    failures: u32,
    /// How the last batch or trial with them has failed.
    pub last_failure: FailureKind,
    due_at: Instant,
    /// The error of a subscription that is set aside.
    error: Option<String>,
}

/// The subscriptions that one task leaves out of its regular batches.
#[derive(Debug, Default)]
pub struct Isolation {
    trials: Vec<Trial>,
    no_trial_before: Option<Instant>,
    failed_at: Option<Instant>,
    reported_at: Option<Instant>,
    /// The subscriptions that are no longer set aside, until that is reported.
    recovered: Vec<SubscriptionId>,
}

impl Isolation {
    /// Returns the subscriptions that wait for a trial.
    pub fn excluded(&self) -> impl Iterator<Item = &SubscriptionId> {
        self.trials.iter().flat_map(|trial| &trial.subscriptions)
    }

    /// Whether a subscription waits for a trial for any other reason than a lock.
    pub fn has_errors(&self) -> bool {
        self.trials
            .iter()
            .any(|trial| trial.last_failure != FailureKind::Contended)
    }

    /// Whether a batch has failed recently, so that none should wait long for a lock.
    pub fn needs_short_lock_timeout(&self) -> bool {
        self.failed_at
            .is_some_and(|at| at.elapsed() < CAUTION_PERIOD)
    }

    /// Waits until a trial is due, or forever if there is none.
    pub async fn trial_due(&self) {
        let Some(due_at) = self.trials.iter().map(|trial| trial.due_at).min() else {
            return std::future::pending().await;
        };
        let start = due_at.max(self.no_trial_before.unwrap_or(due_at));
        tokio::time::sleep_until(start.into()).await;
    }

    /// Removes the due trial that has failed least often. Its subscriptions are no longer excluded,
    /// unless they fail again.
    pub fn take_trial(&mut self) -> Option<Trial> {
        let now = Instant::now();
        if self.no_trial_before.is_some_and(|at| now < at) {
            return None;
        }

        let (index, _) = self
            .trials
            .iter()
            .enumerate()
            .filter(|(_, trial)| trial.due_at <= now)
            .min_by_key(|(_, trial)| trial.failures)?;
        Some(self.trials.remove(index))
    }

    /// Notes that a trial has succeeded.
    pub fn release(&mut self, trial: Trial) {
        if trial.error.is_some() {
            self.recovered.extend(trial.subscriptions);
        }
    }

    /// Ends all trials, so that none delays the recovery from an outage.
    pub fn release_all(&mut self) {
        for trial in std::mem::take(&mut self.trials) {
            self.release(trial);
        }
    }

    /// Notes that a regular batch or a trial has failed after `duration`. `groups` has its
    /// subscriptions, from [`group_by_place`].
    pub fn note_failure(
        &mut self,
        trial: Option<&Trial>,
        groups: Vec<Vec<SubscriptionId>>,
        error: &Error,
        duration: Duration,
    ) {
        let now = Instant::now();
        let last_failure = db::failure_kind(error);
        let error = db::describe(error);
        self.failed_at = Some(now);

        let Some(trial) = trial else {
            log::warn!("a batch failed, trying its subscriptions separately: {error}");
            self.split(groups, 0, last_failure);
            return;
        };
        self.no_trial_before = Some(now + duration.min(MAX_TRIAL_GAP));
        let failures = trial.failures.saturating_add(1);

        let [id] = trial.subscriptions.as_slice() else {
            self.split(groups, failures, last_failure);
            return;
        };
        if trial.error.is_none() {
            log::warn!(subscription:% = id; "set a subscription aside, trying it again later: {error}");
        }

        let backoff = FIRST_BACKOFF.saturating_mul(2_u32.saturating_pow(trial.failures));
        let wait = backoff.min(MAX_BACKOFF).max(duration * SLOW_FAILURE_FACTOR);
        self.trials.push(Trial {
            subscriptions: vec![id.clone()],
            failures,
            last_failure,
            due_at: now + wait,
            error: Some(error),
        });
    }

    /// Schedules a trial for each group, or for each half of the only one.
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
            self.trials.push(Trial {
                subscriptions,
                failures,
                last_failure,
                due_at: Instant::now(),
                error: None,
            });
        }
    }

    /// Stores which subscriptions are set aside, for the list of problems. Sends nothing if there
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
        for trial in &self.trials {
            if let Some(error) = trial.error.as_deref() {
                errors.extend(trial.subscriptions.iter().map(|id| (id, Some(error))));
            }
        }
        if errors.is_empty() {
            return;
        }

        if let Err(error) = store::report_set_aside(connection, &errors).await {
            log::warn!(
                "cannot report which subscriptions are set aside: {}",
                db::describe(&error)
            );
        }
        self.reported_at = Some(Instant::now());
    }
}
