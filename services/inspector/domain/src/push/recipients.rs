//! Applies a subscription's filter and ordering key to stored events, before they are replayed or
//! retried (ADR 33).

use super::error::OperatorError;
use super::store::statements::{RECIPIENT, RECIPIENTS};
use crate::event_log::filter_input;
use crate::event_log::store::events;
use hooks_core::db::{Connection, FromRow};
use hooks_core::event::body_memory;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::query;
use hooks_filter::{Decision, Document, Filter};
use hooks_push_api::{KeyRule, OrderingKey};
use serde_json::Value;
use uuid::Uuid;

/// A subscription with its filter and its ordering key.
#[derive(Debug, Clone, FromRow)]
pub struct Recipient {
    /// Id of the subscription.
    pub id: SubscriptionId,
    /// Identifies the current filter and ordering key, and changes whenever either of them does.
    pub filter_id: Option<Uuid>,
    filter: Option<Value>,
    /// The paths of the fields that make up the ordering key.
    ordering_key: Option<Vec<String>>,
    pub(super) is_debounced: bool,
}

impl Recipient {
    /// Reads a subscription. Fails if it is deleted.
    pub(super) async fn find(db: &Connection, id: &SubscriptionId) -> Result<Self, OperatorError> {
        let recipient = Self::find_optional(db, id).await?;
        recipient.ok_or_else(|| OperatorError::NoSubscription(id.clone()))
    }

    /// Reads a subscription. None if it is deleted.
    pub(super) async fn find_optional(
        db: &Connection,
        subscription_id: &SubscriptionId,
    ) -> Result<Option<Self>, OperatorError> {
        Ok(db.find(query!(RECIPIENT { subscription_id })).await?)
    }

    /// Reads all subscriptions of a source that are not deleted.
    pub(super) async fn all(db: &Connection, source: &str) -> Result<Vec<Self>, OperatorError> {
        Ok(db.list(query!(RECIPIENTS { source })).await?)
    }

    /// Whether the subscription has a filter or an ordering key, so that events must be read with
    /// their headers and bodies.
    pub fn reads_events(&self) -> bool {
        self.filter.is_some() || self.ordering_key.is_some()
    }

    /// Applies the subscription's filter to a parsed event. Without a filter, every event matches,
    /// and an invalid filter excludes all.
    pub fn decide(&self, document: &Document) -> Decision {
        let Some(filter) = &self.filter else {
            return Decision::Match;
        };
        Filter::try_from(filter).map_or(Decision::Excluded, |filter| filter.decide(document))
    }

    /// The rule that gives the subscription's deliveries their ordering keys, if they have any.
    pub(super) fn key_rule(&self) -> Option<KeyRule> {
        let ordering_key = self.ordering_key.clone().map(OrderingKey::from);
        KeyRule::new(ordering_key, self.is_debounced)
    }

    /// The `key_hash` for a delivery of a parsed event.
    pub fn key_hash_of(&self, document: &Document) -> Option<Uuid> {
        self.key_rule()?.hash(&self.id, document)
    }

    /// Reads the event, and computes the `key_hash` for its delivery.
    pub(super) async fn key_hash(
        &self,
        db: &Connection,
        source: &str,
        sequence: i64,
    ) -> Result<Option<Uuid>, OperatorError> {
        match self.key_rule() {
            Some(rule) => key_hash(db, &self.id, &rule, source, sequence).await,
            None => Ok(None),
        }
    }

    /// Reads the event, and checks whether the subscription's filter matches it. Returns false if
    /// the filter or the event cannot be read.
    pub(super) async fn matches(
        &self,
        db: &Connection,
        source: &str,
        sequence: i64,
    ) -> Result<bool, OperatorError> {
        if self.filter.is_none() {
            return Ok(true);
        }

        let _permit = body_memory::large_body_permit().await;
        let Some((event, _)) = events::show(db, source, sequence, i64::MAX).await? else {
            return Ok(false);
        };

        // Parsing a large body takes a while, which must not hold up other requests.
        let recipient = self.clone();
        let task = tokio::task::spawn_blocking(move || {
            let document = Document::event(&filter_input(&event));
            recipient.decide(&document).is_match()
        });
        Ok(task.await.expect("filters do not panic"))
    }
}

/// Reads an event, and computes the `key_hash` for its delivery to a subscription.
pub(super) async fn key_hash(
    db: &Connection,
    subscription: &SubscriptionId,
    rule: &KeyRule,
    source: &str,
    sequence: i64,
) -> Result<Option<Uuid>, OperatorError> {
    let _permit = body_memory::large_body_permit().await;
    let Some((event, _)) = events::show(db, source, sequence, i64::MAX).await? else {
        return Ok(None);
    };

    let id = subscription.clone();
    let rule = rule.clone();
    let task = tokio::task::spawn_blocking(move || {
        rule.hash(&id, &Document::event(&filter_input(&event)))
    });
    Ok(task.await.expect("keys do not panic"))
}
