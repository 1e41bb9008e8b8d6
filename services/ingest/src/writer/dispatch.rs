//! Assigns work to the writers. One transaction for all sources costs less than one per source, so
//! a second writer starts only if the first is slow or its batch is full. Only a connected writer
//! gets a batch, so no event waits for one particular writer to connect.

use super::batch_writer::BatchWriter;
use super::queue::{JobBatch, JobQueue};
use super::{StoreJob, WriterSettings};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hooks_postgres::IDLE_LIMIT;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

/// Once a batch has run this long, another writer may start on the events of other sources.
const SLOW_AFTER: Duration = Duration::from_millis(10);
/// A transaction that has run this long counts as failing, until it ends.
const STUCK_AFTER: Duration = Duration::from_secs(3);
/// How often to check whether held webhooks have expired, and whether an outage has ended.
const REVIEW_EVERY: Duration = Duration::from_millis(250);

/// What a writer does next.
enum Work {
    Connect,
    Store(JobBatch),
    /// Waits for the NOTIFY that the writer has sent behind its batch.
    Notify,
    /// Finds out whether events can be stored, when no real event is waiting that would show it.
    TestWrite,
}

/// Decides which writer does what, and when.
struct Dispatcher {
    settings: WriterSettings,
    queue: JobQueue,
    idle_writers: Vec<BatchWriter>,
    /// When each busy writer began its transaction, by the writer's number.
    writing_since: BTreeMap<usize, Instant>,
    /// The number of writers that are connecting.
    connecting: usize,
    /// The number of the writer that is committing while new events collect into the next batch.
    awaited_writer: Option<usize>,
    reviewed_at: Instant,
    /// Whether all clones of the `WriterPool` are dropped, so that no more jobs can arrive.
    is_closed: bool,
}

/// Runs until all clones of the `WriterPool` are dropped and all jobs are finished, or until
/// `settings.abandon` is cancelled.
pub async fn run(settings: WriterSettings, mut new_jobs: UnboundedReceiver<StoreJob>) {
    let abandon = settings.abandon.clone();
    let outages = settings.outages.clone();

    // One writer connects early, so that the first event does not wait. The others connect when
    // needed.
    let mut dispatcher = Dispatcher::new(settings);
    let mut running = FuturesUnordered::new();
    if let Some((writer, work)) = dispatcher.connect_next() {
        running.push(perform(writer, work, &abandon));
    }

    let mut ticks = interval(SLOW_AFTER);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut idle_checks = interval(IDLE_LIMIT / 3);

    while !dispatcher.is_finished() {
        let is_busy = !running.is_empty();
        let needs_ticks = is_busy || outages.is_open() || !dispatcher.queue.is_empty();
        // New events wake this task only if they need not wait for a batch.
        let wakes_for_events = dispatcher.awaited_writer.is_none() && !dispatcher.is_closed;

        tokio::select! {
            biased;
            Some((writer, work)) = running.next() => {
                if let Some((writer, work)) = dispatcher.finish_work(writer, work) {
                    running.push(perform(writer, work, &abandon));
                }
            }
            _ = ticks.tick(), if needs_ticks => dispatcher.tick(),
            job = new_jobs.recv(), if wakes_for_events => match job {
                Some(job) => dispatcher.queue.push(job),
                None => dispatcher.close(),
            },
            () = outages.test_write_requested(), if !is_busy => {}
            _ = idle_checks.tick() => dispatcher.close_idle_connections(),
        }

        while let Ok(job) = new_jobs.try_recv() {
            dispatcher.queue.push(job);
        }
        while let Some((writer, work)) = dispatcher.next_work() {
            running.push(perform(writer, work, &abandon));
        }
    }

    // Jobs remain only if `abandon` was cancelled. That interrupts all work, so this doesn't wait.
    while !dispatcher.queue.is_empty()
        && let Some((writer, work)) = running.next().await
    {
        dispatcher.finish_work(writer, work);
    }
    dispatcher.queue.abandon();
    outages.end();
}

/// Runs a writer's work until it is done or abandoned, and returns both the writer and the work.
async fn perform(
    mut writer: BatchWriter,
    mut work: Work,
    abandon: &CancellationToken,
) -> (BatchWriter, Work) {
    let working = async {
        match &mut work {
            Work::Connect => writer.connect().await,
            Work::Store(batch) => writer.store(&mut batch.jobs).await,
            Work::Notify => writer.finish_notifying().await,
            Work::TestWrite => writer.run_test_write().await,
        }
    };

    abandon.run_until_cancelled(working).await;
    (writer, work)
}

impl Dispatcher {
    fn new(settings: WriterSettings) -> Self {
        Self {
            queue: JobQueue::new(&settings),
            idle_writers: (0..settings.writers)
                .map(|number| BatchWriter::new(number, settings.clone()))
                .collect(),
            writing_since: BTreeMap::new(),
            connecting: 0,
            awaited_writer: None,
            reviewed_at: Instant::now(),
            is_closed: false,
            settings,
        }
    }

    fn is_finished(&self) -> bool {
        let is_drained = self.is_closed && self.queue.is_empty();
        is_drained || self.settings.abandon.is_cancelled()
    }

    fn close(&mut self) {
        self.is_closed = true;
        self.queue.prepare_to_stop();
    }

    fn close_idle_connections(&mut self) {
        // The last writer is the next to be used, and stays connected.
        for writer in self.idle_writers.iter_mut().rev().skip(1) {
            writer.close_if_idle();
        }
    }

    /// Returns the next work that can begin now, with the writer for it.
    fn next_work(&mut self) -> Option<(BatchWriter, Work)> {
        let has_batch = self.awaited_writer.is_none() && self.queue.has_batch();
        let is_quiet = self.queue.is_idle() && self.writing_since.is_empty();
        let needs_test_write = is_quiet && self.settings.outages.needs_test_write();
        if !has_batch && !needs_test_write {
            return None;
        }

        // Prefer connected writers, because the server may reject new connections while it still
        // serves open ones. Sorting moves them to the end, from where the next writer is taken.
        self.idle_writers.sort_by_key(BatchWriter::is_connected);
        if !self.idle_writers.last()?.is_connected() {
            return self.connect_next();
        }

        let writer = self.idle_writers.pop()?;
        self.writing_since.insert(writer.number(), Instant::now());
        if !has_batch {
            return Some((writer, Work::TestWrite));
        }

        // If the batch could not take everything, the next writer starts without waiting for it.
        let batch = self.queue.take_batch();
        if !self.queue.has_batch() {
            self.awaited_writer = Some(writer.number());
        }
        Some((writer, Work::Store(batch)))
    }

    /// Picks a writer to connect. Writers connect one at a time, so that they don't flood a server
    /// that has just come back.
    fn connect_next(&mut self) -> Option<(BatchWriter, Work)> {
        if self.connecting > 0 {
            return None;
        }

        let writer = self.idle_writers.pop()?;
        self.connecting += 1;
        Some((writer, Work::Connect))
    }

    /// Returns the writer with further work if it isn't free yet.
    fn finish_work(&mut self, writer: BatchWriter, work: Work) -> Option<(BatchWriter, Work)> {
        match work {
            Work::Connect => self.connecting -= 1,
            Work::Store(batch) => self.queue.release(batch),
            Work::Notify | Work::TestWrite => {}
        }

        // The batch's sources are free now, so if the NOTIFY is slow, another writer takes over.
        if writer.is_notifying() {
            return Some((writer, Work::Notify));
        }

        self.writing_since.remove(&writer.number());
        self.awaited_writer
            .take_if(|number| *number == writer.number());
        self.idle_writers.push(writer);
        None
    }

    fn tick(&mut self) {
        self.queue.hold_or_drop_overdue();

        if let Some(writer) = self.awaited_writer
            && self.writing_since[&writer].elapsed() >= SLOW_AFTER
        {
            self.awaited_writer = None;
        }

        if self.reviewed_at.elapsed() >= REVIEW_EVERY {
            self.reviewed_at = Instant::now();
            self.review();
        }
    }

    /// Expires and retries held webhooks, and updates the state of the outage.
    fn review(&mut self) {
        let WriterSettings {
            outages, metrics, ..
        } = &self.settings;
        self.queue.drop_expired();
        self.queue.retry_quarantined();

        let held = self.queue.held();
        metrics.held_events.set(held.events as i64);
        metrics.held_bytes.set(held.bytes as i64);

        if self
            .writing_since
            .values()
            .any(|began| began.elapsed() >= STUCK_AFTER)
        {
            outages.record_stuck_commit();
        } else if held.events == self.queue.quarantined_count() {
            outages.end_if_over(held.events);
        }
    }
}
