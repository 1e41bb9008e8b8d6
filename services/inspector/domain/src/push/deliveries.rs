//! Actions on one delivery. A *failed* delivery has been given up, like a dead letter, and stays
//! failed until somebody retries, replays or cancels it.

use super::error::OperatorError;
use super::recipients::Recipient;
use super::rights::{OperatorAction, authorize};
use super::store::statements::{
    CANCEL_DELIVERIES, COUNT_BACKLOG, END_FAILING, FIND_DELIVERY, NOTE_CANCELLATION,
};
use super::transaction::lock;
use crate::store::audit::{Actor, AuditEntry, record};
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_inspector_api::audit::AuditAction;
use hooks_postgres::{Connection, FromRow, query, transaction};
use time::OffsetDateTime;
use uuid::Uuid;

pub use crate::push::delivery_detail::{show, show_all};

/// The states in which a delivery can be cancelled.
pub const CANCELLABLE: [DeliveryState; 2] = [DeliveryState::Pending, DeliveryState::Failed];

/// Cancels a pending or failed delivery.
///
/// # Errors
/// [`OperatorError::NotCancellable`] in any other state, and [`OperatorError::Forbidden`] if the
/// actor lacks the rights.
pub async fn cancel(db: &Connection, actor: &Actor, id: &DeliveryId) -> Result<(), OperatorError> {
    transaction(db, async {
        let delivery = find(db, id).await?;
        lock(db, &delivery.subscription_id).await?;
        let action = OperatorAction::Deliveries(Some(&delivery.source));
        authorize(db, actor, &delivery.subscription_id, action).await?;

        let ids = vec![id];
        let states = CANCELLABLE.to_vec();
        if db.run(query!(CANCEL_DELIVERIES { ids, states })).await? == 0 {
            return Err(OperatorError::NotCancellable {
                state: find(db, id).await?.state,
            });
        }

        let subscription_id = &delivery.subscription_id;
        db.run(query!(NOTE_CANCELLATION { subscription_id }))
            .await?;
        db.run(query!(END_FAILING { subscription_id })).await?;

        record(db, actor, AuditEntry::new(AuditAction::DeliveryCancel, id)).await?;
        Ok(())
    })
    .await
}

/// Counts the events that a subscription has not reached yet. They are pending too, but have no
/// delivery.
///
/// # Errors
/// If a statement fails.
pub async fn backlog(db: &Connection, subscription: &SubscriptionId) -> Result<i64, OperatorError> {
    let query = query!(COUNT_BACKLOG { subscription });
    Ok(db.find_value(query).await?.unwrap_or(0))
}

/// Whether the delivery has failed and the subscription's current filter excludes its event, so
/// that a retry would bypass the filter.
///
/// # Errors
/// [`OperatorError::NoDelivery`] if the delivery does not exist.
pub async fn is_excluded(db: &Connection, id: &DeliveryId) -> Result<bool, OperatorError> {
    let delivery = find(db, id).await?;
    let Some(recipient) = Recipient::find_optional(db, &delivery.subscription_id).await? else {
        return Ok(false);
    };
    if !delivery.needs_recheck(&recipient) {
        return Ok(false);
    }

    let is_match = recipient.matches(db, &delivery.source, delivery.sequence);
    Ok(!is_match.await?)
}

/// What an action needs to know about a delivery.
#[derive(FromRow)]
pub(super) struct StoredDelivery {
    pub id: DeliveryId,
    pub subscription_id: SubscriptionId,
    pub source: String,
    pub sequence: i64,
    pub received_at: OffsetDateTime,
    pub state: DeliveryState,
    pub matched_filter_id: Option<Uuid>,
    pub key_hash: Option<Uuid>,
    pub from_other_source: bool,
}

impl StoredDelivery {
    /// Whether the delivery has failed and may predate the subscription's filter or ordering key.
    pub fn needs_recheck(&self, recipient: &Recipient) -> bool {
        self.state == DeliveryState::Failed && self.matched_filter_id != recipient.filter_id
    }
}

async fn find(db: &Connection, id: &DeliveryId) -> Result<StoredDelivery, OperatorError> {
    db.find(query!(FIND_DELIVERY { id }))
        .await?
        .ok_or_else(|| OperatorError::NoDelivery(id.to_owned()))
}
