//! The work list: the sources and subscriptions that the next claims must look at. Claims look at
//! nothing else, so their cost does not grow with the number of idle subscriptions.
//!
//! Notifications add the sources that have new events, while the claiming loop, the recorder and
//! the filter task add subscriptions. Entries are only hints: if an entry is lost, the periodic
//! scan (`claim/scan.rs`) finds the same work later.
//!
//! A subscription that sends one request at a time alternates between claiming and recording. To
//! overlap the two, the recorder lists it before it stores the result ([`ExpectedResult`]).
//!
//! # Invariant: notifications are hints
//!
//! NOTIFY only makes the worker react sooner. Polling alone delivers the same events, but later.

use hooks_core::event::delivery::SubscriptionId;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{HashMap, HashSet};
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// How long the claiming loop sleeps if nothing is scheduled. It wakes up even then, to check that
/// claims still work.
const IDLE_WAIT: Duration = Duration::from_secs(1);

/// The part of the list that one claim looks at.
#[derive(Debug, Default)]
pub struct ReadyWork {
    pub sources: Vec<String>,
    pub subscriptions: Vec<SubscriptionId>,
    /// The result for which one of `subscriptions` is waiting.
    pub expected: Option<ExpectedResult>,
}

/// A result that is being recorded. The claim locks and measures its subscription meanwhile, and
/// waits for the result before it takes deliveries.
#[derive(Debug, Clone)]
pub struct ExpectedResult {
    pub subscription: SubscriptionId,
    /// Is cancelled once the result is committed.
    pub recorded: CancellationToken,
}

/// The sources and subscriptions that may have something to send.
#[derive(Debug, Default)]
pub struct WorkList {
    items: Mutex<WorkItems>,
    wake: Notify,
    scan_now: Notify,
}

#[derive(Debug, Default)]
struct WorkItems {
    sources: HashSet<String>,
    /// For each subscription, the earliest time at which a claim should look at it.
    subscriptions: HashMap<SubscriptionId, Instant>,
    /// The subscriptions that can send more once one of their requests ends.
    awaiting_result: HashSet<SubscriptionId>,
    /// The subscriptions for which a request has ended since the last claim began.
    with_new_result: HashSet<SubscriptionId>,
    /// The subscriptions that the current claim has taken from the list.
    in_claim: HashSet<SubscriptionId>,
    expected: Option<ExpectedResult>,
}

impl WorkItems {
    /// Adds a subscription. If it is listed already, the earlier time applies.
    fn add_at(&mut self, subscription: &SubscriptionId, at: Instant) {
        let listed_at = self.subscriptions.entry(subscription.clone()).or_insert(at);
        *listed_at = at.min(*listed_at);
    }
}

impl WorkList {
    fn lock(&self) -> MutexGuard<'_, WorkItems> {
        self.items.lock()
    }

    /// Adds sources that have new events.
    pub fn add_sources(&self, sources: Vec<String>) {
        self.lock().sources.extend(sources);
        self.wake.notify_one();
    }

    /// Adds a subscription for the next claim.
    pub fn add(&self, subscription: &SubscriptionId) {
        self.add_at(subscription, Instant::now());
    }

    /// Adds subscriptions in one step, so that no claim begins with only the first few of them.
    pub fn add_all<'a>(&self, subscriptions: impl IntoIterator<Item = &'a SubscriptionId>) {
        let mut items = self.lock();
        let now = Instant::now();
        for subscription in subscriptions {
            items.add_at(subscription, now);
            self.wake.notify_one();
        }
    }

    /// Adds a subscription for the first claim after `at`.
    pub fn add_at(&self, subscription: &SubscriptionId, at: Instant) {
        self.lock().add_at(subscription, at);
        self.wake.notify_one();
    }

    /// Adds the subscription when its next result is recorded. If a result was recorded while the
    /// current claim ran, adds the subscription at once, because no other result may follow.
    pub fn add_after_result(&self, subscription: &SubscriptionId) {
        let mut items = self.lock();
        if items.with_new_result.contains(subscription) {
            items.add_at(subscription, Instant::now());
        } else {
            items.awaiting_result.insert(subscription.clone());
        }
    }

    /// If the subscription waits for a result, adds it before that result is recorded. The caller
    /// must then call [`Self::note_results`] as usual, and cancel the returned token.
    pub fn add_before_result(&self, subscription: &SubscriptionId) -> Option<CancellationToken> {
        let mut items = self.lock();
        let subscription = items.awaiting_result.take(subscription)?;
        items.add_at(&subscription, Instant::now());

        let recorded = CancellationToken::new();
        items.expected = Some(ExpectedResult {
            subscription,
            recorded: recorded.clone(),
        });
        self.wake.notify_one();
        Some(recorded)
    }

    /// Notes that the current claim has made use of the subscription's latest result, so that
    /// [`Self::add_after_result`] waits for the next one.
    pub fn forget_result(&self, subscription: &SubscriptionId) {
        self.lock().with_new_result.remove(subscription);
    }

    /// Notes that requests of these subscriptions have ended, and that their slots are free.
    pub fn note_results(&self, subscriptions: Vec<SubscriptionId>) {
        let mut items = self.lock();
        let now = Instant::now();

        for subscription in subscriptions {
            if items.awaiting_result.remove(&subscription) {
                items.add_at(&subscription, now);
            }
            items.with_new_result.insert(subscription);
        }
        self.wake.notify_one();
    }

    /// Requests an early scan of the database. This is for changes that do not say which
    /// subscription has work, such as an operator's action.
    pub fn scan_now(&self) {
        self.scan_now.notify_one();
    }

    /// Waits for [`Self::scan_now`].
    pub async fn scan_requested(&self) {
        self.scan_now.notified().await;
    }

    /// Removes and returns the work for a new claim: all sources, and up to `limit` of the
    /// subscriptions whose time has come, preferring those that have waited longest.
    pub fn take(&self, limit: usize) -> ReadyWork {
        let mut items = self.lock();
        let now = Instant::now();
        items.with_new_result.clear();

        let mut ready: Vec<(&Instant, &SubscriptionId)> = items
            .subscriptions
            .iter()
            .filter(|(_, at)| **at <= now)
            .map(|(id, at)| (at, id))
            .collect();
        if ready.len() > limit {
            ready.select_nth_unstable(limit);
        }
        let subscriptions: Vec<SubscriptionId> = ready
            .into_iter()
            .take(limit)
            .map(|(_, id)| id.clone())
            .collect();

        items.in_claim.clear();
        for id in &subscriptions {
            items.subscriptions.remove(id);
            items.in_claim.insert(id.clone());
        }
        let is_taken = |result: &mut ExpectedResult| subscriptions.contains(&result.subscription);
        ReadyWork {
            sources: items.sources.drain().collect(),
            expected: items.expected.take_if(is_taken),
            subscriptions,
        }
    }

    /// Whether a subscription is waiting for a claim.
    pub fn has_ready(&self) -> bool {
        self.earliest_time().is_some_and(|at| at <= Instant::now())
    }

    /// Whether any of these subscriptions is listed, is being claimed, or waits for a result.
    pub fn has_any<'a>(&self, mut subscriptions: impl Iterator<Item = &'a SubscriptionId>) -> bool {
        let items = self.lock();
        subscriptions.any(|id| {
            items.subscriptions.contains_key(id)
                || items.in_claim.contains(id)
                || items.awaiting_result.contains(id)
        })
    }

    /// Waits until the list changes. With free slots (`has_capacity`), the wait also ends when the
    /// time of a listed subscription has come.
    pub async fn wait(&self, has_capacity: bool) {
        let deadline = match self.earliest_time() {
            Some(at) if has_capacity => at,
            _ => Instant::now() + IDLE_WAIT,
        };
        let _ = tokio::time::timeout_at(deadline.into(), self.wake.notified()).await;
    }

    fn earliest_time(&self) -> Option<Instant> {
        self.lock().subscriptions.values().min().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expected_result_lists_its_subscription_again_only_if_the_claim_has_not_used_it() {
        for is_used in [false, true] {
            let work = WorkList::default();
            let id = SubscriptionId::from("a");
            assert!(work.add_before_result(&id).is_none());

            work.add_after_result(&id);
            assert!(work.add_before_result(&id).is_some());
            let ready = work.take(10);
            assert_eq!(ready.subscriptions, std::slice::from_ref(&id));
            assert!(ready.expected.is_some());

            work.note_results(vec![id.clone()]);
            if is_used {
                work.forget_result(&id);
            }
            work.add_after_result(&id);
            assert_eq!(work.has_ready(), !is_used);
        }
    }
}
