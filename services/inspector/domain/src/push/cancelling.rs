//! Cancels chosen deliveries of one subscription, and records that in the audit log.

use super::error::OperatorError;
use super::store::statements::{CANCEL_DELIVERIES, NOTE_CANCELLATION};
use crate::store::audit::{Actor, AuditEntry, record};
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_inspector_api::audit::AuditAction;
use hooks_postgres::{Connection, FromRow, query};
use serde_json::json;

#[derive(FromRow)]
pub(super) struct CancelledEvent {
    source: String,
    sequence: i64,
}

/// Cancels the deliveries that are in one of these states, and returns their number. Requires the
/// lock on the cursor row.
pub(super) async fn cancel(
    db: &Connection,
    actor: &Actor,
    subscription_id: &SubscriptionId,
    ids: &[DeliveryId],
    states: &[DeliveryState],
) -> Result<i64, OperatorError> {
    let cancelled: Vec<CancelledEvent> = db.list(query!(CANCEL_DELIVERIES { ids, states })).await?;
    if !cancelled.is_empty() {
        db.run(query!(NOTE_CANCELLATION { subscription_id }))
            .await?;
    }

    record(db, actor, audit_entry(subscription_id, &cancelled)).await?;
    Ok(cancelled.len() as i64)
}

pub(super) fn audit_entry(
    subscription: &SubscriptionId,
    cancelled: &[CancelledEvent],
) -> AuditEntry {
    let name = |event: &CancelledEvent| format!("{}/{}", event.source, event.sequence);
    let details = json!({
        "first": cancelled.iter().min_by_key(|event| event.sequence).map(name),
        "last": cancelled.iter().max_by_key(|event| event.sequence).map(name),
    });

    AuditEntry::new(AuditAction::DeliveryCancelMany, subscription)
        .affected(cancelled.len() as i64)
        .details(details)
}
