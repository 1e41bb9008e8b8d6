//! Creates and removes the partitions of `events`.
//!
//! To remove a partition, maintenance detaches it concurrently, locks it, and drops it. If a step
//! is interrupted, the next run finishes it. PostgreSQL detaches in two transactions; between them
//! the partition is *pending* and invisible to new statements. Other sessions never wait for us
//! longer than the lock timeout.

use super::error::Error;
use super::report::MaintenanceReport;
use super::statements;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::timing::day::Day;
use hooks_net::backoff::Backoff;
use hooks_postgres::{Connection, FailureKind, FromRow, failure_kind, query};
use std::time::Duration;
use time::{Date, OffsetDateTime};

/// How many times to try for a lock before leaving the work to the next run.
const MAX_TRIES: u32 = 5;
/// The pauses between these tries, each of a random length up to its bound.
const LOCK_RETRIES: Backoff =
    Backoff::new(Duration::from_millis(200), Duration::from_secs(1)).with_jitter(1.0);

/// The table with one day's events. Its name consists of a fixed prefix and a date, so it is safe
/// to insert into SQL text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, FromRow)]
pub struct Partition {
    pub day: Date,
    /// Whether the table is part of `events`.
    pub attached: bool,
    /// Whether a detach was begun, but not finished.
    pub pending: bool,
}

impl Partition {
    pub fn name(&self) -> String {
        Day(self.day).partition()
    }

    /// Returns the start of the day, inclusive.
    pub fn start(&self) -> OffsetDateTime {
        Day(self.day).start()
    }

    /// Returns the end of the day, exclusive.
    pub fn end(&self) -> OffsetDateTime {
        Day(self.day).end()
    }
}

/// The result of a step that needs a lock.
#[derive(Debug, PartialEq, Eq)]
pub enum StepOutcome<T = ()> {
    Done(T),
    /// Another session held the lock each time that maintenance tried.
    Locked,
}

/// Lists all partitions, oldest first.
pub async fn list(connection: &Connection) -> Result<Vec<Partition>, Error> {
    Ok(connection.list(query!(statements::PARTITIONS)).await?)
}

/// Creates the partitions of the coming days.
pub async fn create_ahead(
    connection: &Connection,
    report: &mut MaintenanceReport,
) -> Result<(), Error> {
    for row in connection.rows(query!(statements::DAYS_AHEAD)).await? {
        let day: Date = row.get("day");
        match with_lock_retries(|_| try_create(connection, day)).await? {
            StepOutcome::Done(is_new) => {
                if is_new {
                    report.partitions_created.push(day);
                }
            }
            StepOutcome::Locked => {
                report.blocked += 1;
                log::warn!(
                    day:%;
                    "could not create a partition because the event log is locked; the next run \
                     tries again"
                );
            }
        }
    }
    Ok(())
}

/// Creates the partition of a day. The result is false if it existed already.
async fn try_create(connection: &Connection, day: Date) -> Result<bool, tokio_postgres::Error> {
    let row = connection
        .row(query!(statements::CREATE_PARTITION { day }))
        .await?;
    Ok(row.is_some_and(|row| row.get("created")))
}

/// Detaches a partition from the log, or finishes a detach that an earlier run began.
pub async fn detach(connection: &Connection, partition: Partition) -> Result<StepOutcome, Error> {
    with_lock_retries(|is_retry| async move {
        // The first of the two transactions may have been committed before the failure.
        let pending = if is_retry {
            is_pending(connection, &partition).await?
        } else {
            partition.pending
        };

        let name = partition.name();
        let mode = if pending { "finalize" } else { "concurrently" };
        let statement =
            format!("alter table hooks_relay.events detach partition hooks_relay.{name} {mode}");
        connection.batch_execute(&statement).await
    })
    .await
}

async fn is_pending(
    connection: &Connection,
    partition: &Partition,
) -> Result<bool, tokio_postgres::Error> {
    let rows = connection.rows(query!(statements::PARTITIONS)).await?;
    Ok(rows
        .iter()
        .any(|row| row.get::<_, Date>("day") == partition.day && row.get("pending")))
}

/// The result of dropping a detached partition.
#[derive(Debug, PartialEq, Eq)]
pub enum DropOutcome {
    Dropped,
    /// A subscription needs one of its events, so the partition stays part of the event log.
    NeededAgain,
    /// Another session held the lock each time that maintenance tried.
    Locked,
}

/// Drops a detached partition. If an operator replayed one of its events before the detach,
/// attaches it again instead. The check runs under the partition's lock.
pub async fn drop_detached(
    connection: &Connection,
    partition: Partition,
    released: &[SubscriptionId],
) -> Result<DropOutcome, Error> {
    let step = with_lock_retries(|_| async move {
        let result = try_drop(connection, &partition, released).await;
        if result.is_err() {
            let _ = connection.batch_execute("rollback").await;
        }
        result
    });

    match step.await? {
        StepOutcome::Done(DropOutcome::NeededAgain) => reattach(connection, &partition).await,
        StepOutcome::Done(outcome) => Ok(outcome),
        StepOutcome::Locked => Ok(DropOutcome::Locked),
    }
}

/// Locks a detached partition, and drops it unless one of its events is needed by a subscription
/// that is not `released`.
async fn try_drop(
    connection: &Connection,
    partition: &Partition,
    released: &[SubscriptionId],
) -> Result<DropOutcome, tokio_postgres::Error> {
    let name = partition.name();
    let lock = format!("begin; lock table hooks_relay.{name} in access exclusive mode");
    connection.batch_execute(&lock).await?;

    let day_start = partition.start();
    let day_end = partition.end();
    let query = query!(statements::DAY_IS_NEEDED {
        day: partition.day,
        day_start,
        day_end,
        released
    });
    if connection.value(query).await? {
        connection.batch_execute("commit").await?;
        return Ok(DropOutcome::NeededAgain);
    }

    let drop_table = format!("drop table hooks_relay.{name}; commit");
    connection.batch_execute(&drop_table).await?;
    Ok(DropOutcome::Dropped)
}

async fn reattach(connection: &Connection, partition: &Partition) -> Result<DropOutcome, Error> {
    let statement = format!(
        "alter table hooks_relay.events attach partition hooks_relay.{}
         for values from ('{} 00:00+00') to ('{} 00:00+00')",
        partition.name(),
        partition.day,
        partition.day.next_day().unwrap_or(partition.day),
    );

    match with_lock_retries(|_| connection.batch_execute(&statement)).await? {
        StepOutcome::Done(()) => Ok(DropOutcome::NeededAgain),
        StepOutcome::Locked => Ok(DropOutcome::Locked),
    }
}

/// Runs a step until it succeeds, or has failed to get its lock too often. The step's argument says
/// whether an earlier try has failed.
async fn with_lock_retries<T, F>(step: impl Fn(bool) -> F) -> Result<StepOutcome<T>, Error>
where
    F: Future<Output = Result<T, tokio_postgres::Error>>,
{
    let mut failures = 0;
    loop {
        match step(failures > 0).await {
            Ok(value) => return Ok(StepOutcome::Done(value)),
            Err(error) if failure_kind(&error) == FailureKind::Contended => failures += 1,
            Err(error) => return Err(error.into()),
        }
        if failures == MAX_TRIES {
            return Ok(StepOutcome::Locked);
        }

        tokio::time::sleep(LOCK_RETRIES.pause_after(failures - 1)).await;
    }
}
