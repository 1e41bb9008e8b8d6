//! Decides when the recorder writes the reports that have arrived. A report waits for others only
//! while no request waits for it (invariant "prompt recording").

use crate::attempt::job::JobReport;
use crate::limits::Limits;
use crate::work::list::WorkList;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// The maximum number of results in one transaction.
const MAX_BATCH: usize = 500;
/// How long a result may wait for more results, so that they share a commit.
const MAX_WAIT_FOR_RESULTS: Duration = Duration::from_millis(20);
/// How long a result may wait for the claims of other subscriptions. One event to 1,000
/// subscriptions takes about this long.
const MAX_WAIT_FOR_CLAIMS: Duration = Duration::from_millis(100);
/// Results hold their slots, so they wait only while this many are free: enough for a whole claim.
const MIN_FREE_SLOTS: usize = 128;
/// How often to check whether the reports may still wait.
const REVIEW_INTERVAL: Duration = Duration::from_millis(1);

/// The reports of attempts, in batches.
#[derive(Debug)]
pub struct ReportBatches {
    pub reports: mpsc::Receiver<JobReport>,
    pub work: Arc<WorkList>,
    pub limits: Limits,
}

impl ReportBatches {
    /// Returns the next batch, or None once all senders are dropped.
    pub async fn next(&mut self) -> Option<Vec<JobReport>> {
        let mut batch = vec![self.reports.recv().await?];
        let began = Instant::now();
        let mut reviewed = 0;

        loop {
            while batch.len() < MAX_BATCH
                && let Ok(report) = self.reports.try_recv()
            {
                batch.push(report);
            }

            if !self.should_wait(&batch, batch.len() > reviewed, began.elapsed()) {
                return Some(batch);
            }
            reviewed = batch.len();
            tokio::time::sleep(REVIEW_INTERVAL).await;
        }
    }

    /// `has_grown` says whether reports have arrived since the last call for this batch.
    fn should_wait(&self, batch: &[JobReport], has_grown: bool, waited: Duration) -> bool {
        let may_collect = waited < MAX_WAIT_FOR_RESULTS;
        if may_collect && self.are_scripts_busy(batch) {
            return true;
        }
        if waited >= MAX_WAIT_FOR_CLAIMS || self.is_needed(batch) {
            return false;
        }

        // The requests of one claim tend to end close together.
        let expects_more = has_grown && self.limits.slots.used() > batch.len();
        // Recording would compete with the waiting claims for the database's processors.
        may_collect && expects_more || self.work.has_ready()
    }

    /// Whether more deliveries are queued for the scripts of these reports than the batch has
    /// results. A script finishes deliveries one at a time, so each result would otherwise get its
    /// own commit.
    fn are_scripts_busy(&self, batch: &[JobReport]) -> bool {
        let scripts = &self.limits.script_queue;
        batch
            .iter()
            .all(|report| scripts.waiting(report.subscription()) > batch.len())
    }

    /// Whether a request may depend on one of these reports. That is so for every failure, because
    /// it schedules a retry and can shrink the window.
    fn is_needed(&self, batch: &[JobReport]) -> bool {
        let has_effects = |report: &JobReport| !report.is_success() || report.may_make_claimable();

        self.limits.slots.free() < MIN_FREE_SLOTS
            || batch.iter().any(has_effects)
            || self.work.has_any(batch.iter().map(JobReport::subscription))
    }
}
