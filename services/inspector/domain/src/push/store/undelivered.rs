//! Reads failed and open deliveries, for the Failures and Waiting tabs. Each statement starts from
//! a partial index, so the number of delivered events does not matter.

use crate::event_log::store::events::ListPosition;
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_inspector_api::push::MAX_COUNTED;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use time::OffsetDateTime;

hooks_postgres::statements! {
    FAILED = include_str!("listed_failed.sql");
    DUE = include_str!("listed_due.sql");
    OPEN = include_str!("listed_open.sql");

    /// Which of the requested events have a delivery to their subscription, as 1-based array
    /// indexes.
    WITH_DELIVERY =
        "select requested.place
         from unnest($subscription_ids::text[], $sources::text[], $sequences::bigint[])
             with ordinality as requested (subscription_id, source, sequence, place)
         cross join lateral (
             select from hooks_relay.deliveries
             where subscription_id = requested.subscription_id and source = requested.source
                 and sequence = requested.sequence
             limit 1
         ) delivery";

    /// Counts the events that a subscription's filter could not read, up to `$limit`.
    COUNT_UNREADABLE =
        "select count(*) from (
             select from hooks_relay.unreadable_events
             where subscription_id = $subscription_id
             limit $limit::bigint
         ) unreadable";

    /// Which of the subscriptions have had events of these other sources replayed to them.
    WITH_REPLAYS_FROM =
        "select requested.id
         from unnest($subscription_ids::text[]) as requested (id)
         cross join lateral (
             select from hooks_relay.deliveries
             where from_other_source and source = any($sources::text[])
                 and subscription_id = requested.id
             order by source
             limit 1
         ) delivery";
}

/// A delivery that has failed or is open.
#[derive(Debug, FromRow)]
pub struct UndeliveredRow {
    /// Id of the delivery.
    pub id: DeliveryId,
    /// Id of its subscription.
    pub subscription_id: SubscriptionId,
    /// Name of the event's source.
    pub source: String,
    /// Number of the event within its source.
    pub sequence: i64,
    /// When the event was received.
    pub received_at: OffsetDateTime,
    /// State of the delivery.
    pub state: DeliveryState,
    /// When it is due, or when its lease ends. None while it waits behind the head of its ordering
    /// key.
    pub due_at: Option<OffsetDateTime>,
    /// Its attempts and unsent failures since it was created, or last retried by an operator.
    pub retry_budget_used: i32,
}

impl UndeliveredRow {
    /// Whether the delivery has failed before, and its next attempt is planned or under way. The
    /// parameter `$retrying` of the bulk statements means the same.
    pub fn is_retrying(&self) -> bool {
        !self.state.is_final() && self.retry_budget_used > 0 && self.due_at.is_some()
    }

    /// The position of its event in a list.
    pub fn position(&self) -> ListPosition {
        ListPosition {
            at: self.received_at,
            source: self.source.clone(),
            sequence: self.sequence,
        }
    }
}

/// Reads up to [`MAX_COUNTED`] failed deliveries before an id, the newest first.
///
/// # Errors
/// If a statement fails.
pub async fn failed(
    db: &Connection,
    subscription_ids: &[&SubscriptionId],
    before_id: Option<&str>,
) -> Result<Vec<UndeliveredRow>, StoreError> {
    let limit = MAX_COUNTED;
    Ok(db
        .list(query!(FAILED {
            subscription_ids,
            before_id,
            limit
        }))
        .await?)
}

/// Reads up to [`MAX_COUNTED`] open deliveries that are due before a time, the latest first.
///
/// # Errors
/// If a statement fails.
pub async fn due(
    db: &Connection,
    subscription_ids: &[&SubscriptionId],
    due_before: Option<OffsetDateTime>,
) -> Result<Vec<UndeliveredRow>, StoreError> {
    let limit = MAX_COUNTED;
    Ok(db
        .list(query!(DUE {
            subscription_ids,
            due_before,
            limit
        }))
        .await?)
}

/// Reads about [`MAX_COUNTED`] open deliveries below a position in the list, newest event first.
/// `from` does not apply to deliveries that are being sent.
///
/// # Errors
/// If a statement fails.
pub async fn open(
    db: &Connection,
    subscription_ids: &[&SubscriptionId],
    from: Option<OffsetDateTime>,
    until: Option<OffsetDateTime>,
    below: Option<&ListPosition>,
) -> Result<Vec<UndeliveredRow>, StoreError> {
    let position_at = below.map(|position| position.at);
    let position_source = below.map(|position| &position.source);
    let position_sequence = below.map(|position| position.sequence);
    let limit = MAX_COUNTED;

    let query = query!(OPEN {
        subscription_ids,
        from,
        until,
        position_at,
        position_source,
        position_sequence,
        limit
    });
    Ok(db.list(query).await?)
}

/// Counts the events that a subscription's filter could not read, up to [`MAX_COUNTED`] and one.
///
/// # Errors
/// If a statement fails.
pub async fn count_unreadable(
    db: &Connection,
    subscription_id: &SubscriptionId,
) -> Result<i64, StoreError> {
    let limit = MAX_COUNTED + 1;
    let query = query!(COUNT_UNREADABLE {
        subscription_id,
        limit
    });
    Ok(db.value(query).await?)
}

/// Says for each subscription and event whether there is a delivery, in any state.
///
/// # Errors
/// If a statement fails.
pub async fn have_delivery(
    db: &Connection,
    pairs: &[(&SubscriptionId, &ListPosition)],
) -> Result<Vec<bool>, StoreError> {
    let subscription_ids: Vec<_> = pairs.iter().map(|(id, _)| *id).collect();
    let sources: Vec<_> = pairs.iter().map(|(_, event)| &event.source).collect();
    let sequences: Vec<_> = pairs.iter().map(|(_, event)| event.sequence).collect();
    let query = query!(WITH_DELIVERY {
        subscription_ids,
        sources,
        sequences
    });

    let mut answers = vec![false; pairs.len()];
    for place in db.column::<i64>(query).await? {
        answers[place as usize - 1] = true;
    }
    Ok(answers)
}

/// Finds out which of the subscriptions have had events of these other sources replayed to them.
///
/// # Errors
/// If a statement fails.
pub async fn with_replays_from(
    db: &Connection,
    subscription_ids: &[&SubscriptionId],
    sources: &[String],
) -> Result<Vec<SubscriptionId>, StoreError> {
    let query = query!(WITH_REPLAYS_FROM {
        subscription_ids,
        sources
    });
    Ok(db.column(query).await?)
}
