//! Finds the events that are past their retention.
//!
//! The table `event_days` has a row for each source and day, which shows where expired events are.
//! Sources without expired events therefore cause no work for a partition
//! (docs/design/storage.md#idle-costs).

use super::error::Error;
use super::statements;
use hooks_core::config::Retention;
use hooks_core::sources::Retentions;
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, FromRow, query};
use std::collections::BTreeMap;
use std::time::Duration;
use time::{Date, OffsetDateTime, Time};

const DAY: Duration = Duration::from_secs(86_400);

/// A row of `event_days`: the range of sequences that one source has used on one day.
#[derive(Debug, Clone, FromRow)]
pub struct SourceDay {
    pub source: String,
    pub day: Date,
    pub first_sequence: i64,
    /// The day's last sequence. None for the source's newest day, whose row stays even after its
    /// events are deleted.
    pub last_sequence: Option<i64>,
}

impl SourceDay {
    /// Whether the source has a later day, so that this one gets no more events.
    pub fn is_closed(&self) -> bool {
        self.last_sequence.is_some()
    }

    /// The day's events that arrived before `cutoff`. None if no such event is stored.
    pub async fn before(
        &self,
        connection: &Connection,
        cutoff: Option<OffsetDateTime>,
    ) -> Result<Option<Period>, Error> {
        let day_start = Day(self.day).start();
        let day_end = Day(self.day).end();
        let Some(cutoff) = cutoff.filter(|cutoff| *cutoff > day_start) else {
            return Ok(None);
        };

        let query = query!(statements::LAST_BEFORE {
            source: self.source,
            day_start,
            day_end,
            cutoff
        });
        let last_sequence: Option<i64> = connection.value(query).await?;
        Ok(last_sequence.map(|last_sequence| Period {
            day: self.clone(),
            source: self.source.clone(),
            from: day_start,
            before: cutoff.min(day_end),
            first_sequence: self.first_sequence,
            last_sequence,
        }))
    }
}

/// A source's events from the start of a day until a cutoff, or until the end of that day.
#[derive(Debug)]
pub struct Period {
    pub day: SourceDay,
    pub source: String,
    pub from: OffsetDateTime,
    pub before: OffsetDateTime,
    pub first_sequence: i64,
    /// The last stored event of the period.
    pub last_sequence: i64,
}

impl Period {
    pub fn is_whole_day(&self) -> bool {
        self.before == Day(self.day.day).end()
    }
}

/// The retentions, applied at one time.
#[derive(Debug, Clone, Copy)]
pub struct Expiry<'a> {
    pub retentions: &'a Retentions,
    pub now: OffsetDateTime,
}

impl Expiry<'_> {
    /// The time before which the source's events have expired, or None if they never do.
    pub fn cutoff(self, source: &str) -> Option<OffsetDateTime> {
        event_cutoff(self.retentions.of(source), self.now)
    }

    /// The time before which the source's events are deleted even if a subscription needs them.
    /// None unless `push.backlog_limit` is set.
    pub fn backlog_cutoff(self, source: &str) -> Option<OffsetDateTime> {
        let limit = exact_cutoff(self.retentions.backlog_limit, self.now)?;
        Some(self.cutoff(source)?.min(limit))
    }

    /// Lists, for each day, the sources whose events of that day have expired at least in part. It
    /// also lists the days before `oldest_partition`, whose events are gone.
    pub async fn days(
        self,
        connection: &Connection,
        oldest_partition: Option<Date>,
    ) -> Result<BTreeMap<Date, Vec<SourceDay>>, Error> {
        let sources: Vec<String> = connection.column(query!(statements::SOURCES)).await?;
        let cutoffs: Vec<_> = sources.iter().map(|source| self.cutoff(source)).collect();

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

    /// Lists all periods in which expired events are stored, oldest first.
    pub async fn periods(self, connection: &Connection) -> Result<Vec<Period>, Error> {
        let mut periods = Vec::new();
        for day in self.days(connection, None).await?.values().flatten() {
            periods.extend(day.before(connection, self.cutoff(&day.source)).await?);
        }
        Ok(periods)
    }
}

/// The time before which data with this retention has expired, or None if it never does.
pub fn exact_cutoff(retention: Retention, now: OffsetDateTime) -> Option<OffsetDateTime> {
    match retention {
        Retention::Forever => None,
        Retention::For(period) => Some(now - period),
    }
}

/// With a retention of a day or longer, events expire in whole days, because their partition is
/// usually dropped soon anyway. They may therefore outlive their retention by up to a day.
fn event_cutoff(retention: Retention, now: OffsetDateTime) -> Option<OffsetDateTime> {
    let cutoff = exact_cutoff(retention, now)?;
    if retention < Retention::For(DAY) {
        return Some(cutoff);
    }
    Some(cutoff.replace_time(Time::MIDNIGHT))
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::macros::datetime;

    #[test]
    fn events_expire_in_whole_days_unless_their_retention_is_below_a_day() {
        let now = datetime!(2030-03-31 10:00 UTC);

        for (retention, expected) in [
            (
                Retention::For(7 * DAY),
                Some(datetime!(2030-03-24 0:00 UTC)),
            ),
            (Retention::For(DAY), Some(datetime!(2030-03-30 0:00 UTC))),
            (
                Retention::For(DAY / 24),
                Some(datetime!(2030-03-31 9:00 UTC)),
            ),
            (Retention::Forever, None),
        ] {
            assert_eq!(event_cutoff(retention, now), expected, "{retention}");
        }
    }
}
