//! Finds the day of an event from its sequence. The table `events` is partitioned by day, so a
//! statement that knows the day reads only one partition.

use crate::timing::day::Day;
use hooks_postgres::{Connection, FromRow, query};
use tokio_postgres::Error;

hooks_postgres::statements! {
    DAY_CONTAINING = include_str!("event_days/day_of.sql");
    DAY_AFTER = include_str!("event_days/day_after.sql");
}

/// The range of sequences that a source has on one day.
#[derive(Debug, Clone, Copy, FromRow)]
pub struct DaySpan {
    /// The day in UTC.
    pub day: Day,
    /// The first sequence of that day.
    pub first_sequence: i64,
    /// The last sequence of that day. None for the source's newest day.
    pub last_sequence: Option<i64>,
}

/// Finds the day of the first event after `after`. Returns `None` if nothing after it is stored.
///
/// # Errors
/// If the database cannot be read.
pub async fn day_after(
    connection: &Connection,
    source: &str,
    after: i64,
) -> Result<Option<DaySpan>, Error> {
    let query = query!(DAY_AFTER { source, after });
    connection.find(query).await
}

/// Finds the day of a sequence, if it was ever assigned.
///
/// # Errors
/// If the database cannot be read.
pub async fn day_containing(
    connection: &Connection,
    source: &str,
    sequence: i64,
) -> Result<Option<Day>, Error> {
    let query = query!(DAY_CONTAINING { source, sequence });
    connection.find_value(query).await
}
