//! The claiming loop. While the worker has free slots, the loop claims deliveries for the
//! subscriptions on the work list, and starts their attempts.

use crate::claim::batch::{
    ClaimError, ClaimRequest, ClaimedBatch, InterruptedCommit, MAX_SUBSCRIPTIONS, claim,
};
use crate::claim::cache::SubscriptionCache;
use crate::claim::isolation::{IsolatedBatch, Isolation, can_isolate};
use crate::claim::plan::Revisit;
use crate::claim::start::AttemptStarter;
use crate::limits::{Limits, bodies};
use crate::store::{self, LeaseTerms, LockedSubscription};
use crate::work::identity::WorkerIdentity;
use crate::work::list::{ReadyWork, WorkList};
use hooks_net::backoff::Backoff;
use hooks_postgres::{Connection, FailureKind, ReconnectingConnection, StoreError};
use hooks_telemetry::readiness::Readiness;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// The name of the readiness condition that holds while claims succeed. A claim that fails because
/// of a lock does not affect it.
pub const CLAIMS: &str = "claims";

/// The shortest time between claims under load. Collecting events for this long saves work, because
/// a large claim costs little more than a small one. The worker does not pause if traffic is light,
/// or while any subscription has a backlog.
const LOAD_INTERVAL: Duration = Duration::from_millis(20);
/// An idle worker runs an empty claim this often, so that its readiness stays up to date.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// How long a stopping worker tries to release the claims of an interrupted commit.
const LAST_RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// Claims and starts deliveries until shutdown.
#[derive(Debug)]
pub struct Claimer {
    pub identity: WorkerIdentity,
    pub database: ReconnectingConnection,
    pub work: Arc<WorkList>,
    pub limits: Limits,
    pub subscriptions: SubscriptionCache,
    pub starter: AttemptStarter,
    pub readiness: Readiness,
    pub state: ClaimerState,
}

/// What the loop remembers from one claim to the next.
#[derive(Debug, Default)]
pub struct ClaimerState {
    backoff: Backoff,
    last_success: Option<Instant>,
    /// A commit whose outcome is unknown. Its claims must be released before the next claim.
    interrupted_commit: Option<InterruptedCommit>,
    isolation: Isolation,
}

impl Claimer {
    /// Runs until shutdown.
    pub async fn run(mut self, shutdown: CancellationToken) {
        while !shutdown.is_cancelled() {
            match self.round().await {
                Ok(true) => {}
                Ok(false) => tokio::select! {
                    () = self.work.wait(self.limits.slots.has_capacity()) => {}
                    () = self.state.isolation.batch_due(), if self.limits.slots.has_capacity() => {}
                    () = shutdown.cancelled() => {}
                },
                Err(error) => {
                    self.note_failure(&error);
                    tokio::select! {
                        () = self.state.backoff.wait() => {}
                        () = shutdown.cancelled() => {}
                    }
                }
            }
        }

        // If this fails, other workers take over the claims when their leases end.
        let _ = tokio::time::timeout(LAST_RELEASE_TIMEOUT, self.release_interrupted()).await;
    }

    /// Makes a regular claim, and then a claim for an isolated batch if one is due
    /// (`isolation.rs`). Returns false if the regular claim had nothing to do.
    async fn round(&mut self) -> Result<bool, StoreError> {
        let has_claimed = self.try_claim(None).await?;

        if self.limits.slots.has_capacity()
            && let Some(isolated) = self.state.isolation.take_batch()
        {
            self.try_claim(Some(isolated)).await?;
            self.release_interrupted().await?;
        }
        Ok(has_claimed)
    }

    /// Claims once and starts the deliveries. Returns false if there is nothing to look at or no
    /// capacity.
    async fn try_claim(&mut self, isolated: Option<IsolatedBatch>) -> Result<bool, StoreError> {
        self.release_interrupted().await?;
        self.subscriptions.adopt_config();
        let Some(request) = self.next_request(isolated.as_ref()) else {
            return Ok(false);
        };

        let connection = self.database.connection().await?;
        let began = Instant::now();
        let is_cached = |locked: &LockedSubscription| self.subscriptions.is_current(locked);
        let batch = match claim(&connection, &request, is_cached).await {
            Ok(batch) => batch,
            Err(failure) => {
                self.isolate(failure, isolated.as_ref(), began.elapsed())?;
                return Ok(true);
            }
        };
        let claim_duration = began.elapsed();

        self.requeue_unfinished(&batch);
        let can_pause = batch.keeps_up_with_load() && !self.work.has_ready();
        let has_deliveries = !batch.claims.is_empty();
        self.start_attempts(&connection, batch).await?;

        if let Some(isolated) = isolated {
            self.state.isolation.readmit(isolated);
        }
        self.state.isolation.report(&connection).await;

        connection.replan_if_slow(claim_duration).await;
        self.state.backoff.reset();
        self.state.last_success = Some(began);

        // While subscriptions are isolated because of errors, an empty claim proves nothing: it may
        // have succeeded only because it left them out.
        if has_deliveries || !self.state.isolation.has_errors() {
            self.readiness.pass(CLAIMS);
        }

        if can_pause {
            tokio::time::sleep_until((began + LOAD_INTERVAL).into()).await;
        }
        Ok(true)
    }

    /// Leaves the subscriptions of a failed claim out of the next regular claims. Returns the error
    /// instead if no single subscription can have caused it, as in a database outage.
    fn isolate(
        &mut self,
        failure: ClaimError,
        isolated: Option<&IsolatedBatch>,
        duration: Duration,
    ) -> Result<(), StoreError> {
        let ClaimError {
            error,
            suspects,
            interrupted_commit,
        } = failure;
        self.state.interrupted_commit = interrupted_commit;
        if suspects.is_empty() || !can_isolate(&error) {
            return Err(error.into());
        }

        let kind = hooks_postgres::failure_kind(&error);
        if kind != FailureKind::Contended {
            // Reconnect, because the cause may be an outdated prepared statement, such as a
            // statement for a partition that was dropped.
            self.database.close();

            // If an isolated batch fails in the same way as before, leave readiness as it is,
            // because other claims may have succeeded in the meantime.
            if isolated.is_none_or(|isolated| isolated.last_failure != kind) {
                let reason = format!("claiming failed: {}", hooks_postgres::describe(&error));
                self.readiness.fail(CLAIMS, reason);
            }
        }
        self.state
            .isolation
            .note_failure(isolated, suspects, &error, duration);
        Ok(())
    }

    /// Puts the subscriptions that may have more to send back on the work list.
    fn requeue_unfinished(&self, batch: &ClaimedBatch) {
        for (subscription, revisit) in &batch.unfinished {
            match revisit {
                Revisit::After(delay) => self.work.add_at(subscription, Instant::now() + *delay),
                Revisit::AfterResult => self.work.add_after_result(subscription),
            }
        }
    }

    /// Prepares the subscriptions of a batch, and starts its attempts.
    async fn start_attempts(
        &mut self,
        connection: &Connection,
        mut batch: ClaimedBatch,
    ) -> Result<(), StoreError> {
        let cache = &mut self.subscriptions;

        // Even after an error, the batch must reach the starter, which then releases its claims.
        let reload_result = cache.reload_sources(connection, &mut batch).await;
        cache.update(connection, &mut batch, &self.limits).await;
        self.starter.start(batch, cache, &self.limits).await;

        reload_result
    }

    /// Builds the request for the next claim: for the isolated batch if there is one, and otherwise
    /// for the next part of the work list. Returns None if no claim is possible or needed now.
    fn next_request(&self, isolated: Option<&IsolatedBatch>) -> Option<ClaimRequest> {
        if !self.limits.slots.has_capacity() {
            return None;
        }

        let capacity = self.limits.slots.capacity();
        let work = match isolated {
            Some(isolated) => ReadyWork {
                sources: Vec::new(),
                subscriptions: isolated.subscriptions.clone(),
            },
            None => self.work.take(capacity.budget.min(MAX_SUBSCRIPTIONS)),
        };

        let is_idle = work.sources.is_empty() && work.subscriptions.is_empty();
        let has_claimed_recently = self
            .state
            .last_success
            .is_some_and(|at| at.elapsed() < IDLE_INTERVAL);
        if is_idle && has_claimed_recently {
            return None;
        }

        let config = self.subscriptions.config();
        Some(ClaimRequest {
            lease: LeaseTerms {
                protocol: self.identity.protocol,
                worker: self.identity.name.clone(),
                length: config.push.lease,
            },
            sources: work.sources,
            subscriptions: work.subscriptions,
            excluded: self.state.isolation.excluded().cloned().collect(),
            has_short_lock_timeout: self.state.isolation.needs_short_lock_timeout(),
            paused_sources: config.paused_sources.clone(),
            capacity,
            windows: self.limits.windows.clone(),
            script_queue: self.limits.script_queue.clone(),
            max_lost_claims: config.push.max_lost_claims,
            max_body_bytes: bodies::inline_limit(config.push.concurrency),
        })
    }

    /// If the outcome of the last commit is unknown, releases any claims that it has made.
    async fn release_interrupted(&mut self) -> Result<(), StoreError> {
        let Some(commit) = self.state.interrupted_commit.clone() else {
            return Ok(());
        };

        let connection = self.database.connection().await?;
        let count =
            store::release_interrupted(&connection, &commit.subscriptions, &commit.tokens).await?;
        if count > 0 {
            log::info!(claims = count; "returned the claims of an interrupted commit");
        }
        self.starter.metrics.released.inc_by(count as u64);

        self.state.interrupted_commit = None;
        self.work.scan_now();
        Ok(())
    }

    fn note_failure(&mut self, error: &StoreError) {
        log::warn!("claiming failed, trying again: {error}");

        // The failed claim has removed entries from the work list. A scan finds that work again.
        self.work.scan_now();
        // After a failover, the new server may have other versions of the subscriptions.
        self.subscriptions.clear();
        self.state.last_success = None;
        self.state.isolation.readmit_all();

        if error.failure() != FailureKind::Contended {
            self.database.close();
            self.readiness
                .fail(CLAIMS, format!("claiming failed: {error}"));
        }
    }
}
