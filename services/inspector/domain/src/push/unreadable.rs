//! Dismisses the events that a subscription's filter could not read, so that retention no longer
//! keeps them.

use super::error::OperatorError;
use super::rights::{OperatorAction, authorize};
use super::store::statements::DISMISS_UNREADABLE;
use super::transaction::lock_unless_deleted;
use crate::store::audit::{Actor, AuditEntry, record};
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::audit::AuditAction;
use hooks_postgres::{Connection, FromRow, query, transaction};
use serde_json::json;

/// How many events one transaction dismisses. The subscription's claims wait meanwhile.
const BATCH_EVENTS: i64 = 20_000;

/// The events that one transaction has dismissed.
#[derive(FromRow)]
struct DismissedBatch {
    source: String,
    count: i64,
    first: i64,
    last: i64,
}

/// Dismisses the events up to `last_sequence`, and returns their number. Each batch is committed
/// with its own audit row, so a call that is interrupted can be repeated for the rest.
///
/// # Errors
/// If the actor is not an administrator, or the subscription is deleted.
pub async fn dismiss(
    db: &Connection,
    actor: &Actor,
    subscription_id: &SubscriptionId,
    last_sequence: i64,
) -> Result<i64, OperatorError> {
    let mut total = 0;
    loop {
        let batch = dismiss_batch(db, actor, subscription_id, last_sequence);
        let count = transaction(db, batch).await?;

        total += count;
        if count < BATCH_EVENTS {
            return Ok(total);
        }
    }
}

async fn dismiss_batch(
    db: &Connection,
    actor: &Actor,
    subscription_id: &SubscriptionId,
    last_sequence: i64,
) -> Result<i64, OperatorError> {
    lock_unless_deleted(db, subscription_id).await?;
    authorize(
        db,
        actor,
        subscription_id,
        OperatorAction::DismissUnreadable,
    )
    .await?;

    let query = query!(DISMISS_UNREADABLE {
        subscription_id,
        last_sequence,
        limit: BATCH_EVENTS
    });
    let batch: Option<DismissedBatch> = db.find(query).await?;
    let Some(batch) = batch else {
        return Ok(0);
    };

    let entry = AuditEntry::new(AuditAction::ProblemDismiss, subscription_id)
        .affected(batch.count)
        .details(json!({"source": batch.source, "first": batch.first, "last": batch.last}));
    record(db, actor, entry).await?;
    Ok(batch.count)
}
