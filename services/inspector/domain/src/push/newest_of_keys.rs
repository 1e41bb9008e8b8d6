//! Finds the newest event for a set of ordering keys. With `debounce`, a bulk retry must not send a
//! failed event if its key has a newer one (docs/design/delivery.md#debounce).
//!
//! Finished deliveries are not indexed by key, because that would add a write to every recorded
//! result. So this module scans all of the subscription's deliveries after the oldest failed one.

use super::error::OperatorError;
use super::store::statements::{NEWEST_OF_KEYS, REPLACE_FAILED};
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_postgres::{Connection, FromRow, query};
use std::collections::HashMap;
use uuid::Uuid;

/// How many deliveries one statement reads, which keeps it far below the statement timeout.
const PAGE_SIZE: i64 = 20_000;

#[derive(Default)]
pub(super) struct NewestEventPerKey {
    failed: Vec<FailedDelivery>,
    /// The newest known sequence of each key.
    sequences: HashMap<Uuid, i64>,
    /// The sequence after which the scan continues. None while `failed` is empty.
    position: Option<i64>,
}

struct FailedDelivery {
    id: DeliveryId,
    key_hash: Uuid,
    sequence: i64,
}

#[derive(FromRow)]
struct KeyGroup {
    key_hash: Option<Uuid>,
    sequence: i64,
    count: i64,
}

impl NewestEventPerKey {
    /// Adds a failed delivery that a newer event may replace.
    pub fn add(&mut self, id: &DeliveryId, key_hash: Uuid, sequence: i64) {
        self.failed.push(FailedDelivery {
            id: id.clone(),
            key_hash,
            sequence,
        });
        self.sequences.entry(key_hash).or_default();
        self.position = Some(self.position.unwrap_or(sequence).min(sequence));
    }

    /// Scans up to the subscription's newest delivery. Call it before locking the subscription, so
    /// that little is left to read under the lock.
    pub async fn read(
        &mut self,
        db: &Connection,
        subscription_id: &SubscriptionId,
    ) -> Result<(), OperatorError> {
        let key_hashes: Vec<Uuid> = self.sequences.keys().copied().collect();

        while let Some(after_sequence) = self.position {
            let query = query!(NEWEST_OF_KEYS {
                subscription_id,
                key_hashes,
                after_sequence,
                limit: PAGE_SIZE
            });
            let groups: Vec<KeyGroup> = db.list(query).await?;

            let mut count = 0;
            for group in groups {
                count += group.count;
                self.position = self.position.max(Some(group.sequence));
                if let Some(key_hash) = group.key_hash {
                    self.sequences.insert(key_hash, group.sequence);
                }
            }
            if count < PAGE_SIZE {
                break;
            }
        }
        Ok(())
    }

    /// Marks failed deliveries as replaced if their key has a newer event, and returns how many it
    /// has marked. The subscription must be locked.
    pub async fn replace_older(
        &mut self,
        db: &Connection,
        subscription_id: &SubscriptionId,
    ) -> Result<i64, OperatorError> {
        // A few more deliveries may have been created before the lock was taken.
        self.read(db, subscription_id).await?;

        let mut ids = Vec::new();
        let mut newer_sequences = Vec::new();
        for failed in &self.failed {
            let newest = self.sequences[&failed.key_hash];
            if newest > failed.sequence {
                ids.push(&failed.id);
                newer_sequences.push(newest);
            }
        }
        if ids.is_empty() {
            return Ok(0);
        }

        let count = db
            .run(query!(REPLACE_FAILED {
                ids,
                newer_sequences
            }))
            .await?;
        Ok(count as i64)
    }
}
