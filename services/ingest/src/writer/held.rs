//! The held webhooks of one source: their senders have got a 503, but ingest still tries to store
//! them.

use super::StoreJob;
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

    /// Adds a job. If a held job has the same merge key, the two are duplicates and are merged.
    pub fn insert(&mut self, mut job: StoreJob) {
        if let Some(&number) = self.numbers.get(&job.merge_key)
            && let Some(duplicate) = self.remove(number)
        {
            job = merge(job, duplicate);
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
/// because it can be held for longer.
fn merge(mut first: StoreJob, mut retry: StoreJob) -> StoreJob {
    if retry.number < first.number {
        std::mem::swap(&mut first, &mut retry);
    }

    if retry.event.provider_timestamp > first.event.provider_timestamp {
        retry.number = first.number;
        return retry;
    }
    first
}
