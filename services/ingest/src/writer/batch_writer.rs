//! A single writer, which owns a database connection and commits batches on it. If a batch fails,
//! the queue gives its jobs to the next free writer.
//!
//! If the connection breaks during a commit, the batch may or may not have been stored, and it is
//! simply sent again. The second attempt waits for the first on the locks of the sources' heads,
//! and then finds the stored rows by their deduplication keys. Merely querying for the rows could
//! miss them while the first commit is still being flushed.

use super::pipelined::{self, LogPosition};
use super::single_statement::SingleStatementStore;
use super::{StoreJob, StoreOutcome, WriterSettings, quarantine};
use crate::outage::OutageOutcome;
use crate::sources::rows::record_credentials;
use crate::store::event::NewEvent;
use crate::store::notifier::NotifyTurn;
use crate::store::{self, append_failure, partitions};
use hooks_net::backoff::Backoff;
use hooks_postgres::{
    Connection, ConnectionOptions, FailureKind, IDLE_LIMIT, ReconnectingConnection, StoreError,
    describe, failure_kind, query,
};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;
use tokio_postgres::Error;

const CONNECTION_OPTIONS: ConnectionOptions = ConnectionOptions {
    generic_plans: true,
    ..ConnectionOptions::service("hooks-ingest writer")
};

/// After a promotion or a restore, the database stores nothing until the heads are raised. This is
/// the maximum number of times that a writer raises them and resends a batch before it returns the
/// batch to the queue.
const MAX_HEAD_RAISES: usize = 4;
/// The longest time from the start of one failed attempt to the next. Within this time, ingest
/// notices that the database is back.
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// The shortest time from the start of one failed test write to the next.
const MIN_TEST_WRITE_PAUSE: Duration = Duration::from_millis(250);
/// After this many failed commits, a webhook is sent in a batch of its own, and only after a test
/// write has shown that the database works.
const SUSPECT_AFTER: u32 = 2;
/// After this many failed commits, a webhook is quarantined. By then it has failed twice right
/// after a successful test write. One such failure is not enough, because another outage could have
/// caused it.
const QUARANTINE_AFTER: u32 = SUSPECT_AFTER + 2;

/// One writer: a connection, and the logic that commits batches on it.
pub struct BatchWriter {
    number: usize,
    settings: WriterSettings,
    database: ReconnectingConnection,
    single_statement: SingleStatementStore,
    /// The NOTIFY that this writer has sent behind a batch.
    notifying: Option<JoinHandle<()>>,
    /// Whether that NOTIFY follows the statement that has stored the latest batch.
    is_batch_notified: bool,
    pause: Backoff,
    last_used_at: Instant,
}

impl BatchWriter {
    pub fn new(number: usize, settings: WriterSettings) -> Self {
        Self {
            number,
            database: ReconnectingConnection::new(settings.target.clone(), CONNECTION_OPTIONS),
            settings,
            single_statement: SingleStatementStore::default(),
            notifying: None,
            is_batch_notified: false,
            pause: Backoff::default(),
            last_used_at: Instant::now(),
        }
    }

    pub fn number(&self) -> usize {
        self.number
    }

    pub fn is_connected(&self) -> bool {
        self.database.is_open()
    }

    /// Whether the connection is still busy with a NOTIFY, which may wait for another application.
    pub fn is_notifying(&self) -> bool {
        let task = self.notifying.as_ref();
        task.is_some_and(|task| !task.is_finished())
    }

    pub async fn finish_notifying(&mut self) {
        if let Some(task) = self.notifying.take() {
            let _ = task.await;
        }
    }

    /// Closes the connection if it has not been used for [`IDLE_LIMIT`].
    pub fn close_if_idle(&mut self) {
        if self.last_used_at.elapsed() >= IDLE_LIMIT {
            self.database.close();
        }
    }

    /// Connects, and prepares the statements of the pipelined transaction, so that it later
    /// needs only one round trip.
    pub async fn connect(&mut self) {
        self.last_used_at = Instant::now();
        if let Err(error) = self.prepare_statements().await {
            self.database.close();
            self.handle_failure(error).await;
        }
    }

    async fn prepare_statements(&mut self) -> Result<(), StoreError> {
        let connection = self.database.connection().await?;
        if connection.is_read_only() {
            return Err(StoreError::ReadOnly);
        }

        for statement in [store::LOCK_HEADS, store::APPEND] {
            connection.statement(statement).await?;
        }
        Ok(())
    }

    /// Stores a batch and finishes its jobs. The jobs that must be retried remain in `jobs`.
    pub async fn store(&mut self, jobs: &mut Vec<StoreJob>) {
        self.last_used_at = Instant::now();
        if let Err(error) = self.store_all(jobs).await {
            self.settings.metrics.batches_retried.inc();
            self.handle_failure(error).await;
        }

        // A broken connection may still own large buffers, so free them before the next batch.
        if !self.is_connected() {
            self.database.close();
        }
    }

    /// Runs a test write: checks that an event could be stored, without keeping one.
    pub async fn run_test_write(&mut self) {
        self.last_used_at = Instant::now();
        let event = NewEvent::for_test_write(self.settings.clock.now());
        let trying = async {
            let connection = self.database.connection().await?;
            self.raise_heads_if_needed(&connection).await?;
            Ok(pipelined::test_write(&connection, &event).await?)
        };

        match trying.await {
            Ok(()) => self.record_success(),
            Err(error) => {
                self.handle_failure(error).await;
                // `handle_failure` doesn't pause after every failure. Pausing here avoids a busy
                // loop, and no event is waiting for a test write.
                tokio::time::sleep_until((self.last_used_at + MIN_TEST_WRITE_PAUSE).into()).await;
            }
        }
    }

    async fn store_all(&mut self, jobs: &mut Vec<StoreJob>) -> Result<(), StoreError> {
        let connection = self.database.connection().await?;
        self.drop_withdrawn(&connection, jobs).await?;
        for webhook in jobs.iter().filter_map(StoreJob::webhook) {
            record_credentials(&connection, &webhook.source).await?;
        }

        // A webhook that keeps failing may itself be the cause, so it is sent alone.
        let mut batch_size = jobs.len();
        if let Some(first) = jobs.first_mut()
            && first.failed_commits >= SUSPECT_AFTER
        {
            // Check that the database would store another event of this source.
            let event = NewEvent {
                source: first.event.source.clone(),
                ..NewEvent::for_test_write(self.settings.clock.now())
            };
            pipelined::test_write(&connection, &event).await?;

            if first.failed_commits >= QUARANTINE_AFTER {
                self.quarantine(first);
                return Ok(());
            }
            batch_size = 1;
        }

        self.commit_all(&connection, jobs, batch_size).await
    }

    /// Drops the held webhooks whose source was deleted or no longer accepts their signature.
    ///
    /// This process may have missed such a change during the outage, so it reads the sources again.
    async fn drop_withdrawn(
        &self,
        connection: &Connection,
        jobs: &mut Vec<StoreJob>,
    ) -> Result<(), StoreError> {
        if !jobs.iter().any(StoreJob::is_held) {
            return Ok(());
        }

        let sources = &self.settings.sources;
        sources.refresh(connection).await?;
        for job in jobs.extract_if(.., |job| job.is_held() && !job.is_still_genuine(sources)) {
            job.record_outcome(&self.settings.outages, OutageOutcome::Withdrawn);
        }
        Ok(())
    }

    /// Commits the jobs in batches of `batch_size`, which is either all of them or one.
    async fn commit_all(
        &mut self,
        connection: &Arc<Connection>,
        jobs: &mut Vec<StoreJob>,
        mut batch_size: usize,
    ) -> Result<(), StoreError> {
        while !jobs.is_empty() {
            let error = match self.commit(connection, &jobs[..batch_size]).await {
                Ok(positions) => {
                    self.finish_stored(jobs.drain(..batch_size), &positions);
                    continue;
                }
                Err(error) => error,
            };

            // Return the jobs to the queue, which retries each source in a separate batch. Only a
            // bad value in a batch of a single source is handled here.
            if append_failure(&error) != FailureKind::BadValue
                || has_several_sources(&jobs[..batch_size])
            {
                count_failure(&mut jobs[..batch_size], &error);
                return Err(error);
            }

            if batch_size > 1 {
                log::warn!(writer = self.number, rows = batch_size;
                    "the database rejects a batch, storing it row by row: {error}");
                batch_size = 1;
            } else {
                self.reject(jobs.remove(0), &error);
            }
        }
        Ok(())
    }

    /// Finishes a job whose event the database will never accept.
    fn reject(&self, job: StoreJob, reason: &StoreError) {
        log::error!(source = job.event.source.as_ref(), event_id = job.event.event_id.as_str();
            "the database rejects an event: {reason}");
        self.finish(job, StoreOutcome::NotStorable, OutageOutcome::NotStorable);
    }

    /// Marks the job as quarantined, so that the queue lets newer events overtake it.
    fn quarantine(&mut self, job: &mut StoreJob) {
        log::error!(source = job.event.source.as_ref(), event_id = job.event.event_id.as_str(),
            bytes = job.event.body.len();
            "the database fails to store this webhook but stores others, so newer ones pass it; \
             check the database's log and memory");
        job.quarantined_until = Some(quarantine::next_attempt(job, self.settings.clock.now()));
        job.was_quarantined = true;

        // One more failure quarantines it again.
        job.failed_commits = QUARANTINE_AFTER - 1;
        self.record_success();
    }

    /// Commits one batch. If the database stores nothing, raises the heads and sends it again.
    async fn commit(
        &mut self,
        connection: &Arc<Connection>,
        jobs: &[StoreJob],
    ) -> Result<Vec<LogPosition>, StoreError> {
        for _ in 0..=MAX_HEAD_RAISES {
            let started = Instant::now();
            let positions = self.send(connection, jobs).await?;
            self.settings
                .metrics
                .commit_seconds
                .observe(started.elapsed().as_secs_f64());

            match positions {
                Some(positions) => return Ok(positions),
                None => self.raise_heads_if_needed(connection).await?,
            }
        }

        Err(StoreError::Unusable(
            "append did not store the batch".to_owned(),
        ))
    }

    /// Sends a batch as a single statement. If that can't store it, falls back to the
    /// transaction that first locks the sources' heads.
    async fn send(
        &mut self,
        connection: &Arc<Connection>,
        batch: &[StoreJob],
    ) -> Result<Option<Vec<LogPosition>>, Error> {
        let turn = self.take_notify_turn(connection, batch).await;
        let mut notifying = None;
        let notify = || notifying = turn.map(|turn| turn.send(connection.clone()));
        let stored = self.single_statement.store(connection, batch, notify).await;

        self.is_batch_notified = notifying.is_some() && matches!(stored, Ok(Some(_)));
        self.notifying = notifying.or(self.notifying.take());

        match stored {
            Ok(Some(positions)) => Ok(Some(positions)),
            Ok(None) => pipelined::store(connection, batch).await,
            // For example, a partition that the statement names was dropped, or may not be read.
            Err(error) if failure_kind(&error) == FailureKind::Other => {
                log::debug!(writer = self.number;
                    "storing a batch with a transaction: {}", describe(&error));
                pipelined::store(connection, batch).await
            }
            Err(error) => Err(error),
        }
    }

    /// An only writer never notifies, because no other could store events while its NOTIFY waits.
    async fn take_notify_turn(
        &self,
        connection: &Connection,
        batch: &[StoreJob],
    ) -> Option<NotifyTurn> {
        if self.settings.writers == 1 {
            return None;
        }

        let sources = batch.iter().map(|job| job.event.source.as_ref());
        self.settings.notifier.take_turn(connection, sources).await
    }

    /// After a promotion or a restore, makes every source's sequence numbers skip ahead, so that
    /// none is used twice. The append statements store nothing until this is done.
    async fn raise_heads_if_needed(&self, connection: &Connection) -> Result<(), StoreError> {
        let Some(state) = connection.row(query!(store::DIAGNOSE)).await? else {
            let message = "log_state is empty; run `hooksctl migrate`";
            return Err(StoreError::Unusable(message.to_owned()));
        };
        let must_raise: bool = state.get("must_raise");
        if !must_raise {
            return Ok(());
        }

        let result = connection.row(query!(store::RAISE_HEADS)).await?;
        if result.is_some_and(|row| row.get("raised")) {
            self.settings.metrics.heads_raised.inc();
            log::warn!(
                "the database was promoted or restored: raised every source's sequence numbers \
                 above all that were used; run `hooksctl doctor`"
            );
        }
        Ok(())
    }

    fn record_success(&mut self) {
        self.pause.reset();
        self.settings.outages.record_success();
    }

    /// Reports a failure, removes its cause if it can, and waits before the next attempt. The pause
    /// grows until a batch is committed.
    async fn handle_failure(&mut self, error: StoreError) {
        self.settings.outages.record_failure(&error);

        match append_failure(&error) {
            // Neither needs a pause: the writer has already waited for the lock, and the queue
            // splits a batch with a bad value by source.
            FailureKind::Contended | FailureKind::BadValue => return,
            // A demoted server accepts connections but rejects every write.
            FailureKind::Lost | FailureKind::ReadOnly => self.database.close(),
            FailureKind::Cancelled | FailureKind::Exhausted => {}
            // Often today's partition is missing: after a suspend, nothing may have created it yet.
            FailureKind::Other => {
                if self.is_connected()
                    && let Ok(connection) = self.database.connection().await
                    && let Ok(true) = partitions::create_missing(&connection).await
                {
                    return;
                }
            }
        }

        let pause = self.pause.next_pause().min(MAX_PAUSE);
        tokio::time::sleep_until((self.last_used_at + pause).into()).await;
    }

    /// Finishes the jobs of a committed batch, and notifies the readers of their sources.
    fn finish_stored(&mut self, jobs: impl Iterator<Item = StoreJob>, positions: &[LogPosition]) {
        let metrics = &self.settings.metrics;
        metrics.batches.inc();
        metrics.batch_rows.observe(positions.len() as f64);

        let mut changed_sources: BTreeSet<Arc<str>> = BTreeSet::new();
        for (job, &LogPosition { sequence, is_new }) in jobs.zip(positions) {
            if is_new {
                changed_sources.insert(job.event.source.clone());
                self.finish(
                    job,
                    StoreOutcome::Stored { sequence },
                    OutageOutcome::Stored,
                );
            } else {
                // Redelivery is up to the request's handler, so a held duplicate causes none.
                self.finish(
                    job,
                    StoreOutcome::Duplicate { sequence },
                    OutageOutcome::Duplicate,
                );
            }
        }

        self.record_success();
        if !changed_sources.is_empty() && !self.is_batch_notified {
            self.settings
                .notifier
                .notify(changed_sources.iter().map(AsRef::as_ref));
        }
    }

    /// Finishes a job. If its sender has already got 503, also records `outage_outcome`.
    fn finish(&self, job: StoreJob, outcome: StoreOutcome, outage_outcome: OutageOutcome) {
        if job.is_held() || job.waiting_since.elapsed() >= self.settings.deadline {
            job.record_outcome(&self.settings.outages, outage_outcome);
        }
        job.finish(outcome);
    }
}

/// Counts a failed commit against each webhook of the batch. Failures that no event can have
/// caused, such as a lock timeout or a read-only server, don't count.
fn count_failure(jobs: &mut [StoreJob], error: &StoreError) {
    let is_from_statement = matches!(error, StoreError::Query(_));
    if !is_from_statement
        || matches!(
            append_failure(error),
            FailureKind::Contended | FailureKind::ReadOnly
        )
    {
        return;
    }

    for job in jobs.iter_mut().filter(|job| job.webhook().is_some()) {
        job.failed_commits += 1;
    }
}

fn has_several_sources(batch: &[StoreJob]) -> bool {
    batch
        .iter()
        .any(|job| job.event.source != batch[0].event.source)
}
