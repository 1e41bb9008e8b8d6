//! Applies a subscription's filter and ordering key to stored events, before they are replayed or
//! retried (docs/design/delivery.md#sending-again).

use super::error::OperatorError;
use super::store::statements::{RECIPIENT, RECIPIENTS};
use crate::event_log::filter_input;
use crate::event_log::store::events;
use hooks_core::Timestamp;
use hooks_core::event::decode_headers;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::timing::day::Day;
use hooks_filter::{Decision, Document, Filter};
use hooks_postgres::{Connection, FromRow, query};
use hooks_push_api::{KeyRule, OrderingKey};
use hooks_server::body_memory;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::HashMap;
use std::time::Instant;
use time::OffsetDateTime;
use uuid::Uuid;

/// Says where to find a stored event.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EventAddress<'a> {
    pub source: &'a str,
    pub sequence: i64,
    pub received_at: OffsetDateTime,
}

impl EventAddress<'_> {
    /// Whether one statement can read this event and then `next`.
    fn is_read_with(&self, next: &Self) -> bool {
        self.source == next.source
            && self.sequence < next.sequence
            && Day::containing(self.received_at) == Day::containing(next.received_at)
    }
}

/// An event with the results of one subscription's filter and ordering key.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct ExaminedEvent {
    /// Number of the event within its source.
    pub sequence: i64,
    /// When the event was received.
    pub received_at: Timestamp,
    /// Whether the filter matches it.
    pub is_match: bool,
    /// Whether it might match, but has a body that the filter cannot read.
    pub is_unreadable: bool,
    /// The hash of its ordering key, if it has one.
    pub key_hash: Option<Uuid>,
}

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

    /// Applies the subscription's filter and ordering key to a parsed event.
    pub fn examine(
        &self,
        sequence: i64,
        received_at: OffsetDateTime,
        document: &Document,
    ) -> ExaminedEvent {
        let decision = self.decide(document);
        let rule = self.key_rule();
        ExaminedEvent {
            sequence,
            received_at: Timestamp(received_at),
            is_match: decision.is_match(),
            is_unreadable: decision.is_unreadable(),
            key_hash: rule.and_then(|rule| rule.hash(&self.id, document)),
        }
    }

    /// Reads and examines events in the given order, as many with one statement as fit into memory.
    /// An event that no longer exists gives `None`.
    ///
    /// After `deadline`, it returns the results for the first events only, but for at least one.
    pub(super) async fn examine_stored(
        &self,
        db: &Connection,
        addresses: &[EventAddress<'_>],
        deadline: Option<Instant>,
    ) -> Result<Vec<Option<ExaminedEvent>>, OperatorError> {
        let mut examined = Vec::new();
        loop {
            let unread = &addresses[examined.len()..];
            let Some(next) = unread.chunk_by(EventAddress::is_read_with).next() else {
                return Ok(examined);
            };

            examined.extend(self.examine_next(db, next).await?);
            if deadline.is_some_and(|deadline| Instant::now() > deadline) {
                return Ok(examined);
            }
        }
    }

    /// Examines the first of these events, which are of one source and one day, and ascend.
    async fn examine_next(
        &self,
        db: &Connection,
        addresses: &[EventAddress<'_>],
    ) -> Result<Vec<Option<ExaminedEvent>>, OperatorError> {
        let first = &addresses[0];
        let day = Day::containing(first.received_at);
        let mut sequences: Vec<i64> = addresses.iter().map(|event| event.sequence).collect();
        let ranges: Vec<_> = sequences.iter().map(|&number| number..=number).collect();

        let _permit = body_memory::large_body_permit().await;
        let limit = ranges.len() as i64;
        let (hits, is_cut) = events::oldest(db, day, first.source, &ranges, limit).await?;
        if is_cut && let Some(last) = hits.last() {
            sequences.retain(|sequence| *sequence <= last.row.sequence);
        }

        // Parsing large bodies takes a while, which must not hold up other requests.
        let recipient = self.clone();
        let task = tokio::task::spawn_blocking(move || {
            let mut examined = HashMap::new();
            for hit in &hits {
                let headers = decode_headers(&hit.headers);
                let document = Document::event(&hit.filter_input(&headers));
                let event = recipient.examine(hit.row.sequence, hit.row.received_at, &document);
                examined.insert(event.sequence, event);
            }
            examined
        });

        let mut examined = task.await.expect("filters and keys do not panic");
        let in_order = sequences.iter().map(|sequence| examined.remove(sequence));
        Ok(in_order.collect())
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
