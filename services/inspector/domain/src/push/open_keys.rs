//! Assigns ordering keys to a subscription's *open* deliveries (pending or being sent) when an
//! ordering key or `debounce` replaces `ordered`. Without keys, later events would overtake them
//! (docs/design/delivery.md#ordering-keys).

use super::error::OperatorError;
use super::recipients::key_hash;
use super::store::statements::{ASSIGN_KEYS, OLDEST_OPEN};
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, query};
use hooks_push_api::KeyRule;
use std::collections::BTreeMap;
use uuid::Uuid;

/// The maximum number of pending deliveries that get a key. It is limited because each delivery's
/// event must be read. Unless somebody has retried many deliveries, an ordered subscription has
/// only one open delivery, or up to 1,001 if it has a filter.
pub const MAX_REKEYED: i64 = 2_000;

/// The keys of a subscription's open deliveries.
#[derive(Default)]
pub(super) struct OpenDeliveryKeys {
    rule: Option<KeyRule>,
    /// The key hashes by delivery id. `None` stands for an event without a key.
    hashes: BTreeMap<String, Option<Uuid>>,
}

impl OpenDeliveryKeys {
    /// Computes the keys that are not known yet. Call it before locking the subscription, to do the
    /// slow work, and again under the lock, to cover what has changed. Does nothing without a
    /// `rule`.
    pub async fn read(
        &mut self,
        db: &Connection,
        subscription_id: &SubscriptionId,
        rule: Option<KeyRule>,
    ) -> Result<(), OperatorError> {
        if self.rule != rule {
            self.rule = rule;
            self.hashes.clear();
        }
        let Some(rule) = &self.rule else {
            return Ok(());
        };

        let query = query!(OLDEST_OPEN {
            subscription_id,
            limit: MAX_REKEYED
        });
        for row in db.rows(query).await? {
            let id: &str = row.get("id");
            if !self.hashes.contains_key(id) {
                let source = row.get("source");
                let hash = key_hash(db, subscription_id, rule, source, row.get("sequence")).await?;
                self.hashes.insert(id.to_owned(), hash);
            }
        }
        Ok(())
    }

    /// Stores the keys. The subscription must be locked.
    pub async fn assign(self, db: &Connection) -> Result<(), OperatorError> {
        if !self.hashes.is_empty() {
            let (ids, key_hashes): (Vec<_>, Vec<_>) = self.hashes.into_iter().unzip();
            db.run(query!(ASSIGN_KEYS { ids, key_hashes })).await?;
        }
        Ok(())
    }
}
