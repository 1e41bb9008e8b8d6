//! Finds the days on which sources have events.

use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, StoreError, query};
use time::Date;

hooks_postgres::statements! {
    DAYS =
        "select distinct day from hooks_relay.event_days
         where source = any($sources) and day >= $from and day <= $to
         order by day desc
         limit $limit";
}

/// The maximum number of days that one page of a list reads. The next page continues with older
/// days.
pub const MAX_DAYS: i64 = 30;

/// Lists the days from `from` to `to` on which any of the sources has events, newest first.
///
/// # Errors
/// If a statement fails.
pub async fn days(
    db: &Connection,
    sources: &[String],
    from: Date,
    to: Date,
) -> Result<Vec<Day>, StoreError> {
    // One extra day tells whether there is a next page.
    let limit = MAX_DAYS + 1;
    let query = query!(DAYS {
        sources,
        from,
        to,
        limit
    });
    Ok(db.column(query).await?)
}
