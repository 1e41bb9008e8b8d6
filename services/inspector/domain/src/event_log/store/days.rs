//! Finds the days on which sources have events.

use super::events::{RangeColumns, SequenceRange};
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, StoreError, query};
use std::ops::RangeInclusive;
use time::Date;

hooks_postgres::statements! {
    DAYS =
        "select event_day.day
         from unnest($sources::text[], $after_sequences::bigint[], $last_sequences::bigint[])
             as requested (source, after, last)
         join hooks_relay.event_days event_day using (source)
         where event_day.source = any($sources) and day >= $from and day <= $to
             and first_sequence <= requested.last
             and (last_sequence is null or last_sequence > requested.after)
         group by event_day.day
         order by case when $oldest_first::bool then event_day.day end, event_day.day desc
         limit $limit";
}

/// The maximum number of days that one page of a list reads. The next page continues with the
/// following days.
pub const MAX_DAYS: usize = 30;

/// Lists the days within `dates` on which any of the ranges has events. It returns one more than
/// [`MAX_DAYS`] if there is a next page.
///
/// # Errors
/// If a statement fails.
pub async fn days(
    db: &Connection,
    ranges: &[SequenceRange],
    dates: RangeInclusive<Date>,
    oldest_first: bool,
) -> Result<Vec<Day>, StoreError> {
    let columns = RangeColumns::of(ranges);
    let (from, to) = dates.into_inner();
    let limit = MAX_DAYS as i64 + 1;
    let query = query!(DAYS {
        sources: columns.sources,
        after_sequences: columns.after,
        last_sequences: columns.last,
        from,
        to,
        oldest_first,
        limit
    });
    Ok(db.column(query).await?)
}
