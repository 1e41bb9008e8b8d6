//! Lets a service check whether the events that it keeps in memory still match the database.

use hooks_postgres::{Connection, FromRow, query};
use uuid::Uuid;

hooks_postgres::statements! {
    REVISION =
        "select (select change_id from hooks_relay.erasure_revision) as last_erasure,
             hooks_relay.log_version() as log_version";
}

/// The revision of the event log. It changes with every erasure (docs/design/storage.md#erasure),
/// and whenever the log may have lost events (docs/design/storage.md#restores).
///
/// Read the revision before you read events, and keep those events only while it stays the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq, FromRow)]
pub struct LogRevision {
    last_erasure: Option<Uuid>,
    log_version: i64,
}

impl LogRevision {
    /// Reads the current revision from the primary.
    ///
    /// # Errors
    /// The database is unavailable.
    pub async fn read(connection: &Connection) -> Result<Self, tokio_postgres::Error> {
        connection.one(query!(REVISION)).await
    }
}
