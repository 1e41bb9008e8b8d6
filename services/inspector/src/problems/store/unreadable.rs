//! Reads the events that the filters of subscriptions could not read.

use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use time::OffsetDateTime;

hooks_postgres::statements! {
    UNREADABLE_FACTS = include_str!("unreadable.sql");

    SUBSCRIPTION_IDS = "select id from hooks_relay.subscriptions where deleted_at is null";
}

/// How many of a subscription's oldest unreadable events are read by number.
const MAX_NAMED: i32 = 5;

/// The unreadable events of one subscription.
#[derive(Debug, FromRow)]
pub struct UnreadableFacts {
    pub id: SubscriptionId,
    pub name: String,
    pub source: String,
    /// The number of events; 1001 means more than 1000.
    pub count: i64,
    /// When the oldest was received.
    pub since: OffsetDateTime,
    /// The sequences of the oldest few.
    pub oldest_sequences: Vec<i64>,
    pub first: i64,
    pub last: i64,
}

/// Reads the facts of those of the subscriptions that have unreadable events up to `last_sequence`.
pub(crate) async fn facts(
    db: &Connection,
    subscription_ids: &[&SubscriptionId],
    last_sequence: i64,
) -> Result<Vec<UnreadableFacts>, StoreError> {
    let query = query!(UNREADABLE_FACTS {
        subscription_ids,
        last_sequence,
        max_named: MAX_NAMED
    });
    Ok(db.list(query).await?)
}

/// The ids of all subscriptions that are not deleted.
pub(crate) async fn subscription_ids(db: &Connection) -> Result<Vec<SubscriptionId>, StoreError> {
    Ok(db.column(query!(SUBSCRIPTION_IDS)).await?)
}
