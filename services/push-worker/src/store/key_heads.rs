//! Advances ordering keys, which means choosing the delivery of each key that may be sent next.
//! This happens at the start of a claim's second round trip.
//!
//! # Invariant: one request per key
//!
//! Of the unfinished deliveries of an ordering key (docs/design/delivery.md#ordering-keys), at most
//! one has a due time: the **head of the key**. The others wait behind it. They are `pending`
//! without a due time, and count towards no limit. If a key has no head, a row in `changed_keys`
//! tells the next claim to choose one. A delivery becomes the head only under the lock on the
//! cursor row, and only if it has the key's earliest unfinished event.
//!
//! # Invariant: the newest event wins
//!
//! With `debounce` (docs/design/delivery.md#debounce), a new delivery waits for the debounce period
//! before it is sent. A newer event with the same key replaces a pending delivery. The new delivery
//! inherits the old delivery's `Retry-After` and count of failures, and also its due time if that
//! is earlier. A delivery is replaced only under the lock on the cursor row, and only by a newer
//! delivery, so the newest event of a key is never dropped. Replays do not wait, replace nothing
//! and are not replaced.

use super::lock::LockedSubscription;
use super::{ADVANCE_KEYS, Error, read_rows};
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, FromRow, query};

/// A subscription whose ordering keys the next claim must advance further.
#[derive(Debug, FromRow)]
pub struct UnsettledKeys {
    pub subscription_id: SubscriptionId,
    /// The name of the subscription.
    pub name: String,
    /// How many of its deliveries were replaced by newer ones (invariant "the newest event wins").
    pub replaced: i64,
}

/// `advance_keys.sql` with its parameters, ready to be sent.
#[derive(Debug)]
pub struct KeyAdvance {
    subscription_ids: Vec<SubscriptionId>,
    debounced_ids: Vec<SubscriptionId>,
}

impl KeyAdvance {
    /// Prepares the statement. Returns None if no subscription has ordering keys.
    pub async fn prepare(
        connection: &Connection,
        locked: &[LockedSubscription],
    ) -> Result<Option<Self>, Error> {
        // Include subscriptions that had no changed keys when they were measured. Recording a
        // result can change a key at any time, because it does not need the lock on the cursor row.
        let subscription_ids: Vec<SubscriptionId> = locked
            .iter()
            .filter(|subscription| subscription.has_key)
            .map(|subscription| subscription.id.clone())
            .collect();
        if subscription_ids.is_empty() {
            return Ok(None);
        }

        let debounced_ids = locked
            .iter()
            .filter(|subscription| subscription.is_debounced)
            .map(|subscription| subscription.id.clone())
            .collect();
        connection.statement(ADVANCE_KEYS).await?;
        Ok(Some(Self {
            subscription_ids,
            debounced_ids,
        }))
    }

    /// Advances each ordering key in `changed_keys` (invariant "one request per key"). The future
    /// sends its statements when it is first polled, so the caller can pipeline others behind them.
    pub async fn run(
        &self,
        connection: &Connection,
        protocol: i32,
    ) -> Result<Vec<UnsettledKeys>, Error> {
        let query = query!(ADVANCE_KEYS {
            protocol,
            subscription_ids: self.subscription_ids,
            debounced_ids: self.debounced_ids,
        });

        if self.debounced_ids.is_empty() {
            return connection.list(query).await;
        }

        // A run that replaces deliveries of a key leaves its head as it is, even a wrong one. The
        // second run corrects that before the claim can take it.
        let (first, second) = tokio::join!(
            biased;
            connection.rows(query),
            connection.rows(query),
        );
        read_rows([first, second])
    }
}
