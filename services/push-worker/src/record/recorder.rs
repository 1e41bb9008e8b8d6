//! The recorder: a single task that stores the results of attempts. It writes all waiting results
//! in one transaction, and the results that arrive meanwhile form the next batch.
//!
//! # Invariant: prompt recording
//!
//! An attempt is recorded as soon as it ends, without waiting for the other attempts of its claim,
//! and with its own start time and duration. Only while no request waits for it, a result may wait
//! up to 100 ms for others (`batching.rs`).

use crate::attempt::job::{FinishedAttempt, JobReport, SkipReason};
use crate::limits::slots::Slot;
use crate::metrics::Metrics;
use crate::record::batching::ReportBatches;
use crate::record::health::{HealthUpdate, LastFailures};
use crate::record::totals::AttemptCounter;
use crate::store::{self, AttemptRecord, ClaimedDelivery, Receipt};
use crate::work::identity::WorkerIdentity;
use crate::work::list::WorkList;
use hooks_core::event::delivery::{FailureReason, SubscriptionId};
use hooks_net::backoff::Backoff;
use hooks_postgres::{Connection, FailureKind, ReconnectingConnection, StoreError, failure_kind};
use hooks_push_api::Outcome;
use hooks_telemetry::readiness::Readiness;
use std::collections::{HashMap, HashSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::mpsc;
use uuid::Uuid;

/// The name of the readiness condition that holds while results can be recorded. An unrecorded
/// result keeps its slot, so a worker that cannot record soon cannot claim either.
const RESULTS: &str = "results";

/// A batch of reports, grouped by the statement that stores them. Dropping it frees their slots.
#[derive(Default)]
struct GroupedReports {
    attempts: Vec<FinishedAttempt>,
    to_release: Vec<ClaimedDelivery>,
    expired: Vec<ClaimedDelivery>,
    cancelled: Vec<ClaimedDelivery>,
    erased: Vec<ClaimedDelivery>,
    /// The slots of the skipped jobs. Each of the `attempts` holds its own slot.
    slots: Vec<Slot>,
}

impl GroupedReports {
    fn add(&mut self, report: JobReport) {
        match report {
            JobReport::Finished(attempt) => self.attempts.push(*attempt),
            JobReport::Skipped(reason, claim, slot) => {
                match reason {
                    SkipReason::Release => self.to_release.push(claim),
                    SkipReason::Expired => self.expired.push(claim),
                    SkipReason::Cancelled => self.cancelled.push(claim),
                    SkipReason::Erased => self.erased.push(claim),
                }
                self.slots.push(slot);
            }
        }
    }
}

/// Stores the reports of attempts.
#[derive(Debug)]
pub struct Recorder {
    identity: WorkerIdentity,
    database: ReconnectingConnection,
    work: Arc<WorkList>,
    health: mpsc::Sender<HealthUpdate>,
    last_failures: LastFailures,
    metrics: Metrics,
    readiness: Readiness,
    backoff: Backoff,
    counter: AttemptCounter,
}

impl Recorder {
    pub fn new(
        identity: WorkerIdentity,
        database: ReconnectingConnection,
        work: Arc<WorkList>,
        health: mpsc::Sender<HealthUpdate>,
        metrics: Metrics,
        readiness: Readiness,
    ) -> Self {
        Self {
            identity,
            database,
            work,
            health,
            last_failures: LastFailures::default(),
            metrics,
            readiness,
            backoff: Backoff::default(),
            counter: AttemptCounter::default(),
        }
    }

    /// The counter of the attempts that this recorder stores.
    pub fn counter(&self) -> AttemptCounter {
        self.counter.clone()
    }

    /// Stores reports until all senders are dropped.
    pub async fn run(mut self, mut batches: ReportBatches) {
        // Connect before the first result. If the server has no connection left by then, the worker
        // would send events that it cannot record. `write` reports a failure, and tries again.
        let mut next = {
            let mut first = pin!(batches.next());
            tokio::select! {
                reports = &mut first => reports,
                _ = self.database.connection() => first.await,
            }
        };

        while let Some(reports) = next {
            self.write(reports).await;
            next = batches.next().await;
        }
    }

    /// Stores a batch of reports, frees their slots, and wakes the claiming loop.
    async fn write(&mut self, reports: Vec<JobReport>) {
        let early_claim = match reports.as_slice() {
            [report] if report.can_overlap_with_claim() => {
                self.work.add_before_result(report.subscription())
            }
            _ => None,
        };

        let subscriptions: HashSet<&SubscriptionId> =
            reports.iter().map(JobReport::subscription).collect();
        let subscriptions: Vec<SubscriptionId> = subscriptions.into_iter().cloned().collect();
        let with_work: HashSet<SubscriptionId> = reports
            .iter()
            .filter(|report| report.may_make_claimable() && early_claim.is_none())
            .map(JobReport::subscription)
            .cloned()
            .collect();

        let mut groups = GroupedReports::default();
        for report in reports {
            groups.add(report);
        }
        self.write_groups(&mut groups).await;

        // The slots must be free before the claiming loop wakes up.
        drop(groups);
        self.readiness.pass(RESULTS);
        self.work.add_all(&with_work);
        self.work.note_results(subscriptions);
        if let Some(recorded) = early_claim {
            recorded.cancel();
        }
    }

    async fn write_groups(&mut self, groups: &mut GroupedReports) {
        let mut health_updates = Vec::new();
        if !groups.attempts.is_empty() {
            health_updates = self.write_attempts(&mut groups.attempts).await;
        }

        if !groups.to_release.is_empty() {
            self.release(&groups.to_release).await;
        }
        if !groups.expired.is_empty() {
            self.fail_expired(&groups.expired).await;
        }
        if !groups.cancelled.is_empty() {
            self.cancel(&groups.cancelled).await;
        }
        if !groups.erased.is_empty() {
            self.cancel_erased(&groups.erased).await;
        }

        for update in health_updates {
            let _ = self.health.send(update).await;
        }
    }

    /// Records attempts, adapts the windows to them, and returns the updates for the health of
    /// receivers.
    async fn write_attempts(&mut self, attempts: &mut [FinishedAttempt]) -> Vec<HealthUpdate> {
        let began = Instant::now();
        let receipts = self.record(attempts).await;
        self.metrics
            .record_seconds
            .observe(began.elapsed().as_secs_f64());

        let mut receipts_by_token: HashMap<Uuid, Receipt> = receipts
            .into_iter()
            .map(|receipt| (receipt.token, receipt))
            .collect();

        let mut health_updates = Vec::new();
        for attempt in attempts {
            self.count_attempt(&attempt.record);
            let receipt = receipts_by_token.remove(&attempt.claim.token);
            if receipt.is_some() {
                self.counter.count(attempt);
            }

            match receipt {
                None => self.log_unrecorded(attempt),
                // Erasing the event has ended the claim, so the attempt changes nothing.
                Some(receipt) if receipt.is_erased => {}
                // A late attempt may be recorded long after its response, so it says nothing about
                // the receiver's current state.
                Some(receipt) if !receipt.owner => self.log_late(attempt, &receipt),
                Some(receipt) => {
                    self.log_owned(attempt, &receipt);
                    attempt.update_window();
                    health_updates.extend(self.last_failures.update_for(attempt, &receipt));
                }
            }
        }
        health_updates
    }

    /// Records a batch, and retries until that succeeds. If the database rejects a value, only the
    /// attempt with that value is affected: it is recorded without its error message, response and
    /// URL (invariant "failures are isolated").
    async fn record(&mut self, attempts: &[FinishedAttempt]) -> Vec<Receipt> {
        let mut records: Vec<_> = attempts
            .iter()
            .map(|attempt| attempt.record.clone())
            .collect();
        if let Some(receipts) = self.try_record(&mut records, attempts).await {
            return receipts;
        }

        if let [record] = records.as_mut_slice() {
            remove_texts(record);
            return self
                .try_record(&mut records, attempts)
                .await
                .unwrap_or_default();
        }

        // Record the attempts one by one, to find the attempt with the rejected value.
        let mut receipts = Vec::new();
        for single_attempt in attempts.chunks(1) {
            receipts.extend(Box::pin(self.record(single_attempt)).await);
        }
        receipts
    }

    /// Stores the `records` of `attempts`. Returns None if a value cannot be stored.
    ///
    /// Retries after all other errors. That is safe even if the failed commit took effect, because
    /// the SQL recognises results that it has already recorded.
    async fn try_record(
        &mut self,
        records: &mut [AttemptRecord],
        attempts: &[FinishedAttempt],
    ) -> Option<Vec<Receipt>> {
        let protocol = self.identity.protocol;
        let worker = self.identity.name.clone();
        let mut receipts = Vec::new();

        loop {
            let connection = self.connection().await;

            // Connecting can take as long as an outage lasts, so measure the ages only now.
            for (record, attempt) in records.iter_mut().zip(attempts) {
                record.age = attempt.ended_at.elapsed();
            }

            let began = Instant::now();
            match store::record(&connection, protocol, &worker, records, &mut receipts).await {
                Ok(()) => {
                    connection.replan_if_slow(began.elapsed()).await;
                    self.backoff.reset();
                    return Some(receipts);
                }
                Err(error) if failure_kind(&error) == FailureKind::BadValue => return None,
                Err(error) => self.back_off("cannot record results", error).await,
            }
        }
    }

    async fn release(&mut self, claims: &[ClaimedDelivery]) {
        let release = |db: Arc<Connection>| async move { store::release(&db, claims).await };
        let count = self.retry("cannot return unsent claims", release).await;
        self.metrics.released.inc_by(count as u64);
    }

    async fn cancel(&mut self, claims: &[ClaimedDelivery]) {
        let cancel = |db: Arc<Connection>| async move { store::cancel(&db, claims).await };
        let count = self
            .retry("cannot mark deliveries as cancelled", cancel)
            .await;
        self.metrics.script_cancellations.inc_by(count as u64);
    }

    async fn cancel_erased(&mut self, claims: &[ClaimedDelivery]) {
        let cancel = |db: Arc<Connection>| async move { store::cancel_erased(&db, claims).await };
        self.retry("cannot cancel the deliveries of erased events", cancel)
            .await;
    }

    async fn fail_expired(&mut self, claims: &[ClaimedDelivery]) {
        let fail = |db: Arc<Connection>| async move {
            store::fail_unsent(&db, claims, FailureReason::Expired).await
        };
        let failed_ids = self
            .retry("cannot mark expired deliveries as failed", fail)
            .await;

        for claim in claims.iter().filter(|claim| failed_ids.contains(&claim.id)) {
            let update = HealthUpdate::failed_without_request(claim, FailureReason::Expired);
            let _ = self.health.send(update).await;
        }
    }

    fn count_attempt(&self, record: &AttemptRecord) {
        let outcome = record.result.outcome;
        self.metrics.count_outcome(outcome);

        if !matches!(outcome, Outcome::NotAllowed | Outcome::Unsendable) {
            let seconds = record.duration.as_secs_f64();
            self.metrics.attempt_seconds.observe(seconds);
        }
    }

    /// Counts and logs a result that the database has not stored.
    fn log_unrecorded(&self, attempt: &FinishedAttempt) {
        self.metrics.dropped_results.inc();
        log::warn!(
            delivery = attempt.claim.id.as_str();
            "a result was not recorded, because its delivery no longer exists or this worker is \
             too old for the database"
        );
    }

    /// Counts and logs an attempt that ended after another worker had taken over.
    fn log_late(&self, attempt: &FinishedAttempt, receipt: &Receipt) {
        let was_sent = receipt.number != 0;
        if !was_sent {
            return;
        }

        self.metrics.superseded.inc();
        log::warn!(
            delivery = attempt.claim.id.as_str(),
            attempt = receipt.number,
            outcome = attempt.record.result.outcome.as_str();
            "late attempt: another worker had taken over; if this happens often, increase \
             push.lease"
        );
    }

    /// Logs a result that has changed its delivery, and measures the latency of a first attempt.
    fn log_owned(&self, attempt: &FinishedAttempt, receipt: &Receipt) {
        if receipt.number == 1 {
            let latency = time::OffsetDateTime::now_utc() - attempt.claim.received_at;
            let seconds = latency.as_seconds_f64().max(0.0);
            self.metrics.first_attempt_seconds.observe(seconds);
        }

        log::debug!(
            delivery = attempt.claim.id.as_str(),
            attempt = receipt.number,
            outcome = attempt.record.result.outcome.as_str(),
            failed = receipt.has_failed;
            "recorded"
        );
    }

    /// Runs `write` until it succeeds. `context` describes a failure in the log.
    async fn retry<T, F>(&mut self, context: &str, write: impl Fn(Arc<Connection>) -> F) -> T
    where
        F: Future<Output = Result<T, tokio_postgres::Error>>,
    {
        loop {
            let connection = self.connection().await;
            match write(connection).await {
                Ok(value) => return value,
                Err(error) => self.back_off(context, error).await,
            }
        }
    }

    /// Returns the recorder's connection. Waits for the database as long as necessary.
    async fn connection(&mut self) -> Arc<Connection> {
        loop {
            match self.database.connection().await {
                Ok(connection) => return connection,
                Err(error) => {
                    self.back_off("cannot connect to the database to record results", error)
                        .await
                }
            }
        }
    }

    /// Logs the error, closes the connection if it is unusable, and waits before the retry.
    async fn back_off(&mut self, context: &str, error: impl Into<StoreError>) {
        let error = error.into();
        log::warn!("{context}, trying again: {error}");
        if error.failure() != FailureKind::Contended {
            self.readiness.fail(RESULTS, format!("{context}: {error}"));
        }

        if matches!(
            error.failure(),
            FailureKind::Lost | FailureKind::ReadOnly | FailureKind::Cancelled | FailureKind::Other
        ) {
            self.database.close();
        }

        self.backoff.wait().await;
    }
}

/// Removes all free text from a record that the database has rejected.
fn remove_texts(record: &mut AttemptRecord) {
    log::error!(
        delivery = record.delivery.as_str();
        "the texts of a result cannot be stored, recording it without them"
    );

    record.result.error = Some("the error text could not be stored".to_owned());
    record.result.response.clear();
    record.result.error_key = None;
    record.url.clear();
}
