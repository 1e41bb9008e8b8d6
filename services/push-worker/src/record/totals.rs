//! Counts recorded attempts in memory, and every few seconds adds the counts to `attempt_totals`,
//! the table behind the console's plots (docs/design/search-and-reports.md#attempt-totals). The
//! recorder never waits for these writes.

use crate::attempt::job::FinishedAttempt;
use crate::store::{self, Tally, TallyKey};
use hooks_postgres::{Pool, StoreError};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;

/// How often counts are written. A killed worker loses the counts since its last write.
const WRITE_INTERVAL: Duration = Duration::from_secs(3);
/// How many times a stopping worker tries to write. Once is not enough, because a broken connection
/// is noticed only when it is used.
const MAX_FINAL_WRITES: usize = 3;
/// The maximum number of tallies in one statement, which keeps its locks short. A [`Tally`] counts
/// the attempts of one subscription and source in one minute.
const MAX_BATCH: usize = 1_000;
/// The maximum number of tallies to keep while the totals cannot be written, which is about 30 MB.
/// Beyond that, the oldest are discarded.
const MAX_TALLIES: usize = 100_000;

/// Counts the attempts that are not in the totals yet. Clones share the same counts.
#[derive(Debug, Clone, Default)]
pub struct AttemptCounter(Arc<Mutex<BTreeMap<TallyKey, Tally>>>);

impl AttemptCounter {
    /// Counts a result that the database has stored.
    pub fn count(&self, attempt: &FinishedAttempt) {
        let FinishedAttempt { claim, record, .. } = attempt;
        let ended_at = OffsetDateTime::now_utc() - attempt.ended_at.elapsed();
        let key = TallyKey {
            unix_minute: ended_at.unix_timestamp() / 60,
            source: claim.source.clone(),
            subscription: claim.subscription.clone(),
        };

        let mut tallies = self.0.lock();
        if tallies.len() > MAX_TALLIES {
            tallies.pop_first();
        }
        let tally = tallies.entry(key).or_insert_with(|| Tally {
            succeeded: 0,
            failed: 0,
            unsent: 0,
            seconds: 0.0,
            first_received_at: claim.received_at,
            last_received_at: claim.received_at,
        });

        tally.first_received_at = tally.first_received_at.min(claim.received_at);
        tally.last_received_at = tally.last_received_at.max(claim.received_at);

        if !record.result.sent {
            tally.unsent += 1;
            return;
        }

        tally.seconds += record.duration.as_secs_f64();
        if record.result.is_success() {
            tally.succeeded += 1;
        } else {
            tally.failed += 1;
        }
    }
}

/// Moves the counts of a worker into the database.
#[derive(Debug)]
pub struct TotalsWriter {
    counter: AttemptCounter,
    pool: Pool,
    worker: String,
    /// The tallies that were taken from the counter, and that the database has not confirmed.
    unconfirmed: Vec<(TallyKey, Tally)>,
    /// The number of the first batch in `unconfirmed`. The database uses it to recognise a batch
    /// that is sent twice.
    batch_number: i64,
}

impl TotalsWriter {
    pub fn new(counter: AttemptCounter, pool: Pool, worker: String) -> Self {
        Self {
            counter,
            pool,
            worker,
            unconfirmed: Vec::new(),
            batch_number: 1,
        }
    }

    /// Writes regularly, and once more when recording has ended.
    pub async fn run(mut self, recording_ended: CancellationToken) {
        loop {
            tokio::select! {
                () = tokio::time::sleep(WRITE_INTERVAL) => {}
                () = recording_ended.cancelled() => break,
            }
            if let Err(error) = self.write().await {
                log::warn!("cannot add attempts to the plots, trying again: {error}");
            }
        }

        for _ in 0..MAX_FINAL_WRITES {
            match self.write().await {
                Ok(()) => return,
                Err(error) => log::warn!("cannot add the last attempts to the plots: {error}"),
            }
        }
    }

    /// Writes everything that has been counted so far.
    async fn write(&mut self) -> Result<(), StoreError> {
        // A batch that failed may have been committed, so it must be repeated without new counts.
        self.write_unconfirmed().await?;

        let tallies = std::mem::take(&mut *self.counter.0.lock());
        self.unconfirmed = tallies.into_iter().collect();
        self.write_unconfirmed().await
    }

    async fn write_unconfirmed(&mut self) -> Result<(), StoreError> {
        while !self.unconfirmed.is_empty() {
            let size = self.unconfirmed.len().min(MAX_BATCH);
            let batch = &self.unconfirmed[..size];
            let connection = self.pool.get().await?;
            store::add_totals(&connection, &self.worker, self.batch_number, batch).await?;

            self.unconfirmed.drain(..size);
            self.batch_number += 1;
        }
        Ok(())
    }
}
