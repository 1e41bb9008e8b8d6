//! Some providers send their signing secret in a handshake, where ingest *captures* it. This module
//! lets operators allow a new secret to be captured, either with
//! `hooksctl sources set-secret --from-provider` or in the inspector.

use crate::store::audit::{Actor, AuditEntry, record};
use hooks_core::Timestamp;
use hooks_ingest_api::HANDSHAKE_WINDOW;
use hooks_inspector_api::audit::AuditAction;
use hooks_postgres::{Connection, query, transaction};
use serde_json::json;
use time::OffsetDateTime;

hooks_postgres::statements! {
    ACCEPT_SECRET = include_str!("captured/accept_secret.sql");
}

/// Allows the next handshake of a source to set or replace its secret, and returns when that
/// permission expires. Returns None if the source does not get its secret in a handshake.
///
/// # Errors
/// If the transaction fails. Then neither the secret nor the audit log has changed.
pub async fn accept_secret(
    connection: &Connection,
    actor: &Actor,
    source: &str,
) -> Result<Option<OffsetDateTime>, tokio_postgres::Error> {
    transaction(connection, async {
        let window_seconds = HANDSHAKE_WINDOW.as_secs_f64();
        let query = query!(ACCEPT_SECRET {
            source,
            window_seconds
        });
        let Some(row) = connection.row(query).await? else {
            return Ok(None);
        };
        let until = row.try_get("renewable_until")?;

        let entry = AuditEntry::new(AuditAction::SourceAcceptSecret, format!("source:{source}"))
            .details(json!({"until": Timestamp(until)}));
        record(connection, actor, entry).await?;
        Ok(Some(until))
    })
    .await
}
