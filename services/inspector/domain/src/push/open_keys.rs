//! Gives open deliveries their keys when `ordered` changes to an ordering key or to `debounce`.
//! Later events would otherwise overtake them (ADR 37).

use super::error::OperatorError;
use super::recipients::key_hash;
use super::store::statements::{ASSIGN_KEYS, OLDEST_OPEN};
use hooks_core::db::Connection;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::query;
use hooks_push_api::KeyRule;
use std::collections::BTreeMap;
use uuid::Uuid;

/// How many open deliveries get their keys when `ordered` is replaced. Each needs its event to be
/// read. Unless somebody has retried many, an ordered subscription has one, or with a filter 1,001.
pub const MAX_REKEYED: i64 = 2_000;

/// The keys of a subscription's open deliveries.
#[derive(Default)]
pub(super) struct OpenKeys {
    rule: Option<KeyRule>,
    /// By the id of the delivery. `None` is an event without a key.
    hashes: BTreeMap<String, Option<Uuid>>,
}

impl OpenKeys {
    /// Reads the keys that are not known yet. Call it before taking the lock on the cursor row, and
    /// again afterwards, for what has changed meanwhile. Without a rule, there are no keys.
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

    /// Stores the keys. Requires the lock.
    pub async fn assign(self, db: &Connection) -> Result<(), OperatorError> {
        if !self.hashes.is_empty() {
            let (ids, key_hashes): (Vec<_>, Vec<_>) = self.hashes.into_iter().unzip();
            db.run(query!(ASSIGN_KEYS { ids, key_hashes })).await?;
        }
        Ok(())
    }
}
