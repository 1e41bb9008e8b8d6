//! Adds counts of attempts to `attempt_totals`, the table behind the console's plots
//! (docs/design/search-and-reports.md#attempt-totals).

use super::{ADD_TOTALS, Error, column};
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, query};
use time::OffsetDateTime;

/// Identifies a [`Tally`] by its minute, source and subscription. Sorts by time, oldest first.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TallyKey {
    /// When the attempts ended, in minutes since 1970.
    pub unix_minute: i64,
    /// The source of the events.
    pub source: String,
    pub subscription: SubscriptionId,
}

/// The counts of the attempts with one [`TallyKey`]. Each field updates the column of
/// `attempt_totals` with the same name.
#[derive(Debug)]
pub struct Tally {
    pub succeeded: i64,
    pub failed: i64,
    pub unsent: i64,
    pub seconds: f64,
    pub first_received_at: OffsetDateTime,
    pub last_received_at: OffsetDateTime,
}

/// Adds a batch to the totals, unless the worker has already added one with this `number`.
pub async fn add_totals(
    connection: &Connection,
    worker: &str,
    number: i64,
    batch: &[(TallyKey, Tally)],
) -> Result<(), Error> {
    let sources = column(batch, |(key, _)| &key.source);
    let subscription_ids = column(batch, |(key, _)| &key.subscription);
    let unix_minutes = column(batch, |(key, _)| key.unix_minute);
    let succeeded = column(batch, |(_, tally)| tally.succeeded);
    let failed = column(batch, |(_, tally)| tally.failed);
    let unsent = column(batch, |(_, tally)| tally.unsent);
    let seconds = column(batch, |(_, tally)| tally.seconds);
    let first_received_at = column(batch, |(_, tally)| tally.first_received_at);
    let last_received_at = column(batch, |(_, tally)| tally.last_received_at);

    let query = query!(ADD_TOTALS {
        worker,
        number,
        sources,
        subscription_ids,
        unix_minutes,
        succeeded,
        failed,
        unsent,
        seconds,
        first_received_at,
        last_received_at,
    });

    connection.rows(query).await?;
    Ok(())
}
