//! What happened to the webhooks of one outage.

use hooks_core::Timestamp;
use hooks_ingest_api::store_problems::StoreProblem;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use time::OffsetDateTime;

/// The maximum number of sources that the system event lists. Ingest's own log names them all.
const MAX_LISTED_SOURCES: usize = 20;

hooks_core::text_enum! {
    /// What became of a webhook after its sender had got a 503. The text is the label `outcome`
    /// in the metrics.
    OutageOutcome {
        /// It was stored after all.
        Stored = "stored",
        /// It was in the event log already, for example because another process has stored the
        /// provider's retry.
        Duplicate = "duplicate",
        /// It was never held: `hold_for` is off, `webhook/holding.rs` has ruled it out, or it got
        /// its 503 before it could be verified.
        NotHeld = "not_held",
        /// Its one-time token has expired, or `hold_for` is set and has passed.
        Expired = "expired",
        /// It was dropped, because held webhooks had used up their share of `byte_budget`.
        NoCapacity = "no_capacity",
        /// Its source was deleted, or no longer accepts its signature.
        Withdrawn = "withdrawn",
        /// The database rejects it.
        NotStorable = "not_storable",
        /// The process stopped before it could store the webhook.
        Stopped = "stopped",
    }
}

/// A period in which senders got 503 because their events could not be stored in time.
#[derive(Debug, Clone)]
pub struct Outage {
    pub since: OffsetDateTime,
    pub until: OffsetDateTime,
    pub problem: StoreProblem,
    /// The number of webhooks that were still quarantined when the outage ended.
    pub quarantined: usize,
    /// Whether other events were stored during this time.
    pub is_partial: bool,
    stored: u64,
    dropped: u64,
    not_held: u64,
    /// The webhooks that were dropped or not held, by source.
    lost: BTreeMap<Arc<str>, LostWebhooks>,
}

/// A number of webhooks, and when the first and the last of them arrived.
#[derive(Debug, Clone, Copy)]
struct LostWebhooks {
    count: u64,
    first_at: OffsetDateTime,
    last_at: OffsetDateTime,
}

impl LostWebhooks {
    fn merge(self, other: Self) -> Self {
        Self {
            count: self.count + other.count,
            first_at: self.first_at.min(other.first_at),
            last_at: self.last_at.max(other.last_at),
        }
    }
}

impl Outage {
    pub fn new(since: OffsetDateTime, problem: StoreProblem) -> Self {
        Self {
            since,
            until: since,
            problem,
            quarantined: 0,
            is_partial: false,
            stored: 0,
            dropped: 0,
            not_held: 0,
            lost: BTreeMap::new(),
        }
    }

    pub fn record_outcome(
        &mut self,
        source: &Arc<str>,
        arrived_at: OffsetDateTime,
        outcome: OutageOutcome,
    ) {
        match outcome {
            OutageOutcome::Stored | OutageOutcome::Duplicate => {
                self.stored += 1;
                return;
            }
            OutageOutcome::NotHeld => self.not_held += 1,
            _ => self.dropped += 1,
        }

        let lost = LostWebhooks {
            count: 1,
            first_at: arrived_at,
            last_at: arrived_at,
        };
        self.add_lost(source.clone(), lost);
    }

    fn add_lost(&mut self, source: Arc<str>, lost: LostWebhooks) {
        self.lost
            .entry(source)
            .and_modify(|total| *total = total.merge(lost))
            .or_insert(lost);
    }

    /// Adds an outage that ended before this one could be reported.
    pub fn extend(&mut self, later: Self) {
        self.until = later.until;
        self.quarantined = later.quarantined;
        self.is_partial &= later.is_partial;

        self.stored += later.stored;
        self.dropped += later.dropped;
        self.not_held += later.not_held;
        for (source, lost) in later.lost {
            self.add_lost(source, lost);
        }
    }

    fn seconds(&self) -> i64 {
        (self.until - self.since).whole_seconds().max(1)
    }

    /// Logs the outage and its losses. This is the only record if the process stops before the
    /// database is back.
    pub fn log(&self) {
        log::warn!(cause = self.problem.as_str(), partial = self.is_partial,
            stored = self.stored, dropped = self.dropped, not_held = self.not_held;
            "could not store events for {} s", self.seconds());

        for (source, lost) in &self.lost {
            log::error!(source = source.as_ref(), count = lost.count,
                first_at:% = Timestamp(lost.first_at), last_at:% = Timestamp(lost.last_at);
                "dropped webhooks; unless the provider retries, resend them from its delivery log");
        }
    }

    /// Builds the `data` of the system event `ingest.recovered`.
    pub fn data(&self, instance: uuid::Uuid) -> Value {
        let mut lost: Vec<_> = self.lost.iter().collect();
        lost.sort_by_key(|(_, lost)| std::cmp::Reverse(lost.count));
        let worst_sources: Vec<Value> = lost
            .iter()
            .take(MAX_LISTED_SOURCES)
            .map(|(source, lost)| json!({"source": source.as_ref(), "count": lost.count}))
            .collect();
        let total = self.lost.values().copied().reduce(LostWebhooks::merge);

        json!({
            "instance": instance,
            "since": Timestamp(self.since),
            "until": Timestamp(self.until),
            "seconds": self.seconds(),
            "cause": self.problem,
            "error": self.problem.reason(),
            "partial": self.is_partial,
            "stored": self.stored,
            "dropped": self.dropped,
            "not_held": self.not_held,
            "quarantined": self.quarantined,
            "lost": worst_sources,
            "lost_sources": lost.len(),
            "lost_since": total.map(|total| Timestamp(total.first_at)),
            "lost_until": total.map(|total| Timestamp(total.last_at)),
        })
    }
}
