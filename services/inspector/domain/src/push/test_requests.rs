//! Tests of a subscription. A test is a single request that a push-worker sends. It ignores the
//! order of deliveries, and affects neither the receiver's health nor alerts.

use super::error::OperatorError;
use super::rights::{OperatorAction, authorize};
use super::store::statements::{INSERT_TEST, SHOW_TEST};
use super::transaction::lock_unless_deleted;
use crate::store::audit::{Actor, AuditEntry, record};
use hooks_core::db::notify_or_log;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::event::ids;
use hooks_inspector_api::Role;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::push::SubscriptionTest;
use hooks_postgres::{Connection, query, transaction};
use time::OffsetDateTime;

/// Asks the push-workers to send a test, even if the subscription is paused or disabled. Returns
/// the test's id.
///
/// # Errors
/// If the subscription does not exist, or the actor lacks the rights.
pub async fn request(
    db: &Connection,
    actor: &Actor,
    subscription: &SubscriptionId,
) -> Result<String, OperatorError> {
    let id = ids::test_id(OffsetDateTime::now_utc());

    transaction(db, async {
        lock_unless_deleted(db, subscription).await?;
        authorize(db, actor, subscription, OperatorAction::Test).await?;

        let query = query!(INSERT_TEST {
            id,
            subscription_id: subscription
        });
        db.run(query).await?;

        record(
            db,
            actor,
            AuditEntry::new(AuditAction::SubscriptionTest, subscription),
        )
        .await?;
        Ok::<_, OperatorError>(())
    })
    .await?;

    notify_or_log(db, "!push").await;
    Ok(id)
}

/// Reads a test and its result.
///
/// Only administrators get the response and the details of an error, because both can repeat the
/// URL's path, which may be a credential.
///
/// # Errors
/// If a statement fails.
pub async fn show(
    db: &Connection,
    subscription: &SubscriptionId,
    id: &str,
    role: Role,
) -> Result<Option<SubscriptionTest>, OperatorError> {
    let is_admin = role == Role::Admin;
    let query = query!(SHOW_TEST {
        id,
        subscription_id: subscription,
        is_admin
    });
    Ok(db.find(query).await?)
}
