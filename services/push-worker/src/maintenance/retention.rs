//! Applies retention to the event log. If everything in a partition has expired, the partition is
//! dropped, which is cheap. If only some sources have expired, their events are deleted in small
//! batches.
//!
//! The table `event_days` has a row for each source and day, which shows where expired events are.
//! Sources without expired events therefore cause no work for a partition (ADR 32). To *purge* a
//! day is to delete that row, and everything else that refers to the day's events.

use super::error::Error;
use super::history::{self, SourceDay};
use super::partition::{self, DropOutcome, Partition, StepOutcome};
use super::progress::MaintenanceRun;
use super::{backlog, statements};
use hooks_core::config::Retention;
use hooks_core::db::{Connection, FromRow};
use hooks_core::query;
use hooks_push_api::retention::Retentions;
use std::collections::{BTreeMap, HashSet};
use std::time::Duration;
use time::{Date, OffsetDateTime, Time};

const DAY: Duration = Duration::from_secs(86_400);
/// How long an empty partition is kept after its day has ended. If it were dropped sooner,
/// `days_ahead.sql` could have it created again.
const EMPTY_PARTITION_LIFETIME: Duration = Duration::from_secs(2 * 86_400);

/// A source that has events in a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredSource {
    pub source: String,
    pub retention: Retention,
    /// Whether a subscription has yet to receive some of these events.
    pub needed: bool,
}

impl StoredSource {
    /// Whether all of the source's events on the day that ends at `day_end` may be deleted.
    fn has_expired(
        &self,
        day_end: OffsetDateTime,
        backlog_limit: Retention,
        now: OffsetDateTime,
    ) -> bool {
        let retention = if self.needed {
            self.retention.max(backlog_limit)
        } else {
            self.retention
        };
        match retention {
            Retention::Forever => false,
            Retention::For(period) => day_end + period <= now,
        }
    }
}

/// What to do with a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PartitionPlan {
    /// Drop the partition, because all its events have expired. Before that, expire the undelivered
    /// events of the sources in `expire_backlog`.
    Drop { expire_backlog: Vec<String> },
    /// Keep the partition, but delete the events of each listed source before the given time.
    Keep(Vec<(String, OffsetDateTime)>),
}

/// Decides what to do with the partition `[day_start, day_end)`.
///
/// With a retention of a day or longer, events are deleted in whole days, because the partition is
/// usually dropped soon anyway. Such events may outlive their retention by up to a day. With a
/// shorter retention, the cutoff is exact. Events that a subscription has yet to receive are kept
/// up to the backlog limit.
pub fn plan_for(
    day_start: OffsetDateTime,
    day_end: OffsetDateTime,
    sources: &[StoredSource],
    backlog_limit: Retention,
    now: OffsetDateTime,
) -> PartitionPlan {
    let is_droppable = if sources.is_empty() {
        day_end + EMPTY_PARTITION_LIFETIME <= now
    } else {
        sources
            .iter()
            .all(|stored| stored.has_expired(day_end, backlog_limit, now))
    };
    if is_droppable {
        let with_backlog = sources.iter().filter(|stored| stored.needed);
        return PartitionPlan::Drop {
            expire_backlog: with_backlog.map(|stored| stored.source.clone()).collect(),
        };
    }

    let mut cutoffs = Vec::new();
    for stored in sources {
        if let Some(cutoff) = cutoff(stored.retention, now)
            && cutoff > day_start
        {
            cutoffs.push((stored.source.clone(), cutoff.min(day_end)));
        }
    }
    PartitionPlan::Keep(cutoffs)
}

/// Returns the time before which events have expired, or None if they never do.
fn cutoff(retention: Retention, now: OffsetDateTime) -> Option<OffsetDateTime> {
    match retention {
        Retention::Forever => None,
        Retention::For(period) if period < DAY => Some(now - period),
        Retention::For(period) => Some((now - period).replace_time(Time::MIDNIGHT)),
    }
}

/// Applies retention to every partition, oldest first. A day or a source that fails does not stop
/// the others.
pub async fn apply(
    run: &mut MaintenanceRun<'_>,
    retentions: &Retentions,
    now: OffsetDateTime,
) -> Result<(), Error> {
    let mut partitions = partition::list(run.connection).await?;
    let oldest = partitions.first().map(|partition| partition.day);
    let mut expired = expired_days(run.connection, retentions, oldest, now).await?;

    // PostgreSQL allows only one pending detach at a time, so finish interrupted ones first.
    // Detached partitions follow, then attached ones: `false` sorts before `true`.
    partitions.sort_by_key(|partition| (!partition.pending, partition.attached, partition.day));
    for partition in partitions {
        run.check_time()?;
        let days = expired.remove(&partition.day).unwrap_or_default();
        let result = apply_to_partition(run, retentions, partition, &days, now).await;
        run.tolerate(&partition.name(), result)?;
    }

    // The remaining days no longer have a partition, so purge them. Only the row of a source's
    // newest day stays, because appending events needs it.
    let closed_days = expired
        .values()
        .flatten()
        .filter(|day| day.is_closed())
        .collect();
    purge_days(run, closed_days).await
}

/// Lists, for each day, the sources whose events of that day have expired at least in part.
async fn expired_days(
    connection: &Connection,
    retentions: &Retentions,
    oldest_partition: Option<Date>,
    now: OffsetDateTime,
) -> Result<BTreeMap<Date, Vec<SourceDay>>, Error> {
    let rows = connection.rows(query!(statements::SOURCES)).await?;
    let sources: Vec<&str> = rows.iter().map(|row| row.get("source")).collect();
    let cutoffs: Vec<_> = sources
        .iter()
        .map(|source| cutoff(retentions.of(source), now))
        .collect();

    let days: Vec<SourceDay> = connection
        .list(query!(statements::EXPIRED_DAYS {
            sources,
            cutoffs,
            oldest_partition
        }))
        .await?;

    let mut by_day: BTreeMap<Date, Vec<SourceDay>> = BTreeMap::new();
    for source_day in days {
        by_day.entry(source_day.day).or_default().push(source_day);
    }
    Ok(by_day)
}

/// Drops a partition, or deletes the events of its `expired` sources.
async fn apply_to_partition(
    run: &mut MaintenanceRun<'_>,
    retentions: &Retentions,
    partition: Partition,
    expired: &[SourceDay],
    now: OffsetDateTime,
) -> Result<(), Error> {
    if partition.pending || !partition.attached {
        // An earlier run was interrupted while it removed this partition: nothing else detaches
        // partitions, and maintenance detaches only expired ones.
        return remove_partition(run, partition, expired).await;
    }

    let connection = run.connection;
    let day_start = partition.start();
    let day_end = partition.end();
    let sources = stored_sources(connection, retentions, &partition, expired).await?;
    let plan = plan_for(day_start, day_end, &sources, retentions.backlog_limit, now);

    let cutoffs: BTreeMap<_, _> = match plan {
        PartitionPlan::Drop { expire_backlog } => {
            for source in expire_backlog {
                run.report.expired_backlog +=
                    backlog::expire(connection, run.settings, &source, day_start, day_end).await?;
            }
            return remove_partition(run, partition, expired).await;
        }
        PartitionPlan::Keep(cutoffs) => cutoffs.into_iter().collect(),
    };

    for day in expired {
        let Some(cutoff) = cutoffs.get(&day.source) else {
            continue;
        };
        run.check_time()?;
        let result = delete_expired(run, retentions, &partition, day, *cutoff, now).await;
        run.tolerate(&day.source, result)?;
    }

    purge_emptied_days(run, &partition, expired).await
}

/// Purges this day for each source that has no events left in the partition.
async fn purge_emptied_days(
    run: &mut MaintenanceRun<'_>,
    partition: &Partition,
    expired: &[SourceDay],
) -> Result<(), Error> {
    let mut days: Vec<&SourceDay> = expired.iter().filter(|day| day.is_closed()).collect();
    if days.is_empty() {
        return Ok(());
    }

    let names: Vec<&str> = days.iter().map(|day| day.source.as_str()).collect();
    let rows = sources_with_events(run.connection, partition, &names).await?;
    let with_events: HashSet<&str> = rows.iter().map(|row| row.source.as_str()).collect();

    days.retain(|day| !with_events.contains(day.source.as_str()));
    purge_days(run, days).await
}

/// A row of `sources_of_day.sql`.
#[derive(FromRow)]
struct SourceWithEvents {
    source: String,
    /// Whether it is one of the sources that the caller asked about.
    is_listed: bool,
}

/// Returns the `sources` that have events in the partition. If unlisted sources have events there
/// too, the result includes one of them, which is enough to show that the partition must stay.
async fn sources_with_events(
    connection: &Connection,
    partition: &Partition,
    sources: &[&str],
) -> Result<Vec<SourceWithEvents>, Error> {
    let day_start = partition.start();
    let day_end = partition.end();
    let query = query!(statements::SOURCES_OF_DAY {
        sources,
        day_start,
        day_end
    });
    Ok(connection.list(query).await?)
}

/// Reads what [`plan_for`] must know about the sources in a partition.
async fn stored_sources(
    connection: &Connection,
    retentions: &Retentions,
    partition: &Partition,
    expired: &[SourceDay],
) -> Result<Vec<StoredSource>, Error> {
    let names: Vec<&str> = expired.iter().map(|day| day.source.as_str()).collect();
    let rows = sources_with_events(connection, partition, &names).await?;

    let mut sources = Vec::new();
    for SourceWithEvents { source, is_listed } in rows {
        let stored = if is_listed {
            StoredSource {
                retention: retentions.of(&source),
                needed: backlog::is_needed(connection, &source, partition).await?,
                source,
            }
        } else {
            // This source represents all sources whose events have not expired. `Forever` makes
            // `plan_for` keep the partition.
            StoredSource {
                source,
                retention: Retention::Forever,
                needed: false,
            }
        };
        sources.push(stored);
    }
    Ok(sources)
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
        partition::drop_detached(run.connection, partition).await?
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
                "kept an expired partition of the event log because a replay needs it"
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
        let result = history::purge_day(run, day).await;
        run.tolerate(&day.source, result)?;
    }
    Ok(())
}

/// A row of `find_expired.sql`.
#[derive(FromRow)]
struct ExpiredBatch {
    #[from_row(rename = "last")]
    last_sequence: i64,
    #[from_row(rename = "low")]
    received_from: OffsetDateTime,
    #[from_row(rename = "high")]
    received_before: OffsetDateTime,
    /// The sequences of the events that have no open delivery.
    #[from_row(rename = "unneeded")]
    deletable_sequences: Vec<i64>,
}

/// Deletes a source's events that arrived before `cutoff`. Events that a subscription has yet to
/// receive are kept up to the backlog limit.
async fn delete_expired(
    run: &mut MaintenanceRun<'_>,
    retentions: &Retentions,
    partition: &Partition,
    day: &SourceDay,
    cutoff: OffsetDateTime,
    now: OffsetDateTime,
) -> Result<(), Error> {
    let connection = run.connection;
    let source = &day.source;
    let day_start = partition.start();
    let day_end = partition.end();

    let query = query!(statements::LAST_BEFORE {
        source,
        day_start,
        day_end,
        cutoff
    });
    let row = connection.row(query).await?;
    let Some(last_sequence) = row.and_then(|row| row.get::<_, Option<i64>>("sequence")) else {
        return Ok(());
    };

    if let Retention::For(limit) = retentions.backlog_limit
        && let backlog_cutoff = cutoff.min(now - limit)
        && backlog_cutoff > day_start
    {
        run.report.expired_backlog +=
            backlog::expire(connection, run.settings, source, day_start, backlog_cutoff).await?;
    }

    let deleted_count_at_start = run.report.events;
    let mut after_sequence = day.first_sequence - 1;
    while after_sequence < last_sequence {
        run.check_time()?;
        let query = query!(statements::FIND_EXPIRED {
            source,
            day_start,
            cutoff,
            after_sequence,
            last_sequence
        });
        let mut rows: Vec<ExpiredBatch> = connection.list(query).await?;
        let Some(batch) = rows.pop() else {
            break;
        };

        if !batch.deletable_sequences.is_empty() {
            run.report.events += delete_batch(connection, partition, source, &batch).await?;
            history::purge_rows_of_deleted_events(
                run,
                day,
                after_sequence + 1,
                batch.last_sequence,
            )
            .await?;
        }
        after_sequence = batch.last_sequence;
    }

    if run.report.events > deleted_count_at_start {
        let query = query!(statements::PURGE_SEARCH_OF_DELETED {
            source,
            last_sequence,
            day: day.day,
            day_start,
            day_end
        });
        connection.run(query).await?;
    }
    Ok(())
}

/// Deletes the events of a batch, and returns how many there were.
async fn delete_batch(
    connection: &Connection,
    partition: &Partition,
    source: &str,
    batch: &ExpiredBatch,
) -> Result<u64, Error> {
    // Discard the measured size of the partition, so that compaction measures it again.
    connection
        .run(query!(statements::FORGET_USAGE { day: partition.day }))
        .await?;

    let query = query!(statements::DELETE_EXPIRED {
        source,
        received_from: batch.received_from,
        received_before: batch.received_before,
        sequences: batch.deletable_sequences
    });
    let delete = connection.run(query);
    backlog::under_cursor_locks(connection, source, delete).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::macros::datetime;

    const NOW: OffsetDateTime = datetime!(2030-03-31 10:00 UTC);

    fn plan_without_backlog(day: u8, sources: &[(&str, Retention)]) -> PartitionPlan {
        let unneeded: Vec<_> = sources
            .iter()
            .map(|(name, retention)| (*name, *retention, false))
            .collect();
        plan(day, &unneeded)
    }

    /// Plans a day of March. Each source has a name, a retention, and whether push needs its
    /// events.
    fn plan(day: u8, sources: &[(&str, Retention, bool)]) -> PartitionPlan {
        let day_start = datetime!(2030-03-01 00:00 UTC) + u32::from(day - 1) * DAY;
        let sources: Vec<_> = sources
            .iter()
            .map(|(name, retention, needed)| StoredSource {
                source: (*name).to_owned(),
                retention: *retention,
                needed: *needed,
            })
            .collect();

        plan_for(day_start, day_start + DAY, &sources, days(14), NOW)
    }

    const DROP: PartitionPlan = PartitionPlan::Drop {
        expire_backlog: Vec::new(),
    };

    #[test]
    fn events_that_push_needs_are_kept_up_to_the_backlog_limit() {
        assert_eq!(
            plan(20, &[("a", days(7), true)]),
            PartitionPlan::Keep(vec![("a".into(), datetime!(2030-03-21 0:00 UTC))])
        );
        assert_eq!(plan(20, &[("a", days(7), false)]), DROP);
        assert_eq!(
            plan(10, &[("a", days(7), true)]),
            PartitionPlan::Drop {
                expire_backlog: vec!["a".into()]
            }
        );
        assert_eq!(
            plan(10, &[("a", days(30), true)]),
            PartitionPlan::Keep(vec![]),
            "a longer retention is kept"
        );
    }

    fn days(n: u32) -> Retention {
        Retention::For(n * DAY)
    }

    #[test]
    fn partition_is_dropped_when_its_last_event_has_expired() {
        assert_eq!(plan_without_backlog(23, &[("a", days(7))]), DROP);
        assert_eq!(
            plan_without_backlog(24, &[("a", days(7))]),
            PartitionPlan::Keep(vec![])
        );
        assert_eq!(
            plan_without_backlog(23, &[("a", days(7)), ("b", days(1))]),
            DROP
        );
    }

    #[test]
    fn partition_is_kept_for_the_longest_retention_while_other_sources_expire() {
        let day_end = datetime!(2030-03-02 00:00 UTC);

        for longer in [days(40), Retention::Forever] {
            assert_eq!(
                plan_without_backlog(1, &[("a", days(7)), ("b", longer)]),
                PartitionPlan::Keep(vec![("a".to_owned(), day_end)])
            );
        }
    }

    #[test]
    fn retention_below_a_day_is_exact() {
        let hour = Retention::For(Duration::from_secs(3600));

        assert_eq!(
            plan_without_backlog(31, &[("a", hour)]),
            PartitionPlan::Keep(vec![("a".to_owned(), NOW - Duration::from_secs(3600))])
        );
    }

    #[test]
    fn empty_partition_is_dropped_after_two_days() {
        assert_eq!(plan_without_backlog(28, &[]), DROP);
        assert_eq!(plan_without_backlog(29, &[]), PartitionPlan::Keep(vec![]));
        assert_eq!(plan_without_backlog(31, &[]), PartitionPlan::Keep(vec![]));
    }
}
