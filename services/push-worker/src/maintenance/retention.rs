//! Applies retention to the event log. If everything in a partition has expired, the partition is dropped, which is
//! cheap. If only some sources have expired, their events are deleted in small batches.

use super::error::Error;
use super::partition::{self, Dropped, Partition, Step};
use super::report::Report;
use super::retentions::Retentions;
use super::settings::Settings;
use super::{backlog, history, statements};
use hooks_core::config::Retention;
use hooks_core::db::{Connection, Failure, failure_kind};
use std::time::Duration;
use time::{OffsetDateTime, Time};

/// Rows per delete.
const BATCH: i64 = 1_000;
const DAY: Duration = Duration::from_secs(86_400);

/// A source that has events in a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredSource {
    pub source: String,
    pub retention: Retention,
    /// Whether push still needs some of these events.
    pub needed: bool,
}

/// What to do with a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Plan {
    /// Everything has expired. First expire the pending deliveries of these sources.
    Drop { expire_backlog: Vec<String> },
    /// Keep the partition, but delete the events of each listed source before the given time.
    Keep(Vec<(String, OffsetDateTime)>),
}

/// Decides what to do with the partition `[lower, upper)`.
///
/// For a retention of a day or longer, events are deleted in whole days, because the partition is usually dropped soon
/// anyway. Such events may outlive their retention by up to a day. For a shorter retention, events are deleted to the
/// exact time. Events that push needs are kept up to the backlog limit. An empty partition is dropped two days after
/// its day; from then on maintenance does not create it again.
pub fn plan_for(
    lower: OffsetDateTime,
    upper: OffsetDateTime,
    sources: &[StoredSource],
    backlog_limit: Duration,
    now: OffsetDateTime,
) -> Plan {
    if sources.is_empty() {
        let gone = upper + 2 * DAY <= now;
        return if gone { Plan::Drop { expire_backlog: Vec::new() } } else { Plan::Keep(Vec::new()) };
    }
    let expired = |stored: &StoredSource| match stored.retention {
        Retention::Forever => false,
        Retention::For(kept) => {
            upper + kept <= now && (!stored.needed || upper + kept.max(backlog_limit) <= now)
        }
    };
    if sources.iter().all(expired) {
        let needed = sources.iter().filter(|stored| stored.needed);
        return Plan::Drop { expire_backlog: needed.map(|stored| stored.source.clone()).collect() };
    }
    let cut = |retention: Retention| match retention {
        Retention::Forever => None,
        Retention::For(kept) if kept < DAY => Some(now - kept),
        Retention::For(kept) => Some((now - kept).replace_time(Time::MIDNIGHT)),
    };
    let cuts = sources.iter().filter_map(|stored| Some((stored.source.clone(), cut(stored.retention)?)));
    Plan::Keep(cuts.filter(|(_, cut)| *cut > lower).map(|(name, cut)| (name, cut.min(upper))).collect())
}

/// Applies retention to every partition, oldest first.
pub async fn apply(
    connection: &Connection,
    settings: &Settings,
    retentions: &Retentions,
    report: &mut Report,
) -> Result<(), Error> {
    let now: OffsetDateTime = connection.query_one("select now()", &[]).await?.get(0);
    let mut partitions = partition::list(connection).await?;
    // PostgreSQL allows only one pending detach at a time, so finish interrupted ones first.
    partitions.sort_by_key(|partition| (!partition.pending, partition.attached, partition.day));
    for partition in partitions {
        if partition.pending || !partition.attached {
            // Only maintenance detaches partitions, and only expired ones.
            remove(connection, partition, report).await?;
            continue;
        }
        let sources = sources(connection, retentions, &partition).await?;
        match plan_for(partition.lower(), partition.upper(), &sources, settings.backlog_limit, now) {
            Plan::Drop { expire_backlog } => {
                for source in expire_backlog {
                    let all = (partition.lower(), partition.upper());
                    report.expired_backlog +=
                        backlog::expire(connection, settings, &source, all.0, all.1).await?;
                }
                remove(connection, partition, report).await?;
            }
            Plan::Keep(cuts) => {
                for (source, before) in cuts {
                    delete_expired(connection, settings, &partition, &source, before, now, report).await?;
                }
            }
        }
    }
    Ok(())
}

async fn sources(
    connection: &Connection,
    retentions: &Retentions,
    partition: &Partition,
) -> Result<Vec<StoredSource>, Error> {
    let bounds = (partition.lower(), partition.upper());
    let mut all = Vec::new();
    for row in connection.rows(statements::SOURCES_OF_DAY, &[&bounds.0, &bounds.1]).await? {
        let source: String = row.get("source");
        let retention = retentions.of(&source);
        let needed = backlog::needs(connection, &source, partition).await?;
        all.push(StoredSource { source, retention, needed });
    }
    Ok(all)
}

async fn remove(connection: &Connection, partition: Partition, report: &mut Report) -> Result<(), Error> {
    if partition.attached && partition::detach(connection, partition).await? == Step::Locked {
        report.blocked += 1;
        report.partitions_postponed.push(partition.day);
        return Ok(());
    }
    match partition::drop_detached(connection, partition).await? {
        Dropped::Yes => {
            log::info!(day:% = partition.day; "dropped an expired partition of the event log");
            report.partitions_dropped.push(partition.day);
            history::purge_day(connection, &partition, None, report).await
        }
        Dropped::NeededAgain => {
            log::info!(day:% = partition.day; "kept an expired partition of the event log because a replay needs it");
            report.partitions_postponed.push(partition.day);
            Ok(())
        }
        Dropped::Locked => {
            report.blocked += 1;
            report.partitions_postponed.push(partition.day);
            Ok(())
        }
    }
}

/// Deletes a source's events before a time, except those that push needs and that are within the backlog limit.
async fn delete_expired(
    connection: &Connection,
    settings: &Settings,
    partition: &Partition,
    source: &str,
    before: OffsetDateTime,
    now: OffsetDateTime,
    report: &mut Report,
) -> Result<(), Error> {
    let (lower, upper) = (partition.lower(), partition.upper());
    let last_expired = connection.row(statements::LAST_BEFORE, &[&source, &lower, &upper, &before]).await?;
    let last_expired: Option<i64> = last_expired.and_then(|row| row.get("sequence"));
    let backlog_ends = before.min(now - settings.backlog_limit);
    let done = async {
        if backlog_ends > lower {
            report.expired_backlog +=
                backlog::expire(connection, settings, source, lower, backlog_ends).await?;
        }
        loop {
            let deleted = backlog::under_cursor_locks(connection, source, async {
                connection.run(statements::DELETE_EXPIRED, &[&source, &lower, &before, &BATCH]).await
            })
            .await?;
            report.events += deleted;
            if deleted < BATCH as u64 {
                return Ok(());
            }
        }
    };
    match done.await {
        Ok(()) => {}
        // A claim has locked the cursors. The next run deletes the rest.
        Err(Error::Database(error)) if failure_kind(&error) == Failure::Contended => {
            report.blocked += 1;
            return Ok(());
        }
        Err(error) => return Err(error),
    }
    if before == upper {
        connection.run(statements::FORGET_DAY, &[&source, &partition.day, &lower, &upper]).await?;
        history::purge_day(connection, partition, Some(source), report).await?;
    }
    if let Some(last) = last_expired {
        history::purge_part_of_day(connection, partition, source, last, report).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::macros::datetime;

    const NOW: OffsetDateTime = datetime!(2030-03-31 10:00 UTC);

    fn plan_without_backlog(day: u8, sources: &[(&str, Retention)]) -> Plan {
        let unneeded: Vec<_> = sources.iter().map(|(name, retention)| (*name, *retention, false)).collect();
        plan(day, &unneeded)
    }

    fn plan(day: u8, sources: &[(&str, Retention, bool)]) -> Plan {
        let lower = datetime!(2030-03-01 00:00 UTC) + u32::from(day - 1) * DAY;
        let sources: Vec<_> = sources
            .iter()
            .map(|(name, retention, needed)| StoredSource {
                source: (*name).to_owned(),
                retention: *retention,
                needed: *needed,
            })
            .collect();
        plan_for(lower, lower + DAY, &sources, 14 * DAY, NOW)
    }

    const DROP: Plan = Plan::Drop { expire_backlog: Vec::new() };

    #[test]
    fn events_that_push_needs_are_kept_up_to_the_backlog_limit() {
        assert_eq!(
            plan(20, &[("a", days(7), true)]),
            Plan::Keep(vec![("a".into(), datetime!(2030-03-21 0:00 UTC))])
        );
        assert_eq!(plan(20, &[("a", days(7), false)]), DROP);
        assert_eq!(plan(10, &[("a", days(7), true)]), Plan::Drop { expire_backlog: vec!["a".into()] });
        assert_eq!(plan(10, &[("a", days(30), true)]), Plan::Keep(vec![]), "a longer retention is kept");
    }

    fn days(n: u32) -> Retention {
        Retention::For(n * DAY)
    }

    #[test]
    fn partition_is_dropped_when_its_last_event_has_expired() {
        assert_eq!(plan_without_backlog(23, &[("a", days(7))]), DROP);
        assert_eq!(plan_without_backlog(24, &[("a", days(7))]), Plan::Keep(vec![]));
        assert_eq!(plan_without_backlog(23, &[("a", days(7)), ("b", days(1))]), DROP);
    }

    #[test]
    fn partition_is_kept_for_the_longest_retention_while_other_sources_expire() {
        let upper = datetime!(2030-03-02 00:00 UTC);
        for longer in [days(40), Retention::Forever] {
            assert_eq!(
                plan_without_backlog(1, &[("a", days(7)), ("b", longer)]),
                Plan::Keep(vec![("a".to_owned(), upper)])
            );
        }
    }

    #[test]
    fn retention_below_a_day_is_exact() {
        let hour = Retention::For(Duration::from_secs(3600));
        assert_eq!(
            plan_without_backlog(31, &[("a", hour)]),
            Plan::Keep(vec![("a".to_owned(), NOW - Duration::from_secs(3600))])
        );
    }

    #[test]
    fn empty_partition_is_dropped_after_two_days() {
        assert_eq!(plan_without_backlog(28, &[]), DROP);
        assert_eq!(plan_without_backlog(29, &[]), Plan::Keep(vec![]));
        assert_eq!(plan_without_backlog(31, &[]), Plan::Keep(vec![]));
    }
}
