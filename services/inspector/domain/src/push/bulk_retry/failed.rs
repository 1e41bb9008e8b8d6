//! The failed deliveries of a step. They may be older than their subscription's filter or ordering
//! key, so their events are read again. That happens before the subscription is locked, because the
//! lock blocks claims.

use super::summary::QueuedEvent;
use super::{CHECK_TIME, RetrySettings};
use crate::push::deliveries::StoredDelivery;
use crate::push::error::OperatorError;
use crate::push::newest_of_keys::NewestEventPerKey;
use crate::push::recipients::{EventAddress, Recipient};
use crate::push::store::statements::{FIND_FAILED, RETRY_PICKED};
use hooks_core::FieldError;
use hooks_core::event::delivery::DeliveryId;
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, query};
use std::collections::{BTreeMap, HashSet};
use std::time::Instant;
use tokio_postgres::types::Json;
use uuid::Uuid;

/// The failed deliveries that one transaction retries.
pub(super) struct FailedDeliveries {
    /// How many of the requested ids this covers. The rest has to wait for the next transaction.
    pub covered: usize,
    recipient: Recipient,
    /// The deliveries by the day and the source of their events. Each group takes one statement.
    groups: BTreeMap<(Day, String), Vec<StoredDelivery>>,
    /// The recomputed key hashes, by the id of the delivery. `None` stands for an event without an
    /// ordering key.
    key_hashes: BTreeMap<String, Option<Uuid>>,
    /// Finds the deliveries that newer events replace. Empty without `debounce`.
    newest: NewestEventPerKey,
}

impl FailedDeliveries {
    /// Reads as many of the deliveries `ids` as time allows, and at least one.
    pub async fn read(
        db: &Connection,
        settings: &RetrySettings,
        recipient: Recipient,
        ids: &[DeliveryId],
    ) -> Result<Self, OperatorError> {
        let deliveries: Vec<StoredDelivery> = db.list(query!(FIND_FAILED { ids })).await?;

        let has_keys = recipient.key_rule().is_some();
        let reads_events = has_keys || settings.skips_excluded && recipient.reads_events();
        let mut addresses = Vec::new();
        for delivery in &deliveries {
            if reads_events && delivery.needs_recheck(&recipient) {
                addresses.push(EventAddress {
                    source: &delivery.source,
                    sequence: delivery.sequence,
                    received_at: delivery.received_at,
                });
            }
        }
        let deadline = Some(Instant::now() + CHECK_TIME);
        let examined = recipient.examine_stored(db, &addresses, deadline).await?;
        let mut examined = examined.into_iter();

        let mut failed = Self {
            covered: ids.len(),
            recipient,
            groups: BTreeMap::new(),
            key_hashes: BTreeMap::new(),
            newest: NewestEventPerKey::default(),
        };
        for mut delivery in deliveries {
            if reads_events && delivery.needs_recheck(&failed.recipient) {
                let Some(event) = examined.next() else {
                    failed.covered = ids.iter().take_while(|id| **id != delivery.id).count();
                    break;
                };
                let Some(event) = event else { continue };
                if settings.skips_excluded && !event.is_match {
                    continue;
                }

                if has_keys {
                    delivery.key_hash = event.key_hash;
                    let id = delivery.id.to_string();
                    failed.key_hashes.insert(id, event.key_hash);
                }
            }
            failed.add(settings, delivery);
        }

        failed.newest.read(db, &failed.recipient.id).await?;
        Ok(failed)
    }

    fn add(&mut self, settings: &RetrySettings, delivery: StoredDelivery) {
        let can_be_replaced =
            self.recipient.is_debounced && !settings.is_by_id && !delivery.from_other_source;
        if can_be_replaced && let Some(key_hash) = delivery.key_hash {
            self.newest.add(&delivery.id, key_hash, delivery.sequence);
        }

        let day = Day::containing(delivery.received_at);
        let source = delivery.source.clone();
        self.groups.entry((day, source)).or_default().push(delivery);
    }

    /// Fails if the ordering key or `debounce` has changed since the deliveries were read. The
    /// subscription must be locked, as for the other methods.
    pub async fn check_key_rule(&self, db: &Connection) -> Result<(), OperatorError> {
        let recipient = &self.recipient;
        let current = Recipient::find(db, &recipient.id).await?;
        if current.key_rule() != recipient.key_rule()
            || current.is_debounced != recipient.is_debounced
        {
            let message = "its ordering key has just changed; continue the retry";
            return Err(FieldError::new("subscription", message).into());
        }
        Ok(())
    }

    /// Marks the deliveries whose key has a newer event as replaced, and returns their number.
    pub async fn replace_older(&mut self, db: &Connection) -> Result<i64, OperatorError> {
        self.newest.replace_older(db, &self.recipient.id).await
    }

    /// Makes the deliveries among `wanted` due, if they are still failed. Returns their events.
    pub async fn retry(
        &self,
        db: &Connection,
        wanted: Vec<DeliveryId>,
    ) -> Result<Vec<QueuedEvent>, OperatorError> {
        let wanted: HashSet<DeliveryId> = wanted.into_iter().collect();
        let mut queued = Vec::new();

        for ((day, source), group) in &self.groups {
            let mut ids = Vec::new();
            let mut sequences = Vec::new();
            for delivery in group {
                if wanted.contains(&delivery.id) {
                    ids.push(&delivery.id);
                    sequences.push(delivery.sequence);
                }
            }

            let rows: Vec<QueuedEvent> = db
                .list(query!(RETRY_PICKED {
                    ids,
                    source,
                    sequences,
                    day_start: day.start(),
                    day_end: day.end(),
                    key_hashes: Json(&self.key_hashes)
                }))
                .await?;
            queued.extend(rows);
        }

        Ok(queued)
    }
}
