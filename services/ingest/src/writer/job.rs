//! A *job* is an event that waits for a writer to store it. If its sender gets 503 before that, the
//! job is either dropped or *held*, which means that ingest still tries to store it.

use crate::outage::{OutageOutcome, Outages};
use crate::sources::{CurrentSources, ProviderRetries, ReadySource};
use crate::store::event::NewEvent;
use hooks_core::event::decode_headers;
use hooks_server::budget::Reservation;
use hooks_verify::{Request, Verdict};
use sha2::{Digest as _, Sha256};
use std::sync::Arc;
use std::time::Instant;
use time::OffsetDateTime;
use tokio::sync::oneshot;
use tokio_util::task::task_tracker::TaskTrackerToken;

/// The result of storing an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreOutcome {
    /// Committed with this sequence number.
    Stored { sequence: i64 },
    /// The event was already committed, with this sequence number.
    Duplicate { sequence: i64 },
    /// The database will never accept this event. The other events of its batch are not affected.
    NotStorable,
    /// It is unknown whether the event was stored. The sender should retry.
    Unavailable,
}

impl StoreOutcome {
    /// The name of the outcome in trace spans.
    pub fn label(&self) -> &'static str {
        match self {
            Self::Stored { .. } => "stored",
            Self::Duplicate { .. } => "duplicate",
            Self::NotStorable => "not_storable",
            Self::Unavailable => "unavailable",
        }
    }
}

/// Who has sent an event, which decides whether it may be held after `ingest.commit_deadline`.
#[derive(Debug)]
pub enum EventOrigin {
    /// A publishing application, or recovery. Both retry after a failure, so their events are never
    /// held.
    RetryingSender,
    /// A provider, which may never retry.
    Webhook(Webhook),
}

impl EventOrigin {
    pub fn hold_limit(&self) -> HoldLimit {
        match self {
            Self::RetryingSender => HoldLimit::NotHeld,
            Self::Webhook(webhook) => webhook.hold_limit,
        }
    }

    pub fn may_be_held(&self) -> bool {
        self.hold_limit() != HoldLimit::NotHeld
    }

    pub fn retries(&self) -> ProviderRetries {
        match self {
            Self::RetryingSender => ProviderRetries::Reliably,
            Self::Webhook(webhook) => webhook.source.retries,
        }
    }
}

/// How long an event may be held.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HoldLimit {
    NotHeld,
    Until(OffsetDateTime),
    /// As long as memory allows.
    Unlimited,
}

/// What is needed to hold a webhook, and to verify it again afterwards.
#[derive(Debug)]
pub struct Webhook {
    /// The source as it was when it verified the request.
    pub source: Arc<ReadySource>,
    pub verified_at: OffsetDateTime,
    pub hold_limit: HoldLimit,
}

/// An event that waits to be stored, with the state of its attempts.
#[derive(Debug)]
pub struct StoreJob {
    pub event: NewEvent,
    pub origin: EventOrigin,
    /// The event's share of the memory budget, which is released when the job is dropped.
    pub memory: Reservation,
    /// Makes a stopping process wait for this job. Only a job that may be held has this token.
    pub _delays_stop: Option<TaskTrackerToken>,
    /// The channel to the waiting sender. Dropping it gives the sender its 503.
    pub reply: Option<oneshot::Sender<StoreOutcome>>,
    /// When its sender began to wait.
    pub waiting_since: Instant,
    /// The job's position in the order of arrival. The queue sets it.
    pub number: u64,
    /// A hash of the whole request, if nothing else identifies the retries that its provider is
    /// known to send. See [`NewEvent::fingerprint`].
    pub fingerprint: Option<[u8; 32]>,
    /// Held jobs with the same merge key are merged into one. This is the event's `dedupe_key`, or
    /// the merge key of the source's previous job if both have the same fingerprint.
    pub merge_key: [u8; 32],
    /// Whether the job has been in a batch that failed.
    pub has_failed: bool,
    /// The number of failed commits that this event may have caused. Too many lead to quarantine,
    /// so only webhooks count them: published events must never overtake one another.
    pub failed_commits: u32,
    /// If the job is quarantined, when to try storing it again.
    pub quarantined_until: Option<Instant>,
    /// Whether the job has ever been quarantined.
    pub was_quarantined: bool,
    /// How many seconds the job had been held when it last joined a batch. None if it isn't held.
    pub held_seconds: Option<i64>,
}

impl StoreJob {
    /// Sends the outcome to the sender, if it still waits.
    ///
    /// The memory is released first, so that the sender can use it for its next request.
    pub fn finish(self, outcome: StoreOutcome) {
        let Self {
            event,
            memory,
            reply,
            ..
        } = self;
        drop(event);
        drop(memory);

        if let Some(reply) = reply {
            let _ = reply.send(outcome);
        }
    }

    pub fn webhook(&self) -> Option<&Webhook> {
        match &self.origin {
            EventOrigin::Webhook(webhook) => Some(webhook),
            EventOrigin::RetryingSender => None,
        }
    }

    /// Records what became of a job whose sender has got 503, for the report about the outage.
    pub fn record_outcome(&self, outages: &Outages, outage_outcome: OutageOutcome) {
        if self.was_quarantined {
            outages.begin_partial(self.waiting_since);
        }

        let arrived_at = self.webhook().map(|webhook| webhook.verified_at);
        outages.record_outcome(
            &self.event.source,
            self.waiting_since,
            arrived_at,
            outage_outcome,
        );
    }

    pub fn is_held(&self) -> bool {
        self.held_seconds.is_some()
    }

    /// How many seconds back to look for a duplicate. The window grows while the job is held, so
    /// that it still covers the same events as on arrival.
    pub fn window_seconds(&self) -> i64 {
        self.event.window_seconds + self.held_seconds.unwrap_or(0)
    }

    /// Whether two jobs with the same merge key have arrived close enough to be duplicates.
    pub fn is_in_window_of(&self, other: &Self) -> bool {
        let window = self.event.window_seconds.max(other.event.window_seconds);
        match (self.webhook(), other.webhook()) {
            (Some(own), Some(others)) if window > 0 => {
                (own.verified_at - others.verified_at).whole_seconds().abs() < window
            }
            _ => true,
        }
    }

    /// Gives the event a key of its own, as if deduplication were off.
    pub fn forget_identity(&mut self) {
        self.event.dedupe_key = Sha256::digest(&self.event.event_id).into();
        self.event.window_seconds = 0;
        self.merge_key = self.event.dedupe_key;
    }

    /// Whether this job's signed time is later than the other's.
    pub fn is_fresher_than(&self, other: &Self) -> bool {
        self.event.provider_timestamp > other.event.provider_timestamp
    }

    /// Marks the job as held. From now on, the whole event counts against the memory budget, not
    /// only its body.
    pub fn begin_holding(&mut self) {
        self.held_seconds = Some(0);

        let body_bytes = self.event.body.len() as u64;
        let spare_bytes = self.memory.bytes().saturating_sub(body_bytes);
        self.memory.resize(self.event.size() as u64 + spare_bytes);
    }

    /// Whether its source still exists, and would still accept its signature.
    pub fn is_still_genuine(&self, sources: &CurrentSources) -> bool {
        let Some(webhook) = self.webhook() else {
            return true;
        };
        let Some(source) = sources.get(&self.event.source) else {
            return false;
        };

        let is_unchanged = Arc::ptr_eq(&source, &webhook.source);
        if is_unchanged {
            return true;
        }

        let event = &self.event;
        let request = Request {
            method: &event.method,
            target: &String::from_utf8_lossy(&event.target),
            headers: &decode_headers(&event.headers),
            body: &event.body,
            remote_addr: event.remote_addr,
        };
        let verdict = source.verifier.verify(&request, webhook.verified_at);
        matches!(verdict, Verdict::Ok(_))
    }
}
