//! Checks again, just before a request, that its subscription is still active (invariant "send only
//! under a valid claim") and that its event has not been erased. The claim has checked both, so
//! this queries the database only if the request starts late. A slow claim, a script, name
//! resolution, a token request or connecting can each cause such a delay.
//!
//! Deliveries that were claimed together are often late together, so they share one read of the
//! database. A read for each delivery would occupy the whole pool just when the database is slow.
//!
//! # Invariant: erased events stay erased
//!
//! An erased event gets no delivery, counts in no backlog, and never disables a subscription. The
//! erasure cancels the event's unfinished and failed deliveries, and a worker cancels any delivery
//! that is created later. A worker sends a request only if it has checked in the last four seconds
//! that the event is not erased. A request that is under way during the erasure is recorded as a
//! late attempt, without its response or error. A script's error message can quote the event, so it
//! is stored only with its delivery, never in a log, an alert or the subscription's health.

use crate::store::{self, ClaimedDelivery, EventKey};
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::Pool;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;
use tokio::time::timeout;

/// How long to trust a read that found the subscription active.
const MAX_SUBSCRIPTION_AGE: Duration = Duration::from_millis(500);
/// How soon a failed read is repeated.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// How long to trust a read that found the event not erased. It is below five seconds, because an
/// erasure must take effect within that time. Most requests start much sooner after their claim, so
/// they need no query.
const MAX_EVENT_AGE: Duration = Duration::from_secs(4);

/// Rechecks the subscriptions and events of all deliveries that were claimed together.
#[derive(Debug)]
pub struct Recheck {
    pool: Pool,
    subscriptions: Vec<SubscriptionId>,
    events: Vec<EventKey>,
    confirmed_at: Instant,
    last_read: Mutex<Option<SharedRead>>,
}

/// A read of the database, whose result all deliveries of the claim use.
#[derive(Debug)]
struct SharedRead {
    began: Instant,
    /// What the read has found, or None if it failed.
    snapshot: Option<RecheckSnapshot>,
}

impl SharedRead {
    /// Returns the time after which a check must read again.
    fn expires_at(&self, max_age: Duration) -> Instant {
        if self.snapshot.is_some() {
            self.began + max_age
        } else {
            self.began + RETRY_INTERVAL
        }
    }
}

/// Which of a claim's subscriptions are active, and which of its events are erased.
#[derive(Debug)]
struct RecheckSnapshot {
    active: HashMap<SubscriptionId, i64>,
    erased: HashSet<EventKey>,
}

impl Recheck {
    /// `confirmed_at` must be no later than the moment at which the claim read these subscriptions
    /// and events.
    pub fn new(
        pool: Pool,
        subscriptions: Vec<SubscriptionId>,
        events: Vec<EventKey>,
        confirmed_at: Instant,
    ) -> Self {
        Self {
            pool,
            subscriptions,
            events,
            confirmed_at,
            last_read: Mutex::default(),
        }
    }

    /// Whether `subscription`, which must belong to the claim, is still active. False if the
    /// database does not respond.
    pub async fn is_active(&self, subscription: &SubscriptionId) -> bool {
        self.check(MAX_SUBSCRIPTION_AGE, |snapshot| {
            snapshot.active.contains_key(subscription)
        })
        .await
    }

    /// Applies `passes` to a snapshot that is at most `max_age` old, and reads a new snapshot if
    /// necessary. Returns false if that read fails or takes too long, and true without any read if
    /// the claim itself is younger than `max_age`.
    async fn check(
        &self,
        max_age: Duration,
        passes: impl FnOnce(&RecheckSnapshot) -> bool,
    ) -> bool {
        let called_at = Instant::now();
        if called_at < self.confirmed_at + max_age {
            return true;
        }

        let mut last_read = self.last_read.lock().await;
        let read = match &mut *last_read {
            Some(read) if called_at < read.expires_at(max_age) => read,
            last_read => {
                // Store the read as failed before it starts. If this future is then cancelled, the
                // other deliveries see a failed read instead of each repeating it.
                let read = last_read.insert(SharedRead {
                    began: Instant::now(),
                    snapshot: None,
                });
                // Boxed, so that this large future doesn't enlarge the future of every attempt.
                read.snapshot = Box::pin(timeout(MAX_EVENT_AGE, self.read()))
                    .await
                    .ok()
                    .flatten();
                read
            }
        };

        // Check the age again: after a stall of the process, the result can arrive before the
        // timeout fires.
        if read.began.elapsed() >= MAX_EVENT_AGE {
            return false;
        }
        read.snapshot.as_ref().is_some_and(passes)
    }

    async fn read(&self) -> Option<RecheckSnapshot> {
        let connection = self.pool.get().await.ok()?;
        let subscriptions = Vec::from_iter(&self.subscriptions);

        let (active, erased) = tokio::join!(
            store::confirm_active(&connection, &subscriptions),
            store::find_erased(&connection, &self.events)
        );

        Some(RecheckSnapshot {
            active: active.ok()?,
            erased: erased.ok()?,
        })
    }
}

/// Checks that an event has not been erased, just before its request is written to the connection.
#[derive(Debug, Clone)]
pub struct ErasureCheck {
    recheck: Arc<Recheck>,
    event: EventKey,
}

impl ErasureCheck {
    /// Creates the check for one delivery. `recheck` must be the one that was created for its
    /// claim.
    pub fn new(recheck: Arc<Recheck>, claim: &ClaimedDelivery) -> Self {
        Self {
            recheck,
            event: claim.event_key(),
        }
    }

    /// Whether the event may be sent now. False if it was erased, or if the database does not
    /// respond in time.
    pub async fn passes(&self) -> bool {
        self.recheck
            .check(MAX_EVENT_AGE, |snapshot| {
                !snapshot.erased.contains(&self.event)
            })
            .await
    }
}
