//! The claiming loop. While the worker has free slots, the loop claims deliveries for the
//! subscriptions on the work list, and starts their attempts.

use crate::claim::batch::{
    ClaimError, ClaimRequest, ClaimedBatch, InterruptedCommit, MAX_SUBSCRIPTIONS, claim,
};
use crate::claim::cache::SubscriptionCache;
use crate::claim::isolation::{IsolatedBatch, Isolation, can_isolate};
use crate::claim::plan::Revisit;
use crate::claim::sessions::ClaimSessions;
use crate::claim::start::AttemptStarter;
use crate::limits::{Limits, bodies};
use crate::store::{self, LeaseTerms, LockedSubscription};
use crate::work::identity::WorkerIdentity;
use crate::work::list::{ExpectedResult, ReadyWork, WorkList};
use futures_util::future::join_all;
use hooks_core::event::delivery::SubscriptionId;
use hooks_net::backoff::Backoff;
use hooks_postgres::{Connection, FailureKind, StoreError};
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
    pub sessions: ClaimSessions,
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
    /// The commits whose outcome is unknown. Their claims must be released before the next claim.
    interrupted_commits: Vec<InterruptedCommit>,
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

    /// Makes one claim, or two side by side, and starts the deliveries. Returns false if there is
    /// nothing to look at or no capacity.
    async fn try_claim(&mut self, isolated: Option<IsolatedBatch>) -> Result<bool, StoreError> {
        self.release_interrupted().await?;
        self.subscriptions.adopt_config();
        let Some(request) = self.next_request(isolated.as_ref()) else {
            return Ok(false);
        };

        let parts = self.assign_sessions(request, isolated.is_some()).await?;
        let began = Instant::now();
        let is_cached = |locked: &LockedSubscription| self.subscriptions.is_current(locked);
        let claims = parts
            .iter()
            .map(|(connection, request)| claim(connection, request, is_cached));
        let results = join_all(claims).await;
        let claim_duration = began.elapsed();

        let has_failed = results.iter().any(Result::is_err);
        let mut batches = results.iter().flatten();
        let has_deliveries = batches.clone().any(|batch| !batch.claims.is_empty());
        let keeps_up = batches.all(ClaimedBatch::keeps_up_with_load);
        let can_pause = keeps_up && !self.work.has_ready();

        // One claim's error must not keep the other's deliveries from starting.
        let mut outcome = Ok(());
        for ((connection, request), result) in parts.iter().zip(results) {
            outcome = outcome.and(match result {
                Ok(batch) => self.finish_claim(connection, request, batch).await,
                Err(failure) => self.isolate(failure, isolated.as_ref(), claim_duration),
            });
        }
        outcome?;
        if has_failed {
            return Ok(true);
        }

        if let Some(isolated) = isolated {
            self.state.isolation.readmit(isolated);
        }
        let (first_connection, _) = &parts[0];
        self.state.isolation.report(first_connection).await;

        for (connection, _) in &parts {
            connection.replan_if_slow(claim_duration).await;
        }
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

    /// Gives the request a session, or divides it between two if it has too many subscriptions for
    /// one claim.
    async fn assign_sessions(
        &mut self,
        request: ClaimRequest,
        is_isolated: bool,
    ) -> Result<Vec<(Arc<Connection>, ClaimRequest)>, StoreError> {
        let first = self.sessions.first().await?;

        if request.subscriptions.len() > MAX_SUBSCRIPTIONS
            && !is_isolated
            && let Some(second) = self.sessions.second().await
        {
            return Ok([first, second].into_iter().zip(request.split()).collect());
        }
        Ok(vec![(first, request)])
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
        self.state.interrupted_commits.extend(interrupted_commit);
        if suspects.is_empty() || !can_isolate(&error) {
            return Err(error.into());
        }

        let kind = hooks_postgres::failure_kind(&error);
        if kind != FailureKind::Contended {
            // Reconnect, because the cause may be an outdated prepared statement, such as a
            // statement for a partition that was dropped.
            self.sessions.close();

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

    /// Puts the subscriptions that may have more to send back on the work list. Returns those
    /// that must wait for room in the script queue instead.
    fn requeue_unfinished(&self, batch: &ClaimedBatch) -> Vec<SubscriptionId> {
        let mut behind_scripts = Vec::new();
        for (subscription, revisit) in &batch.unfinished {
            match revisit {
                Revisit::After(delay) => self.work.add_at(subscription, Instant::now() + *delay),
                Revisit::AfterResult => self.work.add_after_result(subscription),
                Revisit::AfterScripts => behind_scripts.push(subscription.clone()),
            }
        }
        behind_scripts
    }

    /// Schedules the next claims for the subscriptions of a batch, and starts its attempts.
    async fn finish_claim(
        &mut self,
        connection: &Connection,
        request: &ClaimRequest,
        mut batch: ClaimedBatch,
    ) -> Result<(), StoreError> {
        if let Some(ExpectedResult { subscription, .. }) = &request.expected {
            if batch.has_taken_from(subscription) {
                self.work.forget_result(subscription);
            } else {
                // The claim may have come too early, or found the subscription locked.
                self.work.add_after_result(subscription);
            }
        }
        let behind_scripts = self.requeue_unfinished(&batch);

        // Even after an error, the batch must reach the starter, which then releases its claims.
        let cache = &mut self.subscriptions;
        let reload_result = cache.reload_sources(connection, &mut batch).await;
        cache.update(connection, &mut batch, &self.limits).await;
        self.starter.start(batch, cache, &self.limits).await;

        // Only now does the script queue count the new deliveries.
        self.limits.script_queue.defer(behind_scripts);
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
                subscriptions: isolated.subscriptions.clone(),
                ..ReadyWork::default()
            },
            None => {
                let limit = MAX_SUBSCRIPTIONS * self.sessions.count();
                self.work.take(capacity.budget.min(limit))
            }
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
            expected: work.expected,
            excluded: self.state.isolation.excluded().cloned().collect(),
            has_short_lock_timeout: self.state.isolation.needs_short_lock_timeout(),
            paused_sources: config.paused_sources.clone(),
            capacity,
            windows: self.limits.windows.clone(),
            script_queue: self.limits.script_queue.clone(),
            promised_to_scripts: Arc::default(),
            max_lost_claims: config.push.max_lost_claims,
            max_body_bytes: bodies::inline_limit(config.push.concurrency),
        })
    }

    /// Releases any claims of the commits whose outcome is unknown.
    async fn release_interrupted(&mut self) -> Result<(), StoreError> {
        while let Some(commit) = self.state.interrupted_commits.last() {
            let connection = self.sessions.first().await?;
            let count =
                store::release_interrupted(&connection, &commit.subscriptions, &commit.tokens)
                    .await?;
            if count > 0 {
                log::info!(claims = count; "returned the claims of an interrupted commit");
            }
            self.starter.metrics.released.inc_by(count as u64);

            self.state.interrupted_commits.pop();
            self.work.scan_now();
        }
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
            self.sessions.close();
            self.readiness
                .fail(CLAIMS, format!("claiming failed: {error}"));
        }
    }
}
