//! Stores events with group commit. A *writer* is a task with its own database connection. It
//! stores the waiting events of all sources in one transaction, and replies when the commit is
//! flushed. Meanwhile, new events queue up for the next batch.
//!
//! The commit deadline limits only how long an event's sender waits. Connecting and committing have
//! their own time limits, so a request that times out doesn't interrupt the other events of its
//! batch (docs/design/ingest.md#database-outages).

mod batch_writer;
mod columns;
mod dispatch;
mod held;
mod job;
mod pipelined;
mod quarantine;
mod queue;
mod single_statement;

pub use job::{EventOrigin, HoldLimit, StoreOutcome, Webhook};

use crate::metrics::Metrics;
use crate::outage::Outages;
use crate::sources::{CurrentSources, ProviderRetries};
use crate::store::event::NewEvent;
use crate::store::notifier::Notifier;
use hooks_core::Clock;
use hooks_postgres::DatabaseTarget;
use hooks_server::budget::Reservation;
use job::StoreJob;
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout_at;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// A handle to the writers of a process. Cheap to clone.
#[derive(Debug, Clone)]
pub struct WriterPool {
    queue: mpsc::UnboundedSender<StoreJob>,
    deadline: Duration,
    holdable_webhooks: TaskTracker,
}

/// What all writers share.
#[derive(Debug, Clone)]
pub struct WriterSettings {
    pub target: DatabaseTarget,
    /// The number of writers.
    pub writers: usize,
    /// How long a sender waits for its commit before it gets 503 (`ingest.commit_deadline`).
    pub deadline: Duration,
    /// The maximum total size of all held webhooks.
    pub max_held_bytes: usize,
    pub sources: CurrentSources,
    pub notifier: Notifier,
    pub outages: Outages,
    pub metrics: Metrics,
    pub clock: Clock,
    /// Tracks every unfinished webhook that is held or may still be held, even while its batch
    /// hangs, so that a stopping process can wait for them.
    pub holdable_webhooks: TaskTracker,
    /// Tells the writers to drop what they have not stored.
    pub abandon: CancellationToken,
}

impl WriterPool {
    /// Returns the pool, and the task that runs its writers. The task ends when all clones of the
    /// pool are dropped and all events are finished, or when `abandon` is cancelled.
    pub fn new(settings: WriterSettings) -> (Self, impl Future<Output = ()> + use<>) {
        // Unbounded, because the memory budget already limits the jobs.
        let (queue, new_jobs) = mpsc::unbounded_channel();
        let writers = Self {
            queue,
            deadline: settings.deadline,
            holdable_webhooks: settings.holdable_webhooks.clone(),
        };
        (writers, dispatch::run(settings, new_jobs))
    }

    /// Queues an event immediately. The future waits for the result; dropping it does not cancel
    /// the storing.
    ///
    /// The deadline counts from `waiting_since`. Events that must stay in order need the same
    /// `waiting_since`. Otherwise the first event could time out while the second is stored, and
    /// its retry would then come after the second.
    pub fn store(
        &self,
        event: NewEvent,
        origin: EventOrigin,
        memory: Reservation,
        waiting_since: Instant,
    ) -> impl Future<Output = StoreOutcome> + use<'_> {
        let delays_stop = if origin.may_be_held() {
            Some(self.holdable_webhooks.token())
        } else {
            None
        };
        // Two identical requests without an id are two events, unless the second is a retry.
        let fingerprint = match origin.retries() {
            ProviderRetries::Reliably => event.fingerprint(),
            ProviderRetries::Perhaps | ProviderRetries::Never => None,
        };

        let (reply, result) = oneshot::channel();
        let job = StoreJob {
            fingerprint,
            merge_key: event.identity(),
            _delays_stop: delays_stop,
            event,
            origin,
            memory,
            reply: Some(reply),
            waiting_since,
            number: 0,
            has_failed: false,
            failed_commits: 0,
            quarantined_until: None,
            was_quarantined: false,
            held_seconds: None,
        };

        // If the writers have ended, the job is dropped, and `result` returns an error at once.
        let _ = self.queue.send(job);

        async move {
            match timeout_at((waiting_since + self.deadline).into(), result).await {
                Ok(Ok(outcome)) => outcome,
                Ok(Err(_)) | Err(_) => StoreOutcome::Unavailable,
            }
        }
    }
}
