//! Says whether events that a service keeps in memory are still those in the database.

use hooks_core::db::{Connection, FromRow};
use hooks_core::query;
use uuid::Uuid;

hooks_core::statements! {
    REVISION =
        "select (select change_id from hooks_relay.erasure_revision) as last_erasure,
             hooks_relay.log_version() as log_version";
}

/// Changes with every erasure (ADR 25), and whenever the log may have lost events (ADR 17).
///
/// Read it before the events, and use them only for as long as it stays the same.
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
