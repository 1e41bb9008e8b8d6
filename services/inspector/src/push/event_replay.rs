//! Replays a stored event of any age to push subscriptions and to connected listeners.

use super::error::OperatorError;
use super::filter::exclusions;
use super::store::statements::*;
use super::subscriptions;
use super::transaction::lock_live;
use crate::event_log::store::events;
use hooks_api::events::{PushTargets, ReplayResult, ReplayTargets};
use hooks_api::push::Subscription;
use hooks_api::{DeliveryId, SubscriptionId};
use hooks_core::audit::{Actor, Entry, record};
use hooks_core::db::{Connection, notify_once, transaction};
use hooks_core::event_days::day_containing;
use hooks_core::ids;
use serde_json::json;
use std::collections::HashMap;
use time::OffsetDateTime;

/// Replays an event.
///
/// # Errors
/// [`OperatorError::InFlight`] if the only subscription is already sending it. Of several, such ones are skipped.
/// [`OperatorError::EventErased`] if the event was erased.
pub async fn replay_event(
    db: &Connection,
    actor: &Actor,
    source: &str,
    sequence: i64,
    targets: &ReplayTargets,
) -> Result<ReplayResult, OperatorError> {
    let received_at = find(db, source, sequence).await?;
    let (ids, filtered_out) = match &targets.push {
        PushTargets::None => (Vec::new(), Vec::new()),
        PushTargets::All => matching(db, source, sequence).await?,
        PushTargets::Only(ids) => (ids.clone(), Vec::new()),
    };
    let mut replayed = ReplayResult { listeners: targets.listeners, filtered_out, ..ReplayResult::default() };
    for id in &ids {
        match push_found(db, actor, id, (source, sequence, received_at)).await {
            Ok(delivery) => replayed.deliveries.push(delivery),
            Err(OperatorError::InFlight) if ids.len() > 1 => replayed.in_flight.push(id.clone()),
            Err(error) => return Err(error),
        }
    }
    if targets.listeners {
        to_listeners(db, actor, source, sequence, received_at).await?;
        notify_once(db, "!replay").await;
    }
    if !replayed.deliveries.is_empty() {
        notify_once(db, "!push").await;
    }
    Ok(replayed)
}

/// The ids of the subscriptions whose filter matches the event, and of all others.
async fn matching(
    db: &Connection,
    source: &str,
    sequence: i64,
) -> Result<(Vec<SubscriptionId>, Vec<SubscriptionId>), OperatorError> {
    let all = subscriptions::list(db, Some(source)).await?;
    let mut excluded = HashMap::new();
    if all.iter().any(|subscription| subscription.settings.r#where.is_some())
        && let Some((event, _)) = events::show(db, source, sequence, i64::MAX).await?
    {
        excluded = exclusions(event, &all).await;
    }
    let (others, matching): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|subscription| excluded.contains_key(&subscription.id));
    let ids = |all: Vec<Subscription>| all.into_iter().map(|subscription| subscription.id).collect();
    Ok((ids(matching), ids(others)))
}

/// Queues an event for a subscription. Returns the id of the delivery.
async fn push_found(
    db: &Connection,
    actor: &Actor,
    subscription: &SubscriptionId,
    (source, sequence, received_at): (&str, i64, OffsetDateTime),
) -> Result<DeliveryId, OperatorError> {
    let id = ids::delivery_id(OffsetDateTime::now_utc());
    transaction(db, async {
        lock_live(db, subscription).await?;
        // An erasure may have held the lock.
        find(db, source, sequence).await?;
        let row = db.row(REPLAY_EVENT, &[&subscription, &id, &source, &sequence, &received_at]).await?;
        let delivery: DeliveryId = row.ok_or(OperatorError::InFlight)?.get("id");
        db.run(END_BACKOFF, &[&subscription]).await?;
        let details = json!({"source": source, "sequence": sequence, "delivery": delivery});
        record(db, actor, Entry::new("event.replay", subscription).details(details)).await?;
        Ok(delivery)
    })
    .await
}

async fn to_listeners(
    db: &Connection,
    actor: &Actor,
    source: &str,
    sequence: i64,
    received_at: OffsetDateTime,
) -> Result<(), OperatorError> {
    transaction(db, async {
        let head = db.row(LOCK_REPLAY_HEAD, &[]).await?;
        let number: i64 = head.map_or(1, |row| row.get("last_number"));
        db.run(INSERT_REPLAY_REQUEST, &[&number, &source, &sequence, &received_at, &actor.name]).await?;
        Ok::<_, OperatorError>(
            record(db, actor, Entry::new("event.replay_to_listeners", format!("{source}/{sequence}")))
                .await?,
        )
    })
    .await
}

/// When an event was received. Fails if it was erased. Reads only the day that contains its sequence.
async fn find(db: &Connection, source: &str, sequence: i64) -> Result<OffsetDateTime, OperatorError> {
    let missing = || OperatorError::NoEvent { source_name: source.to_owned(), sequence };
    let day = day_containing(db, source, sequence).await?.ok_or_else(missing)?;
    let row = db.row(FIND_EVENT, &[&source, &sequence, &day.start(), &day.end()]).await?;
    let row = row.ok_or_else(missing)?;
    if row.get("is_erased") {
        return Err(OperatorError::EventErased { source_name: source.to_owned(), sequence });
    }
    Ok(row.get("received_at"))
}
