//! Duplicates of stored events, as ingest recorded them (`record_duplicate` in the schema).

use hooks_core::Timestamp;
use hooks_postgres::query;
use hooks_postgres::{Connection, FromRow};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

hooks_postgres::statements! {
    FOR_EVENT =
        "select count, latest, redelivered_at
         from hooks_relay.duplicates
         where source = $source and sequence = $sequence";
}

/// Duplicates of an event.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema, FromRow)]
pub struct Duplicates {
    /// How many duplicates have arrived.
    pub count: i64,
    /// When the latest duplicates arrived, newest first.
    pub latest: Vec<Timestamp>,
    /// When duplicates caused the event to be delivered again, newest first.
    pub redelivered_at: Vec<Timestamp>,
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
