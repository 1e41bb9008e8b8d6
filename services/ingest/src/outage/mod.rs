//! Tracks whether this process can store events, and which webhooks an outage has lost
//! (docs/design/ingest.md#database-outages).
//!
//! Only the results of the writers decide whether there is an outage. If another health check
//! fails, it can merely ask a writer for a test write.

pub mod report;
mod summary;

pub use summary::OutageOutcome;

use crate::metrics::{Metrics, OutcomeLabel};
use crate::store::append_failure;
use hooks_core::Clock;
use hooks_ingest_api::store_problems::StoreProblem;
use hooks_postgres::{DatabaseTarget, FailureKind, StoreError};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use summary::Outage;
use time::OffsetDateTime;
use tokio::sync::Notify;
use tokio_postgres::error::SqlState;

/// Failures are reported only after they have lasted this long, because reconnecting often fixes
/// them sooner.
const REPORT_AFTER: Duration = Duration::from_secs(2);
/// An outage ends when no webhook is held and nothing has failed for this long. Writers retry more
/// often than this, so the pause between two retries can't end an outage.
const QUIET_FOR: Duration = Duration::from_millis(1500);
/// Other health checks can't trigger a test write this soon after a writer's last attempt.
const TRUST_COMMIT_FOR: Duration = Duration::from_secs(5);
/// A problem is not logged again if it last occurred within this time.
const REPEAT_LOG_AFTER: Duration = Duration::from_secs(10);

/// The outage state of this process. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Outages(Arc<OutagesInner>);

#[derive(Debug)]
struct OutagesInner {
    state: Mutex<OutageState>,
    test_write_requested: Notify,
    target: DatabaseTarget,
    metrics: Metrics,
    clock: Clock,
}

#[derive(Debug, Default)]
struct OutageState {
    last_failure: Option<WriterFailure>,
    last_commit: Option<Instant>,
    /// When the first failure after the last commit happened. Lock timeouts do not count, because
    /// they affect only one source.
    failing_since: Option<Instant>,
    is_test_write_requested: bool,
    /// The current outage. It begins when a sender gets a 503.
    open: Option<Outage>,
    /// An outage that has ended, but is not yet reported on `hooks.system`.
    unreported: Option<Outage>,
}

#[derive(Debug, Clone)]
struct WriterFailure {
    at: Instant,
    problem: StoreProblem,
    /// The database's error message.
    detail: String,
}

/// Why events cannot be stored now.
#[derive(Debug, Clone)]
pub struct OutageStatus {
    pub problem: StoreProblem,
    pub detail: String,
    pub lasted: Duration,
    /// Whether no events at all can be stored. False if some sources still work.
    pub is_total: bool,
}

impl OutageState {
    /// The newest failure, unless it belongs to an earlier outage.
    fn cause(&self, since: Instant) -> Option<&WriterFailure> {
        let failure = self.last_failure.as_ref()?;
        if self.failing_since.is_none() && failure.at < since {
            return None;
        }
        Some(failure)
    }

    /// The newest failure, if it is younger than `max_age`.
    fn recent_failure(&self, max_age: Duration) -> Option<&WriterFailure> {
        self.last_failure
            .as_ref()
            .filter(|failure| failure.at.elapsed() < max_age)
    }
}

impl Outages {
    pub fn new(target: DatabaseTarget, metrics: Metrics, clock: Clock) -> Self {
        // Start each series at zero, because Prometheus does not count a series' first value as an
        // increase.
        for outcome in OutageOutcome::ALL {
            drop(metrics.outage_webhooks.get_or_create(&OutcomeLabel {
                outcome: outcome.as_str(),
            }));
        }

        Self(Arc::new(OutagesInner {
            state: Mutex::default(),
            test_write_requested: Notify::new(),
            target,
            metrics,
            clock,
        }))
    }

    /// Records that a writer has committed.
    pub fn record_success(&self) {
        let mut state = self.0.state.lock();
        state.last_commit = Some(Instant::now());
        state.failing_since = None;
        state.is_test_write_requested = false;
    }

    /// Records that a writer could not connect, or could not store.
    pub fn record_failure(&self, error: &StoreError) {
        self.record_problem(classify(error), error.to_string());
    }

    /// Records that a writer's transaction takes far too long.
    pub fn record_stuck_commit(&self) {
        self.record_problem(StoreProblem::Slow, "a commit takes too long".to_owned());
    }

    fn record_problem(&self, mut problem: StoreProblem, mut detail: String) {
        // A commit that waits for the standby is slow, and also keeps its locks.
        if is_symptom(problem) && self.0.target.waits_for_standby() {
            problem = StoreProblem::NoStandby;
            detail = "sessions have the wait event SyncRep".to_owned();
        }

        let mut state = self.0.state.lock();
        let at = Instant::now();

        let is_repeated = state
            .recent_failure(REPEAT_LOG_AFTER)
            .is_some_and(|failure| failure.problem == problem);
        if !is_repeated {
            log::warn!(cause = problem.as_str(); "cannot store events, trying again: {detail}");
        }

        if problem != StoreProblem::Locked {
            state.failing_since.get_or_insert(at);
        }

        if let Some(outage) = &mut state.open
            && is_symptom(outage.problem)
        {
            outage.problem = problem;
        }

        state.is_test_write_requested = false;
        state.last_failure = Some(WriterFailure {
            at,
            problem,
            detail,
        });
    }

    /// Asks a writer for a test write, because another health check has failed. Does nothing if a
    /// writer has recently tried to store events.
    fn request_test_write(&self) {
        let mut state = self.0.state.lock();
        let last_failed_at = state.last_failure.as_ref().map(|failure| failure.at);
        let last_attempt = state.last_commit.max(last_failed_at);
        if last_attempt.is_some_and(|at| at.elapsed() < TRUST_COMMIT_FOR) {
            return;
        }

        state.is_test_write_requested = true;
        self.0.test_write_requested.notify_one();
    }

    /// Waits until another health check has asked for a test write.
    pub async fn test_write_requested(&self) {
        self.0.test_write_requested.notified().await;
    }

    /// Whether an idle writer should run a test write.
    ///
    /// A process that is not ready gets no requests, so without test writes it would never notice
    /// that the database is back.
    pub fn needs_test_write(&self) -> bool {
        let state = self.0.state.lock();
        state.is_test_write_requested || state.failing_since.is_some()
    }

    /// Opens an outage, unless one is open. `since` is when the sender that got a 503 began to
    /// wait.
    pub fn begin(&self, since: Instant) {
        let mut state = self.0.state.lock();
        if state.open.is_some() {
            return;
        }

        let problem = match state.cause(since) {
            Some(failure) => failure.problem,
            None => StoreProblem::Slow,
        };
        let began = state.failing_since.unwrap_or(since).min(since);
        state.open = Some(Outage::new(self.0.clock.now() - began.elapsed(), problem));
    }

    /// Like [`Self::begin`], but marks a new outage as partial: a quarantined webhook has failed
    /// while other events were stored.
    pub fn begin_partial(&self, since: Instant) {
        if self.is_open() {
            return;
        }

        self.begin(since);
        if let Some(outage) = &mut self.0.state.lock().open {
            outage.is_partial = true;
        }
    }

    /// Records what became of an event whose sender has got a 503. Only webhooks have an
    /// `arrived_at`, and only they are counted.
    pub fn record_outcome(
        &self,
        source: &Arc<str>,
        since: Instant,
        arrived_at: Option<OffsetDateTime>,
        outcome: OutageOutcome,
    ) {
        self.begin(since);

        let Some(outage) = &mut self.0.state.lock().open else {
            return;
        };

        outage.until = self.0.clock.now();
        if let Some(arrived_at) = arrived_at {
            outage.record_outcome(source, arrived_at, outcome);
            let label = OutcomeLabel {
                outcome: outcome.as_str(),
            };
            self.0.metrics.outage_webhooks.get_or_create(&label).inc();
        }
    }

    /// Records that a webhook got 503 before it could be verified. This counts only during an
    /// outage, which is then the likely cause.
    pub fn record_unverified(&self, source: &Arc<str>) {
        if self.is_open() || self.0.state.lock().failing_since.is_some() {
            self.record_outcome(
                source,
                Instant::now(),
                Some(self.0.clock.now()),
                OutageOutcome::NotHeld,
            );
        }
    }

    pub fn is_open(&self) -> bool {
        self.0.state.lock().open.is_some()
    }

    /// Ends the outage if nothing fails any more. Call this only when all remaining held webhooks
    /// are quarantined, and pass their number as `quarantined`.
    pub fn end_if_over(&self, quarantined: usize) {
        let mut state = self.0.state.lock();
        let is_quiet = state.recent_failure(QUIET_FOR).is_none();
        if is_quiet && state.failing_since.is_none() {
            self.close(&mut state, quarantined);
        }
    }

    /// Ends the outage unconditionally. Call this when the writers have stopped.
    pub fn end(&self) {
        self.close(&mut self.0.state.lock(), 0);
    }

    fn close(&self, state: &mut OutageState, quarantined: usize) {
        let Some(mut outage) = state.open.take() else {
            return;
        };

        // Failures can go on after the last webhook was counted.
        if let Some(failure) = &state.last_failure {
            let failed_at = self.0.clock.now() - failure.at.elapsed();
            outage.until = outage.until.max(failed_at);
        }
        outage.quarantined = quarantined;
        outage.log();

        match &mut state.unreported {
            Some(earlier) => earlier.extend(outage),
            None => state.unreported = Some(outage),
        }
    }

    /// Returns why events cannot be stored, or `None` while they can.
    pub fn status(&self) -> Option<OutageStatus> {
        let state = self.0.state.lock();
        let failing_for = state
            .failing_since
            .map(|since| since.elapsed())
            .filter(|lasted| *lasted >= REPORT_AFTER);
        let open_for = state
            .open
            .as_ref()
            .map(|outage| (self.0.clock.now() - outage.since).unsigned_abs());

        // Use the longer of the two durations. If both are `None`, there is no outage.
        let lasted = failing_for.max(open_for)?;
        let is_total = failing_for.is_some();

        let recent_failure = state.recent_failure(2 * QUIET_FOR);
        let status = match state.cause(Instant::now()).or(recent_failure) {
            Some(failure) => OutageStatus {
                problem: failure.problem,
                detail: failure.detail.clone(),
                lasted,
                is_total,
            },
            None => OutageStatus {
                problem: StoreProblem::Slow,
                detail: "events arrive faster than they are stored".to_owned(),
                lasted,
                is_total,
            },
        };
        Some(status)
    }
}

/// Whether the problem is often just a symptom of another one, such as a missing standby.
fn is_symptom(problem: StoreProblem) -> bool {
    matches!(problem, StoreProblem::Slow | StoreProblem::Locked)
}

fn classify(error: &StoreError) -> StoreProblem {
    match error {
        StoreError::Connect(error) if error.is_login_rejected() => StoreProblem::LoginRejected,
        StoreError::Connect(error) if error.is_read_only() => StoreProblem::ReadOnly,
        StoreError::Connect(error) if error.has_code(&SqlState::TOO_MANY_CONNECTIONS) => {
            StoreProblem::Exhausted
        }
        StoreError::Query(error) if error.code() == Some(&SqlState::DISK_FULL) => {
            StoreProblem::DiskFull
        }
        _ if error.is_caused_by_pooler() => StoreProblem::Pooler,
        StoreError::Unusable(_) => StoreProblem::Rejected,
        _ => classify_failure(append_failure(error)),
    }
}

fn classify_failure(failure: FailureKind) -> StoreProblem {
    match failure {
        FailureKind::Other | FailureKind::BadValue => StoreProblem::Rejected,
        FailureKind::Lost => StoreProblem::Unreachable,
        FailureKind::ReadOnly => StoreProblem::ReadOnly,
        FailureKind::Contended => StoreProblem::Locked,
        FailureKind::Cancelled => StoreProblem::Slow,
        FailureKind::Exhausted => StoreProblem::Exhausted,
    }
}
