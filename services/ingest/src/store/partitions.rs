//! Creates the partitions of the event log for the coming days. Push-workers do so too, but an
//! installation may have no push-worker, or may have been suspended for more than a week.

use crate::store;
use hooks_postgres::{Connection, StoreError, describe, query};
use time::Date;

/// Creates missing partitions up to a week ahead. Returns true if it created any. Must not run
/// inside a transaction that stores events.
///
/// # Errors
/// Today's or tomorrow's partition cannot be created. Failures for later days are ignored and
/// retried on the next call.
pub async fn create_missing(connection: &Connection) -> Result<bool, StoreError> {
    let mut has_created = false;
    for row in connection.rows(query!(store::MISSING_DAYS)).await? {
        let day: Date = row.get("day");
        let is_urgent: bool = row.get("urgent");

        match connection.row(query!(store::OPEN_DAY { day })).await {
            Ok(_) => {
                has_created = true;
                log::info!(day:%; "created a partition of the log");
            }
            Err(error) if is_urgent => {
                let error = StoreError::from(error);
                return Err(error.unless_outage(|error| {
                    format!(
                        "the partition of `events` for {day} (UTC) is missing and cannot be \
                         created: {error}; run `hooksctl migrate`"
                    )
                }));
            }
            Err(error) => log::debug!(day:%; "cannot create a partition yet: {}", describe(&error)),
        }
    }

    Ok(has_created)
}
