//! The held webhooks of one source: their senders have got a 503, but ingest still tries to store
//! them.

use super::StoreJob;
use crate::sources::ProviderRetries;
use std::collections::{BTreeMap, HashMap};

/// The held jobs of one source, in their order of arrival and without duplicates.
#[derive(Debug, Default)]
pub struct HeldJobs {
    /// The jobs by their number, which is their order of arrival.
    jobs: BTreeMap<u64, StoreJob>,
    /// The job number for each [`StoreJob::merge_key`].
    numbers: HashMap<[u8; 32], u64>,
    bytes: usize,
}

impl HeldJobs {
    pub fn len(&self) -> usize {
        self.jobs.len()
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether the provider of these jobs retries. None if there is no job.
    pub fn retries(&self) -> Option<ProviderRetries> {
        Some(self.jobs.values().next_back()?.origin.retries())
    }

    /// Finds the held job of which this one is a duplicate.
    ///
    /// A held job with the same key is another event if it has arrived outside the deduplication
    /// window. Both would be stored at about the same time and then look like duplicates, so the
    /// held one gives up the key.
    pub fn find_copy(&mut self, job: &StoreJob) -> Option<&StoreJob> {
        let number = *self.numbers.get(&job.merge_key)?;
        let held = self.jobs.get_mut(&number)?;
        if job.is_in_window_of(held) {
            return Some(held);
        }

        self.numbers.remove(&held.merge_key);
        held.forget_identity();
        self.numbers.insert(held.merge_key, number);
        None
    }

    /// Adds a job, or merges it with its held copy.
    pub fn insert(&mut self, mut job: StoreJob) {
        if let Some(number) = self.find_copy(&job).map(|copy| copy.number)
            && let Some(copy) = self.remove(number)
        {
            job = merge(job, copy);
        }

        self.bytes += job.event.size();
        self.numbers.insert(job.merge_key, job.number);
        self.jobs.insert(job.number, job);
    }

    pub fn oldest(&self) -> Option<&StoreJob> {
        self.jobs.values().next()
    }

    pub fn pop_oldest(&mut self) -> Option<StoreJob> {
        self.remove(*self.jobs.keys().next()?)
    }

    pub fn pop_newest(&mut self) -> Option<StoreJob> {
        self.remove(*self.jobs.keys().next_back()?)
    }

    pub fn remove_where(&mut self, select: impl Fn(&StoreJob) -> bool) -> Vec<StoreJob> {
        let numbers: Vec<u64> = self
            .jobs
            .values()
            .filter(|job| select(job))
            .map(|job| job.number)
            .collect();
        numbers
            .into_iter()
            .filter_map(|number| self.remove(number))
            .collect()
    }

    fn remove(&mut self, number: u64) -> Option<StoreJob> {
        let job = self.jobs.remove(&number)?;
        self.numbers.remove(&job.merge_key);
        self.bytes -= job.event.size();
        Some(job)
    }
}

/// Keeps the earlier of two duplicates, as the event log would.
///
/// If the retry has a newer signed timestamp, it replaces the earlier job at that job's position,
/// because receivers and listeners may reject the earlier signature as stale.
fn merge(mut first: StoreJob, mut retry: StoreJob) -> StoreJob {
    if retry.number < first.number {
        std::mem::swap(&mut first, &mut retry);
    }

    if retry.is_fresher_than(&first) {
        retry.number = first.number;
        return retry;
    }
    first
}
