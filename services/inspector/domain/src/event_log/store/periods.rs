//! Counts the events of a period, at a cost that doesn't depend on their number.

use super::days::days;
use super::events::{self, DayFilter, RangeColumns, SequenceRange};
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::collections::BTreeSet;
use time::{Date, OffsetDateTime};

hooks_postgres::statements! {
    COUNT_PERIOD = include_str!("count_period.sql");
}

/// How many events one source has received in a period.
#[derive(Debug, FromRow)]
pub struct PeriodCount {
    /// Name of the source.
    pub source: String,
    /// The number of its events.
    pub events: i64,
    /// Whether retention may have deleted some of the counted events.
    pub may_be_fewer: bool,
}

/// Counts the events that were received at or after `from`, and before `until`. Each of `logs` has
/// all sequences of a source, up to the last one to count. Sources without such events may be left
/// out.
///
/// # Errors
/// If a statement fails.
pub async fn count(
    db: &Connection,
    logs: &[SequenceRange],
    from: OffsetDateTime,
    until: Option<OffsetDateTime>,
) -> Result<Vec<PeriodCount>, StoreError> {
    if until.is_some_and(|until| until <= from) {
        return Ok(Vec::new());
    }
    let sources: Vec<String> = logs.iter().map(|log| log.source.clone()).collect();
    let first_day = Day::containing(from).0;
    let last_day = until.map(|until| Day::containing(until).0);

    let mut edges = Vec::new();
    let mut edge_days = Vec::new();
    let oldest_first = false;
    for date in BTreeSet::from_iter(last_day.into_iter().chain([first_day])) {
        for day in days(db, logs, date..=date, oldest_first).await? {
            let filter = DayFilter {
                sources: &sources,
                day,
                from: Some(from),
                until,
                position: None,
                oldest_first,
            };
            edges.extend(events::ranges(db, &filter).await?);
            edge_days.resize(edges.len(), date);
        }
    }

    let edges = RangeColumns::of(&edges);
    let heads = RangeColumns::of(logs).last;
    let last_day = last_day.unwrap_or(Date::MAX);
    let query = query!(COUNT_PERIOD {
        edge_sources: edges.sources,
        edge_days,
        edge_after: edges.after,
        edge_last: edges.last,
        sources,
        heads,
        first_day,
        last_day,
        from
    });
    Ok(db.list(query).await?)
}
