//! The status of subscriptions.

use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_inspector_api::push::Subscription;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use hooks_push_api::BlockedKey;
use hooks_push_api::settings::{StoredSettings, SubscriptionSettings};
use std::collections::HashMap;
use time::OffsetDateTime;
use uuid::Uuid;

hooks_postgres::statements! {
    PAGE = include_str!("status_page.sql");

    OPEN_REQUESTS =
        "select count(*) as requests from hooks_relay.deliveries
         where subscription_id = $id and state = 'processing'";

    /// A delivery with its subscription's ordering key. Leaves out replays from another source,
    /// because the caller may not be allowed to see those events.
    KEYED_DELIVERY =
        "select delivery.subscription_id, delivery.source, delivery.sequence, delivery.key_hash,
             subscription.ordering_key
         from hooks_relay.deliveries delivery
         join hooks_relay.subscriptions subscription
             on subscription.id = delivery.subscription_id and subscription.source = delivery.source
         where delivery.id = $id and subscription.ordering_key is not null";

    ACTIVITY = include_str!("status.sql");
    BLOCKED_KEYS =
        "select delivery_id, sequence, since as failing_since, waiting, null::text as key
         from hooks_relay.blocked_keys($subscription_id)";
}

/// What a subscription is sending, and how its newest attempts went.
#[derive(Debug, Clone, Default, FromRow)]
pub struct Activity {
    /// Requests being sent now.
    pub in_flight: i32,
    /// Requests that may start now.
    pub capacity: i32,
    /// When the first open delivery is due; None if there is none.
    pub next_due: Option<OffsetDateTime>,
    /// Seconds since `next_due` by the database's clock, or negative if it is in the future.
    pub due_seconds: Option<f64>,
    /// Whether that delivery waits only for the period of `debounce`.
    pub waits_for_period: bool,
    /// How many of the newest deliveries were tried.
    pub tried: i64,
    /// How many of them were delivered.
    pub delivered: i64,
    /// How many attempts the newest deliveries had.
    pub attempts: i64,
    /// How many of these attempts succeeded.
    pub succeeded: i64,
    /// The median of their durations, in milliseconds.
    pub median_ms: Option<f64>,
    /// The 95th percentile of their durations, in milliseconds.
    pub p95_ms: Option<f64>,
    /// In an ordered subscription: the delivery that blocks all others.
    pub blocked_by: Option<DeliveryId>,
    /// The sequence of that delivery's event.
    pub blocked_by_sequence: Option<i64>,
}

/// Reads the activity of these subscriptions. Missing ones are left out.
///
/// Results and durations come from the newest `limit` deliveries of each.
///
/// # Errors
/// If a statement fails.
pub async fn activity(
    db: &Connection,
    ids: &[&SubscriptionId],
    limit: i64,
) -> Result<HashMap<SubscriptionId, Activity>, StoreError> {
    let mut activities = HashMap::new();
    for row in db.rows(query!(ACTIVITY { ids, limit })).await? {
        let id = row.try_get("subscription_id")?;
        activities.insert(id, Activity::try_from_row(&row)?);
    }
    Ok(activities)
}

/// Counts the deliveries of a subscription that are being sent.
///
/// # Errors
/// If the statement fails.
pub async fn open_requests(db: &Connection, id: &SubscriptionId) -> Result<i64, StoreError> {
    Ok(db.value(query!(OPEN_REQUESTS { id })).await?)
}

/// A subscription as lists show it.
#[derive(Debug, FromRow)]
pub struct ListedSubscription {
    /// Id of the subscription.
    pub id: SubscriptionId,
    /// Name of its source.
    pub source: String,
    /// Its settings, in which the URL is not masked.
    #[from_row(from = "StoredSettings")]
    pub settings: SubscriptionSettings,
    /// Whether it has a filter but no stored delivery. The filter may match nothing, so the list
    /// must not show the subscription as healthy.
    pub has_no_match: bool,
    /// The number of subscriptions on all pages.
    pub total: i64,
}

/// Reads the rows at `positions` in the list of subscriptions. The list starts with `first_ids`,
/// and the other subscriptions follow by name.
///
/// # Errors
/// If a statement fails.
pub async fn page(
    db: &Connection,
    source: Option<&str>,
    visible: Option<&[String]>,
    first_ids: &[&SubscriptionId],
    positions: std::ops::Range<i64>,
) -> Result<Vec<ListedSubscription>, StoreError> {
    let limit = positions.end - positions.start;
    let query = query!(PAGE {
        first_ids,
        source,
        visible,
        limit,
        offset: positions.start
    });
    Ok(db.list(query).await?)
}

/// Where to find the ordering key of a delivery.
#[derive(Debug, FromRow)]
pub(crate) struct KeyedDelivery {
    pub subscription_id: SubscriptionId,
    pub source: String,
    pub sequence: i64,
    pub key_hash: Option<Uuid>,
    pub ordering_key: Vec<String>,
}

pub(crate) async fn keyed_delivery(
    db: &Connection,
    id: &DeliveryId,
) -> Result<Option<KeyedDelivery>, StoreError> {
    Ok(db.find(query!(KEYED_DELIVERY { id })).await?)
}

/// Lists up to 20 ordering keys whose deliveries wait behind a failing one, without the keys'
/// values.
///
/// # Errors
/// If a statement fails.
pub(crate) async fn blocked_keys(
    db: &Connection,
    subscription: &Subscription,
) -> Result<Vec<BlockedKey>, StoreError> {
    if !subscription.settings.has_keys() {
        return Ok(Vec::new());
    }
    Ok(db
        .list(query!(BLOCKED_KEYS {
            subscription_id: subscription.id
        }))
        .await?)
}
