//! Applies a changed filter to the open deliveries, because a change covers every event that hasn't
//! arrived yet (docs/design/delivery.md#changing-a-filter).

use crate::event_log::store::events::{self, SearchHit};
use crate::push::cancelling::cancel;
use crate::push::error::OperatorError;
use crate::push::store::statements::{
    END_FAILING, EXCLUDE_PROCESSING, PENDING_DELIVERIES, PROCESSING_DELIVERIES,
};
use crate::store::audit::Actor;
use hooks_core::event::decode_headers;
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_core::timing::day::Day;
use hooks_filter::{Decision, Document, Filter};
use hooks_inspector_api::push::WaitingCount;
use hooks_postgres::{Connection, FromRow, query};
use hooks_server::body_memory;
use serde_json::Value;
use std::collections::HashMap;
use std::time::Instant;
use time::OffsetDateTime;

/// How many deliveries one statement lists.
const LISTED: i64 = 10_000;
/// How many events one statement reads.
const BATCH: usize = 500;

/// A change of a subscription's filter that may exclude events.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct FilterChange {
    old: Option<Filter>,
    new: Filter,
}

impl FilterChange {
    /// None if the filter stays, is removed, or is invalid and so is never saved.
    pub fn between(old: Option<&Value>, new: Option<&Value>) -> Option<Self> {
        let change = Self {
            old: old.and_then(|filter| Filter::try_from(filter).ok()),
            new: Filter::try_from(new?).ok()?,
        };
        (change.old.as_ref() != Some(&change.new)).then_some(change)
    }

    /// Whether an event that has no delivery yet would have got one, or been kept for a decision,
    /// and now is excluded.
    pub fn drops(&self, event: &Document) -> bool {
        let excludes = |filter: &Filter| filter.decide(event) == Decision::Excluded;
        excludes(&self.new) && !self.old.as_ref().is_some_and(excludes)
    }

    fn cancels(&self, delivery: &OpenDelivery, hit: &SearchHit) -> bool {
        let headers = decode_headers(&hit.headers);
        let event = Document::event(&hit.filter_input(&headers));

        let ignores_filter = delivery.may_ignore_filter
            && (self.old.as_ref()).is_some_and(|old| !old.matches(&event));
        self.new.decide(&event) == Decision::Excluded && !ignores_filter
    }
}

#[derive(Debug, Clone, FromRow)]
struct OpenDelivery {
    id: DeliveryId,
    source: String,
    sequence: i64,
    received_at: OffsetDateTime,
    /// Whether an operator has sent it again without a filter having matched it.
    may_ignore_filter: bool,
}

impl OpenDelivery {
    fn is_read_with(&self, next: &Self) -> bool {
        self.source == next.source
            && self.sequence < next.sequence
            && Day::containing(self.received_at) == Day::containing(next.received_at)
    }
}

/// The open deliveries that a change excludes.
#[derive(Default)]
pub(super) struct ExcludedDeliveries {
    change: Option<FilterChange>,
    /// Whether each delivery that has been examined is excluded.
    examined: HashMap<DeliveryId, bool>,
    /// The excluded ones that were pending at the last [`Self::read`].
    pending: Vec<DeliveryId>,
    /// The excluded ones that were being sent then.
    processing: Vec<DeliveryId>,
}

impl ExcludedDeliveries {
    /// Examines the deliveries that are not known yet, and counts the excluded pending ones. Call
    /// it before locking the subscription, to do the slow work, and again under the lock.
    pub async fn read(
        &mut self,
        db: &Connection,
        subscription_id: &SubscriptionId,
        change: Option<FilterChange>,
        deadline: Instant,
    ) -> Result<WaitingCount, OperatorError> {
        if self.change != change {
            self.examined.clear();
        }
        self.change = change;
        self.pending.clear();
        self.processing.clear();
        let Some(change) = &self.change else {
            return Ok(WaitingCount::default());
        };

        // In this order, a delivery whose attempt fails in between is listed.
        let processing: Vec<OpenDelivery> = db
            .list(query!(PROCESSING_DELIVERIES { subscription_id }))
            .await?;
        let pending = list_pending(db, subscription_id).await?;
        let mut unknown = [&processing[..], &pending].concat();
        unknown.retain(|delivery| !self.examined.contains_key(&delivery.id));

        let mut rest = &unknown[..];
        while Instant::now() < deadline
            && let Some(next) = rest[..rest.len().min(BATCH)]
                .chunk_by(OpenDelivery::is_read_with)
                .next()
        {
            let results = examine(db, change, next).await?;
            rest = &rest[results.len()..];
            self.examined.extend(results);
        }

        let excluded = |deliveries: Vec<OpenDelivery>| {
            let ids = deliveries.into_iter().map(|delivery| delivery.id);
            ids.filter(|id| self.examined.get(id) == Some(&true))
                .collect()
        };
        (self.pending, self.processing) = (excluded(pending), excluded(processing));
        Ok(WaitingCount {
            events: self.pending.len() as i64,
            unchecked: rest.len() as i64,
        })
    }

    /// Cancels the pending ones now, and the others if their request fails. The subscription must
    /// have been locked since the last [`Self::read`].
    pub async fn cancel(
        &self,
        db: &Connection,
        actor: &Actor,
        subscription_id: &SubscriptionId,
    ) -> Result<(), OperatorError> {
        let mut ids = self.pending.clone();
        if !self.processing.is_empty() {
            let query = query!(EXCLUDE_PROCESSING {
                ids: self.processing
            });
            // Those that weren't marked have ended meanwhile, and may be pending again.
            if db.run(query).await? < self.processing.len() as u64 {
                ids.extend_from_slice(&self.processing);
            }
        }

        if !ids.is_empty() {
            cancel(db, actor, subscription_id, &ids, &[DeliveryState::Pending]).await?;
            db.run(query!(END_FAILING { subscription_id })).await?;
        }
        Ok(())
    }
}

async fn list_pending(
    db: &Connection,
    subscription_id: &SubscriptionId,
) -> Result<Vec<OpenDelivery>, OperatorError> {
    let mut all: Vec<OpenDelivery> = Vec::new();
    loop {
        // Events of different sources can share a position, so each page repeats the last one.
        let last = all.last().map(|last| (last.received_at, last.sequence));
        let (received_at, sequence) = last.unwrap_or((OffsetDateTime::UNIX_EPOCH, 0));
        while all
            .pop_if(|one| Some((one.received_at, one.sequence)) == last)
            .is_some()
        {}

        let query = query!(PENDING_DELIVERIES {
            subscription_id,
            received_at,
            sequence,
            limit: LISTED
        });
        let page: Vec<OpenDelivery> = db.list(query).await?;
        let is_last = page.len() < LISTED as usize;
        all.extend(page);
        if is_last {
            return Ok(all);
        }
    }
}

/// Says for the first of these deliveries, and at least one, whether the change cancels them. Their
/// events are of one source and one day, and ascend.
async fn examine(
    db: &Connection,
    change: &FilterChange,
    deliveries: &[OpenDelivery],
) -> Result<Vec<(DeliveryId, bool)>, OperatorError> {
    let mut deliveries = deliveries.to_vec();
    let first = &deliveries[0];
    let day = Day::containing(first.received_at);
    let ranges = Vec::from_iter(deliveries.iter().map(|one| one.sequence..=one.sequence));

    let _permit = body_memory::large_body_permit().await;
    let (hits, is_cut) = events::oldest(db, day, &first.source, &ranges, BATCH as i64).await?;
    if is_cut && let Some(last) = hits.last() {
        deliveries.retain(|delivery| delivery.sequence <= last.row.sequence);
    }

    // Parsing large bodies takes a while, which must not hold up other requests.
    let change = change.clone();
    let task = tokio::task::spawn_blocking(move || {
        let stored = hits.iter().filter(|hit| hit.row.erased_at.is_none());
        let stored: HashMap<i64, &SearchHit> = stored.map(|hit| (hit.row.sequence, hit)).collect();
        let judge = |delivery: OpenDelivery| {
            let hit = stored.get(&delivery.sequence);
            let is_excluded = hit.is_some_and(|hit| change.cancels(&delivery, hit));
            (delivery.id, is_excluded)
        };
        deliveries.into_iter().map(judge).collect()
    });
    Ok(task.await.expect("filters do not panic"))
}
