//! Applies retention to the event log. If everything in a partition has expired and nobody needs
//! it, the partition is dropped, which is cheap. Otherwise the events that can go are deleted in
//! small batches, and compaction gives their space back later.
//!
//! To *purge* a day is to delete its row in `event_days`, and everything else that refers to the
//! day's events.

use super::error::Error;
use super::expiry::{Expiry, Period, SourceDay};
use super::partition::{self, DropOutcome, Partition, StepOutcome};
use super::progress::MaintenanceRun;
use super::{backlog, history, kept, statements};
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, FromRow, query};
use std::collections::HashSet;
use std::time::Duration;
use time::OffsetDateTime;
use tokio_postgres::error::SqlState;

/// How long an empty partition is kept after its day has ended. If it were dropped sooner,
/// `days_ahead.sql` could have it created again.
const EMPTY_PARTITION_LIFETIME: Duration = Duration::from_secs(2 * 86_400);

/// Applies retention to every partition, oldest first. A day or a source that fails does not stop
/// the others.
pub async fn apply(run: &mut MaintenanceRun<'_>, expiry: Expiry<'_>) -> Result<(), Error> {
    let mut partitions = partition::list(run.connection).await?;
    let oldest = partitions.first().map(|partition| partition.day);
    let mut expired = expiry.days(run.connection, oldest).await?;

    // PostgreSQL allows only one pending detach at a time, so finish interrupted ones first.
    // Detached partitions follow, then attached ones: `false` sorts before `true`.
    partitions.sort_by_key(|partition| (!partition.pending, partition.attached, partition.day));
    for partition in partitions {
        run.check_time()?;
        let days = expired.remove(&partition.day).unwrap_or_default();
        let result = apply_to_partition(run, expiry, partition, days).await;
        run.tolerate(&partition.name(), result)?;
    }

    // The remaining days no longer have a partition, so purge them. Only the row of a source's
    // newest day stays, because appending events needs it.
    let closed_days = expired
        .values()
        .flatten()
        .filter(|day| day.is_closed())
        .collect();
    purge_days(run, closed_days).await?;

    for (source, received_before) in std::mem::take(&mut run.postponed_marks) {
        mark_deleted(run, &source, received_before).await?;
    }
    Ok(())
}

/// Drops a partition, or deletes the events of its `expired` sources.
async fn apply_to_partition(
    run: &mut MaintenanceRun<'_>,
    expiry: Expiry<'_>,
    partition: Partition,
    mut expired: Vec<SourceDay>,
) -> Result<(), Error> {
    if partition.pending || !partition.attached {
        // An earlier run was interrupted while it removed this partition: nothing else detaches
        // partitions, and maintenance detaches only expired ones.
        return remove_partition(run, partition, &expired).await;
    }

    let has_expired = !expired.is_empty();
    kept::count_unchanged(run, expiry, &partition, &mut expired).await?;
    if has_expired && expired.is_empty() {
        return Ok(());
    }

    let expired = expired.as_slice();
    let connection = run.connection;
    let stored = stored_sources(connection, &partition, expired).await?;

    let mut periods = Vec::new();
    for day in expired.iter().filter(|day| stored.contains(&day.source)) {
        let result = backlog::apply_limit(run, expiry, day).await;
        run.tolerate(&day.source, result)?;
        periods.extend(day.before(connection, expiry.cutoff(&day.source)).await?);
    }

    let is_droppable = if stored.is_empty() {
        partition.end() + EMPTY_PARTITION_LIFETIME <= expiry.now
    } else {
        periods.len() == stored.len()
            && periods.iter().all(Period::is_whole_day)
            && !kept::is_any_needed(run, &periods).await?
    };
    if is_droppable {
        return remove_partition(run, partition, expired).await;
    }

    for period in &periods {
        run.check_time()?;
        let result = delete_unneeded(run, period).await;
        run.tolerate(&period.source, result)?;
    }

    let mut days: Vec<&SourceDay> = expired.iter().filter(|day| day.is_closed()).collect();
    if !days.is_empty() {
        let stored = stored_sources(connection, &partition, expired).await?;
        days.retain(|day| !stored.contains(&day.source));
    }
    purge_days(run, days).await
}

/// Returns the `expired` sources that have events in the partition. If other sources have events
/// there too, the result includes one of them, which is enough to show that the partition must stay.
async fn stored_sources(
    connection: &Connection,
    partition: &Partition,
    expired: &[SourceDay],
) -> Result<HashSet<String>, Error> {
    let sources: Vec<&str> = expired.iter().map(|day| day.source.as_str()).collect();
    let day_start = partition.start();
    let day_end = partition.end();
    let query = query!(statements::SOURCES_OF_DAY {
        sources,
        day_start,
        day_end
    });
    let stored: Vec<String> = connection.column(query).await?;
    Ok(stored.into_iter().collect())
}

/// Detaches and drops a partition, or leaves it for the next run if it is in use.
async fn remove_partition(
    run: &mut MaintenanceRun<'_>,
    partition: Partition,
    days: &[SourceDay],
) -> Result<(), Error> {
    let is_locked = partition.attached
        && partition::detach(run.connection, partition).await? == StepOutcome::Locked;
    let outcome = if is_locked {
        DropOutcome::Locked
    } else {
        partition::drop_detached(run.connection, partition, &run.settings.released).await?
    };

    match outcome {
        DropOutcome::Dropped => {
            log::info!(day:% = partition.day; "dropped an expired partition of the event log");
            run.report.partitions_dropped.push(partition.day);
            run.connection
                .run(query!(statements::FORGET_USAGE { day: partition.day }))
                .await?;
            return purge_days(run, days.iter().collect()).await;
        }
        DropOutcome::NeededAgain => {
            log::info!(
                day:% = partition.day;
                "kept an expired partition of the event log because a subscription needs it"
            );
        }
        DropOutcome::Locked => run.report.blocked += 1,
    }

    run.report.partitions_postponed.push(partition.day);
    Ok(())
}

/// Deletes everything that refers to the events of these days. A failure on one day does not stop
/// the others.
async fn purge_days(run: &mut MaintenanceRun<'_>, days: Vec<&SourceDay>) -> Result<(), Error> {
    for day in days {
        mark_deleted(run, &day.source, Day(day.day).end()).await?;
        let result = history::purge_day(run, day).await;
        run.tolerate(&day.source, result)?;
    }
    Ok(())
}

/// Records how far a source's events are deleted, so that a report can say that its period is
/// incomplete. On a full disk, that has to wait until the deletion has made room.
async fn mark_deleted(
    run: &mut MaintenanceRun<'_>,
    source: &str,
    received_before: OffsetDateTime,
) -> Result<(), Error> {
    let query = query!(statements::MARK_DELETED {
        source,
        received_before
    });
    match run.connection.run(query).await {
        Err(error) if error.code() == Some(&SqlState::DISK_FULL) => {
            run.postponed_marks
                .push((source.to_owned(), received_before));
        }
        result => _ = run.tolerate(source, result)?,
    }
    Ok(())
}

/// A row of `find_expired.sql`.
#[derive(FromRow)]
struct ExpiredBatch {
    #[from_row(rename = "first")]
    first_sequence: i64,
    #[from_row(rename = "last")]
    last_sequence: i64,
    #[from_row(rename = "low")]
    received_from: OffsetDateTime,
    #[from_row(rename = "high")]
    received_before: OffsetDateTime,
    /// The sequences of the events that no subscription needs.
    #[from_row(rename = "unneeded")]
    deletable_sequences: Vec<i64>,
}

/// Deletes the events of an expired period that no subscription needs, and counts the others.
async fn delete_unneeded(run: &mut MaintenanceRun<'_>, period: &Period) -> Result<(), Error> {
    let connection = run.connection;

    let deleted_count_at_start = run.report.events;
    let mut after_sequence = period.first_sequence - 1;
    while after_sequence < period.last_sequence {
        run.check_time()?;
        let query = query!(statements::FIND_EXPIRED {
            source: period.source,
            received_from: period.from,
            received_before: period.before,
            after_sequence,
            last_sequence: period.last_sequence,
            released: run.settings.released
        });
        let Some(batch) = connection.find::<ExpiredBatch>(query).await? else {
            break;
        };

        if !batch.deletable_sequences.is_empty() {
            mark_deleted(run, &period.source, batch.received_before).await?;
            run.report.events += delete_batch(run, period, &batch).await?;
            history::purge_rows_of_deleted_events(
                run,
                &period.day,
                after_sequence + 1,
                batch.last_sequence,
            )
            .await?;
        }
        after_sequence = batch.last_sequence;
    }

    if run.report.events > deleted_count_at_start {
        history::purge_search_of_deleted_events(run, period).await?;
    }
    kept::count(run, period).await
}

/// Deletes the events of a batch, and returns how many there were.
async fn delete_batch(
    run: &MaintenanceRun<'_>,
    period: &Period,
    batch: &ExpiredBatch,
) -> Result<u64, Error> {
    let connection = run.connection;
    let source = &period.source;
    let day = period.day.day;

    // Discard the measured sizes, so that they are measured again.
    connection
        .run(query!(statements::FORGET_USAGE { day }))
        .await?;
    connection
        .run(query!(statements::FORGET_KEPT { source, day }))
        .await?;

    let query = query!(statements::DELETE_EXPIRED {
        source,
        received_from: batch.received_from,
        received_before: batch.received_before,
        first_sequence: batch.first_sequence,
        last_sequence: batch.last_sequence,
        sequences: batch.deletable_sequences,
        released: run.settings.released
    });
    let delete = connection.run(query);
    backlog::under_cursor_locks(connection, source, delete).await
}
