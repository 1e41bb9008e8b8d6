//! The queue of jobs, which are the events that wait for a writer. A job is *overdue* once its
//! sender has stopped waiting and got 503. It is then either dropped, or *held* in memory to be
//! stored later.
//!
//! Each source's events keep their order, because a source is in at most one batch at a time, and
//! its held jobs come first. Only a [quarantined](Quarantine) job can be overtaken.

use super::held::HeldJobs;
use super::quarantine::Quarantine;
use super::{HoldLimit, StoreJob, WriterSettings};
use crate::outage::{OutageOutcome, Outages};
use crate::sources::ProviderRetries;
use hooks_core::Clock;
use hooks_postgres::MAX_KEPT_BUFFER_BYTES;
use std::cmp::Reverse;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};
use time::OffsetDateTime;

/// The maximum number of events in a batch. Larger batches cost more per row, because PostgreSQL
/// scans an array for each subscript.
const MAX_ROWS: usize = 256;
/// The maximum size of a batch. A larger event gets a batch of its own. Only one such batch runs at
/// a time, because the database client copies the event up to three times, and `byte_budget`
/// doesn't count those copies.
const MAX_BYTES: usize = MAX_KEPT_BUFFER_BYTES;

/// The jobs of all sources, from which the writers take their batches.
#[derive(Debug)]
pub struct JobQueue {
    /// The queue of each source that is in `ready`, in `behind_large` or in a batch.
    by_source: HashMap<Arc<str>, SourceQueue>,
    /// Sources that have jobs and are in no batch. The first one has waited longest.
    ready: VecDeque<Arc<str>>,
    /// Whether a batch with an event above [`MAX_BYTES`] is running.
    is_storing_large: bool,
    /// Sources that wait for the large batch to end, because their next event is large too.
    behind_large: Vec<Arc<str>>,
    quarantine: Quarantine,
    is_stopping: bool,
    last_number: u64,
    holding: HoldTracker,
}

/// The jobs of one source.
#[derive(Debug, Default)]
struct SourceQueue {
    held: HeldJobs,
    /// The jobs whose senders are still waiting.
    waiting: VecDeque<StoreJob>,
    /// The fingerprint and the merge key of the job that arrived last.
    last_fingerprint: Option<[u8; 32]>,
    last_merge_key: [u8; 32],
}

/// Applies the limits on held jobs, and tracks how much is held now.
#[derive(Debug)]
struct HoldTracker {
    deadline: Duration,
    max_bytes: usize,
    /// All held jobs: those in source queues, in batches and quarantined.
    total: HeldAmount,
    clock: Clock,
    outages: Outages,
}

/// The order in which held jobs are dropped when memory runs out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum DropOrder {
    WillBeRetried,
    /// The database may never store it.
    Quarantined,
    MayBeRetried,
    WontBeRetried,
}

impl DropOrder {
    fn of(retries: ProviderRetries, is_quarantined: bool) -> Self {
        match retries {
            ProviderRetries::Reliably => Self::WillBeRetried,
            _ if is_quarantined => Self::Quarantined,
            ProviderRetries::Perhaps => Self::MayBeRetried,
            ProviderRetries::Never => Self::WontBeRetried,
        }
    }
}

/// A number of held events, and their total size.
#[derive(Debug, Default, Clone, Copy)]
pub struct HeldAmount {
    pub events: usize,
    pub bytes: usize,
}

/// The jobs for one transaction. Their sources can't join another batch until
/// [`JobQueue::release`].
#[derive(Debug, Default)]
pub struct JobBatch {
    sources: Vec<Arc<str>>,
    /// The amount of held jobs that the batch had when it was taken from the queue.
    held: HeldAmount,
    /// The size of the batch's events when it was taken from the queue.
    bytes: usize,
    pub jobs: Vec<StoreJob>,
}

impl JobQueue {
    pub fn new(settings: &WriterSettings) -> Self {
        let holding = HoldTracker {
            deadline: settings.deadline,
            max_bytes: settings.max_held_bytes,
            total: HeldAmount::default(),
            clock: settings.clock.clone(),
            outages: settings.outages.clone(),
        };
        Self {
            by_source: HashMap::new(),
            ready: VecDeque::new(),
            is_storing_large: false,
            behind_large: Vec::new(),
            quarantine: Quarantine::default(),
            is_stopping: false,
            last_number: 0,
            holding,
        }
    }

    pub fn push(&mut self, mut job: StoreJob) {
        self.last_number += 1;
        job.number = self.last_number;

        // Identical requests are merged only if they are consecutive, because a series such as
        // `open`, `closed`, `open` is three separate events.
        let queue = queue_for(&mut self.by_source, &mut self.ready, &job);
        if job.fingerprint.is_some() && job.fingerprint == queue.last_fingerprint {
            job.merge_key = queue.last_merge_key;
        }
        queue.last_fingerprint = job.fingerprint;
        queue.last_merge_key = job.merge_key;

        // A fresh retry replaces its held copy at once. If it waited behind the copy, the copy would
        // be stored with its stale signature, and the retry discarded as a duplicate.
        let copy = queue.held.find_copy(&job);
        if job.origin.may_be_held() && copy.is_some_and(|copy| job.is_fresher_than(copy)) {
            job.begin_holding();
            self.holding.insert(&mut queue.held, job);
        } else {
            queue.waiting.push_back(job);
        }
    }

    pub fn has_batch(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Whether there is no job, neither here nor in a batch.
    pub fn is_empty(&self) -> bool {
        self.is_idle() && self.quarantined_count() == 0
    }

    /// Whether there is no job, apart from those that are quarantined.
    pub fn is_idle(&self) -> bool {
        self.by_source.is_empty()
    }

    pub fn quarantined_count(&self) -> usize {
        self.quarantine.len()
    }

    /// Gives each quarantined job one last attempt, without its usual pause. The HTTP port is
    /// closed by now, so delaying the exit would lose new webhooks.
    pub fn prepare_to_stop(&mut self) {
        self.is_stopping = true;
        self.retry_quarantined();
    }

    /// Puts the quarantined jobs whose pause is over back into the queues of their sources.
    pub fn retry_quarantined(&mut self) {
        let now = Instant::now();
        let due_jobs = self
            .quarantine
            .remove_where(|job| self.is_stopping || job.quarantined_until <= Some(now));

        for mut job in due_jobs {
            job.quarantined_until = None;
            self.holding.total.subtract(HeldAmount::of(&job));

            let queue = queue_for(&mut self.by_source, &mut self.ready, &job);
            self.holding.insert(&mut queue.held, job);
        }
    }

    pub fn held(&self) -> HeldAmount {
        self.holding.total
    }

    /// Builds a batch from the jobs of one source after another, until it is full. The batch is
    /// empty if all jobs have expired, or must wait for a large batch to end.
    pub fn take_batch(&mut self) -> JobBatch {
        let mut batch = JobBatch::default();
        let now = Instant::now();

        while let Some(source) = self.ready.front()
            && let Some(queue) = self.by_source.get_mut(source)
        {
            // An overdue job that isn't held must not be stored, because the job before it may
            // already have been dropped, and the sender's retries would then be out of order.
            self.holding.hold_or_drop_overdue(queue, now);

            if self.is_storing_large && queue.next().is_some_and(is_large) {
                self.behind_large.extend(self.ready.pop_front());
                continue;
            }

            let earlier_job_count = batch.jobs.len();
            while let Some(next) = queue.next() {
                let must_wait = self.is_storing_large && is_large(next);
                if must_wait || !batch.accepts(next) {
                    break;
                }
                if let Some(job) = queue.pop() {
                    self.holding.add_unless_expired(&mut batch, job);
                }
            }

            let is_full = batch.jobs.len() == earlier_job_count && !queue.is_empty();
            if is_full {
                break;
            }
            batch.sources.extend(self.ready.pop_front());
        }

        self.is_storing_large |= batch.is_large();
        self.make_room();
        batch
    }

    /// Ends a batch. Any jobs that it failed to store return to the front of their sources' queues,
    /// and won't share a batch with other sources again.
    pub fn release(&mut self, batch: JobBatch) {
        if batch.is_large() {
            self.is_storing_large = false;
            self.ready.extend(self.behind_large.drain(..));
        }

        self.holding.total.subtract(batch.held);
        let now = Instant::now();
        for job in batch.jobs.into_iter().rev() {
            self.requeue(job, now);
        }

        for source in batch.sources {
            if self.by_source[&source].is_empty() {
                self.by_source.remove(&source);
            } else {
                self.ready.push_back(source);
            }
        }
        self.make_room();
    }

    /// Takes back a job whose batch has failed.
    fn requeue(&mut self, mut job: StoreJob, now: Instant) {
        job.has_failed = true;
        let queue = self.by_source.entry(job.event.source.clone()).or_default();
        let is_quarantined = job.quarantined_until.is_some();

        if is_quarantined && self.is_stopping {
            job.record_outcome(&self.holding.outages, OutageOutcome::Stopped);
        } else if is_quarantined {
            let quarantine = self.quarantine.of_source(&job.event.source);
            self.holding.hold_or_drop(quarantine, job);
        } else if job.is_held() || self.holding.is_overdue(&job, now) {
            self.holding.hold_or_drop(&mut queue.held, job);
        } else {
            queue.waiting.push_front(job);
        }
    }

    /// Holds or drops the jobs whose senders have stopped waiting, so that an outage does not fill
    /// the memory.
    pub fn hold_or_drop_overdue(&mut self) {
        let now = Instant::now();
        for queue in self.by_source.values_mut() {
            self.holding.hold_or_drop_overdue(queue, now);
        }

        self.make_room();
        self.forget_empty();
    }

    /// Drops the held jobs that are past their [`HoldLimit`]. This scans all held jobs.
    pub fn drop_expired(&mut self) {
        let now = self.holding.clock.now();
        for job in self.quarantine.remove_where(|job| has_expired(job, now)) {
            self.holding.drop_held(&job, OutageOutcome::Expired);
        }
        for queue in self.by_source.values_mut() {
            for job in queue.held.remove_where(|job| has_expired(job, now)) {
                self.holding.drop_held(&job, OutageOutcome::Expired);
            }
        }

        self.forget_empty();
    }

    /// Drops everything, because the process stops.
    pub fn abandon(mut self) {
        for job in self.quarantine.remove_where(|_| true) {
            job.record_outcome(&self.holding.outages, OutageOutcome::Stopped);
        }
        for queue in self.by_source.values_mut() {
            for job in queue
                .held
                .remove_where(|_| true)
                .iter()
                .chain(&queue.waiting)
            {
                job.record_outcome(&self.holding.outages, OutageOutcome::Stopped);
            }
        }
    }

    /// Drops held jobs until their total size is within the limit.
    fn make_room(&mut self) {
        while self.holding.total.bytes > self.holding.max_bytes
            && let Some(job) = self.pop_most_dispensable()
        {
            self.holding.drop_held(&job, OutageOutcome::NoCapacity);
        }
    }

    /// Removes the held job that comes first in [`DropOrder`]. Among equals, the source with the
    /// most bytes loses its newest job, so that one busy source cannot crowd out the others.
    fn pop_most_dispensable(&mut self) -> Option<StoreJob> {
        let quarantined = self.quarantine.sources().map(|held| (held, true));
        let queues = self.by_source.values_mut();
        let queued = queues.map(|queue| (&mut queue.held, false));

        let candidates = quarantined
            .chain(queued)
            .filter_map(|(held, is_quarantined)| {
                let order = DropOrder::of(held.retries()?, is_quarantined);
                Some((order, held))
            });
        let (_, held) = candidates.min_by_key(|(order, held)| (*order, Reverse(held.bytes())))?;
        held.pop_newest()
    }

    fn forget_empty(&mut self) {
        self.ready.retain(|source| {
            let is_empty = self.by_source[source].is_empty();
            if is_empty {
                self.by_source.remove(source);
            }
            !is_empty
        });
    }
}

impl SourceQueue {
    fn next(&self) -> Option<&StoreJob> {
        self.held.oldest().or(self.waiting.front())
    }

    fn pop(&mut self) -> Option<StoreJob> {
        self.held.pop_oldest().or_else(|| self.waiting.pop_front())
    }

    fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.held.len() == 0
    }
}

impl HoldTracker {
    /// Whether the job's sender has stopped waiting.
    fn is_overdue(&self, job: &StoreJob, now: Instant) -> bool {
        now >= job.waiting_since + self.deadline
    }

    /// Adds a job to a batch, or drops it if it was held for too long.
    fn add_unless_expired(&self, batch: &mut JobBatch, mut job: StoreJob) {
        if job.is_held() {
            // Expired jobs count too, because releasing the batch subtracts them from the total.
            batch.held.add(&job);

            let now = self.clock.now();
            if has_expired(&job, now) {
                job.record_outcome(&self.outages, OutageOutcome::Expired);
                return;
            }
            job.held_seconds = job
                .webhook()
                .map(|webhook| (now - webhook.verified_at).whole_seconds().max(0));
        }

        batch.bytes += job.event.size();
        batch.jobs.push(job);
    }

    fn hold_or_drop_overdue(&mut self, queue: &mut SourceQueue, now: Instant) {
        while let Some(oldest) = queue.waiting.front()
            && self.is_overdue(oldest, now)
            && let Some(job) = queue.waiting.pop_front()
        {
            self.hold_or_drop(&mut queue.held, job);
        }
    }

    /// Holds or drops a job whose sender has stopped waiting.
    fn hold_or_drop(&mut self, held: &mut HeldJobs, mut job: StoreJob) {
        if !job.origin.may_be_held() {
            job.record_outcome(&self.outages, OutageOutcome::NotHeld);
            return;
        }

        if !job.is_held() {
            self.outages.begin(job.waiting_since);
            job.reply = None;
            job.begin_holding();
        }

        // Making room for a job that can never fit would only drop the others too.
        if job.event.size() > self.max_bytes {
            job.record_outcome(&self.outages, OutageOutcome::NoCapacity);
            return;
        }
        self.insert(held, job);
    }

    /// Adds a job to `held` and to the total. It may be merged with another one.
    fn insert(&mut self, held: &mut HeldJobs, job: StoreJob) {
        self.total.subtract(HeldAmount {
            events: held.len(),
            bytes: held.bytes(),
        });
        held.insert(job);
        self.total.events += held.len();
        self.total.bytes += held.bytes();
    }

    fn drop_held(&mut self, job: &StoreJob, outage_outcome: OutageOutcome) {
        self.total.subtract(HeldAmount::of(job));
        job.record_outcome(&self.outages, outage_outcome);
    }
}

/// Returns the queue of the job's source. If there is none, creates it and adds the source to
/// `ready`.
fn queue_for<'a>(
    by_source: &'a mut HashMap<Arc<str>, SourceQueue>,
    ready: &mut VecDeque<Arc<str>>,
    job: &StoreJob,
) -> &'a mut SourceQueue {
    by_source
        .entry(job.event.source.clone())
        .or_insert_with_key(|source| {
            ready.push_back(source.clone());
            SourceQueue::default()
        })
}

fn is_large(job: &StoreJob) -> bool {
    job.event.size() > MAX_BYTES
}

fn has_expired(job: &StoreJob, now: OffsetDateTime) -> bool {
    match job.origin.hold_limit() {
        HoldLimit::NotHeld => true,
        HoldLimit::Until(end) => now >= end,
        HoldLimit::Unlimited => false,
    }
}

impl HeldAmount {
    fn of(job: &StoreJob) -> Self {
        Self {
            events: 1,
            bytes: job.event.size(),
        }
    }

    fn add(&mut self, job: &StoreJob) {
        self.events += 1;
        self.bytes += job.event.size();
    }

    fn subtract(&mut self, other: Self) {
        self.events -= other.events;
        self.bytes -= other.bytes;
    }
}

impl JobBatch {
    fn is_large(&self) -> bool {
        self.bytes > MAX_BYTES
    }

    /// Whether the job may join this batch. An empty batch accepts any job.
    fn accepts(&self, job: &StoreJob) -> bool {
        let Some(first) = self.jobs.first() else {
            return true;
        };

        // After a failure, sources no longer share a batch, so that one cannot block the others.
        let is_retry = first.has_failed || job.has_failed;
        if is_retry && first.event.source != job.event.source {
            return false;
        }

        self.jobs.len() < MAX_ROWS && self.bytes + job.event.size() <= MAX_BYTES
    }
}
