//! Passes the turns of ordering keys, at the start of a claim's second round trip.
//!
//! # Invariant: one request per key
//!
//! Of the unfinished deliveries of an ordering key (ADR 37), at most one has a due time: the code
//! says that it has the key's **turn**. The others are `pending` without a due time, and count
//! towards no limit. If none has the turn, a row in `changed_keys` tells the next claim to assign
//! it. The turn is assigned only under the cursor's lock, and only to the earliest unfinished
//! event.
//!
//! # Invariant: the newest event wins
//!
//! With `debounce` (ADR 51), a delivery waits for its period. A newer event with the same key
//! replaces a pending delivery. The new delivery inherits the old one's `Retry-After`, count of
//! failures and, if it is earlier, due time. A delivery is replaced only under the cursor's lock,
//! and only by a newer one, so the newest of a key is never dropped. Replays do not wait, replace
//! nothing and are not replaced.

use super::lock::LockedSubscription;
use super::{ADVANCE_KEYS, Error, read_rows};
use hooks_core::db::{Connection, FromRow};
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::query;

/// How many deliveries of a subscription were replaced while its turns were passed (invariant
/// "the newest event wins").
#[derive(Debug, FromRow)]
pub struct Replacements {
    pub subscription_id: SubscriptionId,
    /// The name of the subscription.
    pub name: String,
    pub count: i64,
}

/// `advance_keys.sql` with its parameters, ready to be sent.
#[derive(Debug)]
pub struct KeyAdvance {
    subscription_ids: Vec<SubscriptionId>,
    debounced_ids: Vec<SubscriptionId>,
}

impl KeyAdvance {
    /// Prepares the statement. Returns None if no subscription has keys.
    pub async fn prepare(
        connection: &Connection,
        locked: &[LockedSubscription],
    ) -> Result<Option<Self>, Error> {
        // This includes those for which no changed key was measured, because results change keys
        // without the lock.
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

    /// Gives the turn to the next delivery of each ordering key in `changed_keys` (invariant
    /// "one request per key"). Sends everything when it is first polled.
    pub async fn run(
        &self,
        connection: &Connection,
        protocol: i32,
    ) -> Result<Vec<Replacements>, Error> {
        let query = query!(ADVANCE_KEYS {
            protocol,
            subscription_ids: self.subscription_ids,
            debounced_ids: self.debounced_ids,
        });

        // If the first pass takes a turn away, the second gives it to another delivery. Asking
        // whether it is needed would cost more than running it.
        let (first, second) = tokio::join!(
            biased;
            connection.rows(query),
            connection.rows(query),
        );
        read_rows([first, second])
    }
}
