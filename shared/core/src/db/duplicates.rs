//! Duplicates of stored events, as ingest recorded them (`record_duplicate` in the schema).

use crate::event::Duplicates;
use hooks_postgres::{Connection, query};

hooks_postgres::statements! {
    FOR_EVENT =
        "select count, latest, redelivered_at
         from hooks_relay.duplicates
         where source = $source and sequence = $sequence";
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
    let query = query!(FOR_EVENT { source, sequence });
    let duplicates = connection.find(query).await?;
    Ok(duplicates.unwrap_or_default())
}
