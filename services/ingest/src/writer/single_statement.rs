//! The fast way to store an ordinary batch: the single statement in `append_once.sql`
//! (docs/design/ingest.md#storing-a-batch). Other batches need the transaction in `pipelined.rs`,
//! which first locks the sources' heads.

use super::StoreJob;
use super::columns::BatchColumns;
use super::pipelined::{LogPosition, append_with_locks};
use crate::store;
use hooks_core::timing::day::Day;
use hooks_postgres::{BYTES_PER_SECOND, Connection, pipeline, query};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio_postgres::{Error, Row, Statement};

const DAY_SECONDS: i64 = 86_400;
/// If another process has moved a head while the statement ran, the writer locks the heads before
/// each statement for this long, because the conflict is likely to recur.
const LOCK_HEADS_AFTER_CONFLICT_FOR: Duration = Duration::from_secs(1);
/// How long a prepared statement is reused. It names the partitions of fixed days, so an old
/// statement would lock partitions that maintenance may be compacting.
const MAX_STATEMENT_AGE: Duration = Duration::from_secs(3600);

/// Stores batches with `append_once.sql`, and caches its prepared statements for one connection.
#[derive(Debug, Default)]
pub struct SingleStatementStore {
    connection: Weak<Connection>,
    /// The statements, by the number of days before today that they search for duplicates. This
    /// way, a long deduplication window slows down only the batches that need it.
    prepared: HashMap<i64, PreparedAppend>,
    /// When another process last moved a head while the statement ran.
    overtaken_at: Option<Instant>,
}

#[derive(Debug)]
struct PreparedAppend {
    statement: Statement,
    /// The days whose partitions the statement searches for duplicates.
    days: Vec<Day>,
    prepared_at: Instant,
}

impl SingleStatementStore {
    /// Stores a batch, and returns one position per job.
    ///
    /// Returns `None` if the batch needs a transaction. Some of its events may already be
    /// stored, but the transaction finds those instead of storing them again.
    ///
    /// If the batch is small and uncontended, calls `after_sending` as soon as the statement is
    /// queued, so that the caller can send another in the same round trip.
    pub async fn store(
        &mut self,
        connection: &Arc<Connection>,
        jobs: &[StoreJob],
        after_sending: impl FnOnce(),
    ) -> Result<Option<Vec<LogPosition>>, Error> {
        let is_same_connection = std::ptr::eq(self.connection.as_ptr(), Arc::as_ptr(connection));
        if !is_same_connection {
            *self = Self {
                connection: Arc::downgrade(connection),
                ..Self::default()
            };
        }

        let has_sample = jobs.iter().any(|job| job.event.is_sample);
        if has_sample || repeats_a_key(jobs) {
            return Ok(None);
        }

        // Take the statement out of the cache while it runs, so that it is prepared again after an
        // error, which can mean that one of its partitions is gone.
        let days_back = days_to_search(jobs);
        let prepared = match self.prepared.remove(&days_back) {
            Some(cached) if cached.prepared_at.elapsed() < MAX_STATEMENT_AGE => cached,
            _ => PreparedAppend::new(connection, days_back).await?,
        };

        let rows = self
            .append(connection, &prepared.statement, jobs, after_sending)
            .await?;
        if rows.iter().any(was_overtaken) {
            self.overtaken_at = Some(Instant::now());
        }

        // An empty result can mean that a new day has begun. Preparing is expensive, so keep the
        // statement unless the days to search have really changed.
        if !rows.is_empty() || prepared.days == partition_days(connection, days_back).await? {
            self.prepared.insert(days_back, prepared);
        }

        match_rows_to_jobs(&rows, jobs.len())
    }

    /// Runs the statement. An explicit transaction is needed only to lock contended heads first, or
    /// to give a large batch a longer time limit.
    async fn append(
        &self,
        connection: &Connection,
        statement: &Statement,
        jobs: &[StoreJob],
        after_sending: impl FnOnce(),
    ) -> Result<Vec<Row>, Error> {
        let columns = BatchColumns::new(jobs);
        let parameters = columns.append_once_parameters();

        let is_contended = self
            .overtaken_at
            .is_some_and(|at| at.elapsed() < LOCK_HEADS_AFTER_CONFLICT_FOR);
        if is_contended {
            return append_with_locks(connection, statement, &parameters, &columns).await;
        }

        let appending = connection.query(statement, &parameters);
        if columns.bytes < BYTES_PER_SECOND {
            let (rows, ()) = tokio::join!(biased; appending, async { after_sending() });
            rows
        } else {
            pipeline(connection, columns.bytes, appending).await
        }
    }
}

impl PreparedAppend {
    async fn new(connection: &Connection, days_back: i64) -> Result<Self, Error> {
        let days = partition_days(connection, days_back).await?;
        Ok(Self {
            statement: connection.prepare(&store::append_once(&days)).await?,
            days,
            prepared_at: Instant::now(),
        })
    }
}

/// How many days before today can contain a duplicate of one of the jobs. At least one.
fn days_to_search(jobs: &[StoreJob]) -> i64 {
    let windows = jobs.iter().map(StoreJob::window_seconds);
    let max_seconds = windows.max().unwrap_or_default();
    (max_seconds + DAY_SECONDS - 1)
        .div_euclid(DAY_SECONDS)
        .max(1)
}

/// Lists today and `days_back` earlier days, if they have a partition.
async fn partition_days(connection: &Connection, days_back: i64) -> Result<Vec<Day>, Error> {
    let rows = connection
        .rows(query!(store::LOG_DAYS { days_back }))
        .await?;
    Ok(rows.iter().map(|row| row.get("day")).collect())
}

/// Whether another process moved the head of this row's source while the statement ran.
fn was_overtaken(row: &Row) -> bool {
    row.get::<_, Option<i64>>("before").is_none()
}

fn repeats_a_key(jobs: &[StoreJob]) -> bool {
    let mut keys = HashSet::with_capacity(jobs.len());
    for StoreJob { event, .. } in jobs {
        let is_new = keys.insert((&event.source, &event.dedupe_key));
        if !is_new {
            return true;
        }
    }
    false
}

/// Derives each job's position from the rows of `append_once.sql`. Returns `None` unless all
/// sources were stored.
fn match_rows_to_jobs(rows: &[Row], job_count: usize) -> Result<Option<Vec<LogPosition>>, Error> {
    let mut positions = vec![None; job_count];
    for row in rows {
        let Some(before) = row.try_get::<_, Option<i64>>("before")? else {
            continue;
        };

        let is_new = row.try_get("is_new")?;
        let ordinals: Vec<i32> = row.try_get("ordinals")?;
        for (sequence, ordinal) in (before + 1..).zip(ordinals) {
            positions[ordinal as usize - 1] = Some(LogPosition { sequence, is_new });
        }
    }
    Ok(positions.into_iter().collect())
}
