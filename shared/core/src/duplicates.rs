//! Duplicates of stored events, as ingest recorded them (`record_duplicate` in the schema).

use crate::db::Connection;
use hooks_api::Duplicates;

crate::statements! {
    /// Reads the duplicates of sequence $2 of source $1.
    FOR_EVENT = "select count, latest, redelivered_at from hooks_relay.duplicates where source = $1 and sequence = $2";
}

/// Reads the duplicates of an event.
///
/// # Errors
/// If the database cannot be read.
pub async fn for_event(
    connection: &Connection,
    source: &str,
    sequence: i64,
) -> Result<Duplicates, tokio_postgres::Error> {
    Ok(connection
        .find(FOR_EVENT, &[&source, &sequence])
        .await?
        .unwrap_or_default())
}
