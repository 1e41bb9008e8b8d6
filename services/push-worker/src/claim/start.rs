//! Turns each claimed delivery into a [`Job`], and runs its attempt in a task of its own.

use crate::attempt::deliver::{Deliverer, deliver};
use crate::attempt::job::{Job, JobReport, SkipReason};
use crate::attempt::recheck::Recheck;
use crate::claim::batch::ClaimedBatch;
use crate::claim::cache::SubscriptionCache;
use crate::limits::Limits;
use crate::limits::slots::SlotKind;
use crate::metrics::Metrics;
use crate::record::health::HealthUpdate;
use crate::store::ClaimedDelivery;
use hooks_core::event::delivery::FailureReason;
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio_util::task::TaskTracker;

/// Starts attempts, and sends their reports to the recorder.
#[derive(Debug)]
pub struct AttemptStarter {
    pub deliverer: Arc<Deliverer>,
    pub tasks: TaskTracker,
    /// The recorder stops when this sender and its clones in the attempts are dropped.
    pub reports: mpsc::Sender<JobReport>,
    pub health: mpsc::Sender<HealthUpdate>,
    pub metrics: Metrics,
}

impl AttemptStarter {
    /// Starts the attempts of a batch. If a delivery cannot be started, its report goes straight to
    /// the recorder.
    pub async fn start(
        &self,
        mut batch: ClaimedBatch,
        subscriptions: &SubscriptionCache,
        limits: &Limits,
    ) {
        let metrics = &self.metrics;
        if let Some(failed) = &batch.failed {
            metrics.lost_to_ceiling.inc();
            let update = HealthUpdate::failed_without_request(failed, FailureReason::LostClaims);
            let _ = self.health.send(update).await;
        }

        let reclaims = batch.claims.iter().filter(|claim| claim.lost_claims > 0);
        metrics.claims.inc_by(batch.claims.len() as u64);
        metrics.reclaims.inc_by(reclaims.count() as u64);

        for keys in batch.unsettled.iter().filter(|keys| keys.replaced > 0) {
            metrics.replaced.add(&keys.name, keys.replaced as u64);
        }

        let recheck = Arc::new(Recheck::new(
            self.deliverer.pool.clone(),
            batch.active.keys().cloned().collect(),
            batch.events.keys().cloned().collect(),
            batch.confirmed_at,
        ));

        for claim in std::mem::take(&mut batch.claims) {
            let deliverer = self.deliverer.clone();
            let reports = self.reports.clone();
            let job = build_job(claim, &batch, recheck.clone(), subscriptions, limits);

            self.tasks.spawn(async move {
                let report = match job {
                    Ok(job) => deliver(&deliverer, job).await,
                    Err(report) => *report,
                };
                let _ = reports.send(report).await;
            });
        }
    }
}

/// Collects what the attempt of a claimed delivery needs, and registers the delivery with the
/// worker's slots, the window and the script queue. If the delivery cannot be started, the error is
/// its report for the recorder.
fn build_job(
    claim: ClaimedDelivery,
    batch: &ClaimedBatch,
    recheck: Arc<Recheck>,
    subscriptions: &SubscriptionCache,
    limits: &Limits,
) -> Result<Job, Box<JobReport>> {
    let id = &claim.subscription;
    let measured = batch.subscriptions.get(id);

    // Even a delivery that is skipped holds a slot, until its report is recorded.
    let kind = SlotKind {
        is_proven: measured.is_some_and(|(locked, _)| locked.last_attempt_succeeded),
        is_alone: claim.is_alone(),
    };
    let slot = limits.slots.take(id, kind);
    let skip = |reason, claim, slot| Box::new(JobReport::Skipped(reason, claim, slot));

    let Some((locked, taken)) = measured else {
        return Err(skip(SkipReason::Release, claim, slot));
    };
    let subscription = match subscriptions.get(id) {
        Some(subscription) if batch.active.contains_key(id) => subscription,
        // The subscription's settings are unusable, or it is no longer active.
        _ => return Err(skip(SkipReason::Release, claim, slot)),
    };
    let Some(fetched) = batch.events.get(&claim.event_key()) else {
        return Err(skip(SkipReason::Expired, claim, slot));
    };

    let pending_sample = if locked.ordered {
        None
    } else {
        let in_flight = locked.in_flight as usize + taken.deliveries;
        limits.windows.start(id, in_flight, subscription.timeout)
    };
    let reservation = if locked.has_script {
        Some(limits.script_queue.enter(id))
    } else {
        None
    };

    Ok(Job {
        subscription: subscription.clone(),
        was_healthy: locked.is_healthy(),
        claim_began: batch.started_at,
        fetched: fetched.clone(),
        claimed_at: locked.read_at,
        lease_until: batch.started_at + subscriptions.config().push.lease,
        recheck,
        pending_sample,
        reservation,
        slot,
        claim,
    })
}
