//! The steps that a restored, promoted or copied database needs (docs/design/storage.md#restores).

use super::{statement_error, store};
use anyhow::Result;
use hooks_inspector_api::audit::AuditAction;
use hooks_postgres::{Connection, query};

/// Tells the user that [`raise_numbers`] has succeeded.
pub const RAISED: &str = "every source's numbers were raised above all that were used";

/// Raises every source's event numbers above any number that may have been used before.
pub(crate) async fn raise_numbers(connection: &Connection) -> Result<()> {
    connection
        .row(query!(store::RAISE_HEADS))
        .await
        .map_err(statement_error)?;
    Ok(())
}

/// Pauses all active subscriptions, including those for alerts, and returns their number.
pub(crate) async fn pause_subscriptions(
    connection: &Connection,
    actor: &str,
    reason: &str,
) -> Result<i64> {
    let action = AuditAction::SubscriptionPause.as_str();
    let query = query!(store::PAUSE_SUBSCRIPTIONS {
        actor,
        reason,
        action
    });
    let row = connection.one_row(query).await.map_err(statement_error)?;
    Ok(row.get("subscriptions"))
}
