//! Reclaims the disk space of a past day's partition, once most of its events are deleted
//! (docs/design/storage.md#retention).
//!
//! A single kept event, or a source with a long retention, keeps a whole partition from being
//! dropped, and new events never reuse the free space in it. `cluster` frees that space by copying
//! the remaining events. It blocks all queries on the partition, so it runs only on days that ingest
//! and push-workers are not reading, and with a short time limit.
//!
//! Unlike `vacuum full`, `cluster` can find the remaining events through the primary key. So its
//! time depends on how much remains, and not on how large the day was.

use super::error::Error;
use super::progress::MaintenanceRun;
use super::statements;
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, FailureKind, FromRow, failure_kind, query};
use std::time::{Duration, Instant};
use time::Date;
use tokio_postgres::error::SqlState;

const MIB: i64 = 1024 * 1024;
/// The minimum amount of unused space for which it is worth locking a partition.
const MIN_UNUSED_BYTES: i64 = MIB / 4;
/// The maximum size that compaction may copy, which is about what a slow disk manages within the
/// time limit. The copy also goes to the WAL, and so to every standby.
const MAX_COPY_BYTES: i64 = 64 * MIB;
/// How long to wait for an older transaction to end. The services' own transactions end within this
/// time.
const SHORT_TRANSACTION: Duration = Duration::from_millis(200);

/// A row of `past_partitions.sql`.
#[derive(Debug, FromRow)]
struct PastPartition {
    day: Date,
    total_bytes: i64,
    /// The space that the remaining events need. None if it has not been measured since events were
    /// last deleted.
    live_bytes: Option<i64>,
    timed_out_recently: bool,
}

/// What has happened to one partition.
#[derive(Debug, Default)]
enum CompactionOutcome {
    #[default]
    Unchanged,
    Compacted,
    /// The day is in use. A later run can succeed.
    Postponed,
    /// Compaction would block queries for too long, so an operator has to run it at a quiet time.
    TooLarge {
        unused_bytes: i64,
    },
}

/// Compacts every partition that needs it, oldest first. A failure on one partition does not stop
/// the others.
pub async fn compact(run: &mut MaintenanceRun<'_>) -> Result<(), Error> {
    let partitions: Vec<PastPartition> = run
        .connection
        .list(query!(statements::PAST_PARTITIONS))
        .await?;

    // The days whose compaction failed because the disk was full.
    let mut days_without_space = 0;
    let mut large_tables = Vec::new();
    let mut total_unused_bytes = 0;
    for partition in partitions {
        run.check_time()?;
        let day = Day(partition.day);
        let mut outcome = compact_partition(run, &partition).await;
        if is_disk_full(&outcome) {
            outcome = compact_with_spare_space(run, &partition).await;
        }
        if is_disk_full(&outcome) {
            days_without_space += 1;
            continue;
        }

        match run.tolerate(&day.partition(), outcome)? {
            CompactionOutcome::Unchanged => {}
            CompactionOutcome::Compacted => run.report.partitions_compacted.push(partition.day),
            CompactionOutcome::Postponed => run.report.compactions_postponed.push(partition.day),
            CompactionOutcome::TooLarge { unused_bytes } => {
                large_tables.push(format!("hooks_relay.{}", day.partition()));
                total_unused_bytes += unused_bytes;
            }
        }
    }

    if days_without_space > 0 {
        run.warn(format!(
            "the disk is too full to give back the space of deleted events (days: \
             {days_without_space}). Add {} MiB, or let whole days expire: shorten the retention of \
             all sources, and release the events that subscriptions keep",
            2 * MAX_COPY_BYTES / MIB
        ));
    }
    if !large_tables.is_empty() {
        run.warn(format!(
            "deleted events still take {} MiB, in days that are too large to compact \
             automatically. At a quiet time without a backup, run `vacuum full {}` as the owner \
             of the tables, after `set lock_timeout = '1s'`. It blocks the readers of each day \
             while it copies that day",
            total_unused_bytes / MIB,
            large_tables.join(", "),
        ));
    }
    Ok(())
}

/// Sets space aside while events are kept past their retention, because those may fill the disk and
/// leave no day that could be dropped whole.
pub async fn set_space_aside(run: &MaintenanceRun<'_>) -> Result<(), Error> {
    if run.report.kept.events == 0 {
        return Ok(());
    }

    let inserted = run.connection.run(query!(statements::SET_SPACE_ASIDE));
    let result = inserted.await.map(drop).map_err(Error::from);
    if is_disk_full(&result) {
        return Ok(());
    }
    result
}

fn is_disk_full<T>(outcome: &Result<T, Error>) -> bool {
    matches!(outcome, Err(Error::Database(error)) if error.code() == Some(&SqlState::DISK_FULL))
}

/// Makes room for the copy on a full disk, and tries again.
async fn compact_with_spare_space(
    run: &MaintenanceRun<'_>,
    partition: &PastPartition,
) -> Result<CompactionOutcome, Error> {
    let statement = "truncate hooks_relay.spare_space";
    run.connection.batch_execute(statement).await?;
    compact_partition(run, partition).await
}

/// Compacts a partition if at least half of it is unused, and if that disturbs nobody.
async fn compact_partition(
    run: &MaintenanceRun<'_>,
    partition: &PastPartition,
) -> Result<CompactionOutcome, Error> {
    if partition.total_bytes < MIN_UNUSED_BYTES {
        return Ok(CompactionOutcome::Unchanged);
    }

    let connection = run.connection;
    let day = Day(partition.day);
    let live_bytes = match partition.live_bytes {
        Some(bytes) => bytes,
        None => measure(connection, day).await?,
    };

    let unused_bytes = partition.total_bytes - live_bytes;
    if unused_bytes < live_bytes.max(MIN_UNUSED_BYTES) {
        return Ok(CompactionOutcome::Unchanged);
    }
    if are_deleted_events_visible(connection, day).await? {
        return Ok(CompactionOutcome::Postponed);
    }
    if live_bytes > MAX_COPY_BYTES || partition.timed_out_recently {
        return Ok(CompactionOutcome::TooLarge { unused_bytes });
    }
    if is_being_delivered(run, day).await? {
        return Ok(CompactionOutcome::Postponed);
    }

    match rewrite(run, day).await {
        Ok(()) => Ok(CompactionOutcome::Compacted),
        Err(Error::Database(error)) if failure_kind(&error) == FailureKind::Contended => {
            Ok(CompactionOutcome::Postponed)
        }
        Err(Error::Database(error)) if failure_kind(&error) == FailureKind::Cancelled => {
            connection
                .run(query!(statements::RECORD_VACUUM_TIMEOUT {
                    day: partition.day
                }))
                .await?;
            Ok(CompactionOutcome::TooLarge { unused_bytes })
        }
        Err(error) => Err(error),
    }
}

/// Records and returns how many bytes the day's events need.
async fn measure(connection: &Connection, day: Day) -> Result<i64, Error> {
    let row = connection
        .one_row(query!(statements::MEASURE_USAGE {
            day: day.0,
            partition_name: day.partition(),
            day_start: day.start(),
            day_end: day.end()
        }))
        .await?;
    Ok(row.get("live_bytes"))
}

/// Whether a long transaction still sees the deleted events. Compaction would copy them too, and
/// free nothing.
async fn are_deleted_events_visible(connection: &Connection, day: Day) -> Result<bool, Error> {
    if !has_older_snapshot(connection, day).await? {
        return Ok(false);
    }

    tokio::time::sleep(SHORT_TRANSACTION).await;
    has_older_snapshot(connection, day).await
}

async fn has_older_snapshot(connection: &Connection, day: Day) -> Result<bool, Error> {
    let query = query!(statements::HAS_OLDER_SNAPSHOT { day: day.0 });
    let row = connection.row(query).await?;
    Ok(row.is_some_and(|row| row.get("found")))
}

async fn is_being_delivered(run: &MaintenanceRun<'_>, day: Day) -> Result<bool, Error> {
    let row = run
        .connection
        .row(query!(statements::IS_BEING_DELIVERED {
            day: day.0,
            day_start: day.start(),
            day_end: day.end(),
            released: run.settings.released
        }))
        .await?;
    Ok(row.is_some_and(|row| row.get("found")))
}

/// Copies the remaining events of a day into new files.
async fn rewrite(run: &MaintenanceRun<'_>, day: Day) -> Result<(), Error> {
    let connection = run.connection;
    let table = format!("hooks_relay.{}", day.partition());

    // Remove the deleted events from the indexes first, which blocks nobody.
    let vacuum = format!("vacuum (index_cleanup on, process_toast off, truncate off) {table}");
    connection.batch_execute(&vacuum).await?;
    let primary_key: String = connection
        .value(query!(statements::PRIMARY_KEY { table }))
        .await?;

    // Don't wait for a synchronous standby at commit. The statement timeout doesn't cover that
    // wait, and the partition would stay locked during it.
    let row = connection.query_one("show synchronous_commit", &[]).await?;
    let commit_level: &str = row.get(0);
    set_commit_level(connection, "local").await?;
    run.limit_statements(run.settings.vacuum_limit).await?;

    let began = Instant::now();
    let statement = format!("cluster {table} using {primary_key}");
    let result = connection.batch_execute(&statement).await;

    run.limit_statements(run.settings.statement_limit()).await?;
    set_commit_level(connection, commit_level).await?;

    // Pause for as long as the copy took. That lets standbys catch up, and keeps a query that
    // spans many days from being blocked at one partition after another.
    tokio::time::sleep(began.elapsed()).await;
    Ok(result?)
}

async fn set_commit_level(connection: &Connection, level: &str) -> Result<(), Error> {
    let statement = "select set_config('synchronous_commit', $1, false)";
    connection.execute(statement, &[&level]).await?;
    Ok(())
}
