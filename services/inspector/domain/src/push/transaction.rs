//! The first step of every operator's transaction.

use super::error::OperatorError;
use super::store::statements::LOCK_CURSOR;
use hooks_core::db::Connection;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::query;
use hooks_push_api::SubscriptionState;

/// Locks a subscription's cursor row and returns the subscription's state. Waits for a running
/// claim.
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
pub(super) async fn lock_live(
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
