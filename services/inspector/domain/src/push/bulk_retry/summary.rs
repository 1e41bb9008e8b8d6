//! What a retry has done.

use hooks_core::Timestamp;
use hooks_core::event::delivery::{DeliveryState, SubscriptionId};
use hooks_inspector_api::bulk_replay::{BATCH_EVENTS, ReplayedEvents};
use hooks_postgres::FromRow;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// The approximate maximum number of events in [`RetrySummary::queued`]. Their sequences take about
/// 8 MB.
const MAX_LISTED: i64 = 1_000_000;

/// The event of a delivery that a retry has queued.
#[derive(FromRow)]
pub(super) struct QueuedEvent {
    pub source: String,
    pub sequence: i64,
    pub received_at: OffsetDateTime,
}

/// What one step of a retry has done.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct StepResult {
    /// The state that the deliveries had before.
    state: DeliveryState,
    queued: Vec<ReplayedEvents>,
    replaced: i64,
    oldest: Option<Timestamp>,
    newest: Option<Timestamp>,
}

impl StepResult {
    pub fn new(
        subscription: &SubscriptionId,
        state: DeliveryState,
        mut events: Vec<QueuedEvent>,
        replaced: i64,
    ) -> Self {
        events.sort_by(|a, b| (&a.source, a.sequence).cmp(&(&b.source, b.sequence)));
        let by_source = events.chunk_by(|a, b| a.source == b.source);
        let batches = by_source.flat_map(|events| events.chunks(BATCH_EVENTS));
        let queued = batches.map(|batch| ReplayedEvents {
            source: batch[0].source.clone(),
            subscription: subscription.clone(),
            events: batch.iter().map(|event| event.sequence).collect(),
        });

        let times = || events.iter().map(|event| Timestamp(event.received_at));
        Self {
            state,
            queued: queued.collect(),
            replaced,
            oldest: times().min(),
            newest: times().max(),
        }
    }
}

/// What a retry did, or would do.
#[derive(Debug, Clone, Default)]
pub struct RetrySummary {
    /// The number of deliveries.
    pub count: i64,
    /// Their events, in batches that each fit into one request for results. Empty in a dry run.
    pub queued: Vec<ReplayedEvents>,
    /// How many of them are pending. The others have failed.
    pub pending: i64,
    /// How many failed deliveries were not retried, because a newer event has replaced them. A real
    /// retry leaves them out of `count`, but a dry run includes them there.
    pub replaced: i64,
    /// How many of the deliveries the subscription's current filter excludes.
    pub excluded: i64,
    /// How many more the filter may exclude, because there was no time to check their events.
    pub unchecked: i64,
    /// The warning for a dry run that includes failed deliveries of a subscription with `debounce`.
    pub resend_warning: Option<String>,
    /// When the oldest of the events was received.
    pub oldest: Option<OffsetDateTime>,
    /// When the newest of the events was received.
    pub newest: Option<OffsetDateTime>,
    /// How many of the selected deliveries the retry has not reached yet.
    pub remaining: i64,
}

impl RetrySummary {
    pub(super) fn add(&mut self, result: StepResult) {
        self.replaced += result.replaced;
        for Timestamp(at) in [result.oldest, result.newest].into_iter().flatten() {
            self.extend_period(at);
        }

        for batch in result.queued {
            let count = batch.events.len() as i64;
            if self.count < MAX_LISTED {
                self.queued.push(batch);
            }
            self.count += count;
            if result.state == DeliveryState::Pending {
                self.pending += count;
            }
        }
    }

    pub(super) fn extend_period(&mut self, at: OffsetDateTime) {
        self.oldest = Some(self.oldest.unwrap_or(at).min(at));
        self.newest = Some(self.newest.unwrap_or(at).max(at));
    }
}
