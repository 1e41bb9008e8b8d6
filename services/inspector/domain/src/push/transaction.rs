//! Locks a subscription, which is the first step in the transaction of every operator's action.

use super::error::OperatorError;
use super::store::statements::LOCK_CURSOR;
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, query};
use hooks_push_api::SubscriptionState;

/// Locks a subscription's row in `subscription_cursors` and returns the subscription's state.
/// Claims lock the same row, so this waits for a running claim.
pub(super) async fn lock(
    db: &Connection,
    subscription_id: &SubscriptionId,
) -> Result<SubscriptionState, OperatorError> {
    let query = query!(LOCK_CURSOR { subscription_id });
    let Some(row) = db.row(query).await? else {
        return Err(OperatorError::NoSubscription(subscription_id.to_owned()));
    };
    Ok(row.get("state"))
}

/// As [`lock`], but fails if the subscription is deleted.
pub(super) async fn lock_unless_deleted(
    db: &Connection,
    subscription: &SubscriptionId,
) -> Result<(), OperatorError> {
    match lock(db, subscription).await? {
        SubscriptionState::Deleted => Err(OperatorError::NoSubscription(subscription.to_owned())),
        SubscriptionState::Active | SubscriptionState::Paused | SubscriptionState::Disabled => {
            Ok(())
        }
    }
}
