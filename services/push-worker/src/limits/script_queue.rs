//! Limits how many claimed deliveries wait to run their script. Further deliveries stay unclaimed
//! in the database, where they use neither a lease nor a slot.
//!
//! # Invariant: bounded wait for scripts
//!
//! A worker claims no more deliveries for a script than can start soon. A delivery waits for a
//! child process only while its lease still covers a whole attempt (invariant "send only under a
//! valid claim"). If no process is free in time, the claim is released, which doesn't count as an
//! attempt. Subscriptions without a script never wait for scripts.

use super::counts;
use crate::work::list::WorkList;
use hooks_core::event::delivery::SubscriptionId;
use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

/// A subscription may claim as many deliveries as its script handles in this time.
const LOOKAHEAD: Duration = Duration::from_millis(250);
/// How many deliveries of one subscription may wait. That is enough to keep a child process busy
/// during a claim.
const MAX_PER_SUBSCRIPTION: usize = 64;
/// How many deliveries may wait in all. Even if each has a body of 1 MiB, a quarter of
/// `MAX_BODIES_BYTES` is left for subscriptions without a script.
const MAX_LENGTH: usize = 96;

/// The deliveries that wait for a script or are running it. Cheap to clone.
#[derive(Debug, Clone)]
pub struct ScriptQueue {
    state: Arc<Mutex<QueueState>>,
    work: Arc<WorkList>,
    length: Gauge,
    limit: usize,
}

#[derive(Debug, Default)]
struct QueueState {
    total: usize,
    /// How many deliveries of each subscription are in the queue.
    waiting: HashMap<SubscriptionId, usize>,
    /// The moving average of each script's duration.
    durations: HashMap<SubscriptionId, Duration>,
    /// The subscriptions that could not claim all they wanted, in the order in which they may try
    /// again.
    deferred: VecDeque<SubscriptionId>,
}

/// Counts one delivery as being in the queue, until the reservation is dropped.
#[derive(Debug)]
pub struct ScriptReservation {
    queue: ScriptQueue,
    subscription: SubscriptionId,
}

impl QueueState {
    /// Returns how many deliveries of a subscription may wait. The limit is one delivery until the
    /// duration of its script is known.
    fn max_waiting(&self, subscription: &SubscriptionId) -> usize {
        let Some(duration) = self.durations.get(subscription) else {
            return 1;
        };

        let runs = LOOKAHEAD.div_duration_f64(*duration) as usize;
        runs.clamp(1, MAX_PER_SUBSCRIPTION)
    }

    fn waiting(&self, subscription: &SubscriptionId) -> usize {
        self.waiting.get(subscription).copied().unwrap_or_default()
    }

    /// Removes and returns the first deferred subscription that uses at most half of its limit.
    /// Waking a subscription sooner would lead to many small claims.
    fn next_to_wake(&mut self) -> Option<SubscriptionId> {
        let index = self
            .deferred
            .iter()
            .position(|id| self.waiting(id) <= self.max_waiting(id) / 2)?;
        self.deferred.remove(index)
    }
}

impl ScriptQueue {
    /// Creates a queue that takes at most a quarter of the worker's `slots`.
    pub fn new(slots: usize, work: Arc<WorkList>, length: Gauge) -> Self {
        Self {
            state: Arc::default(),
            work,
            length,
            limit: (slots / 4).clamp(1, MAX_LENGTH),
        }
    }

    /// Returns how many deliveries a subscription may claim, up to `demand`.
    ///
    /// `promised` is how many deliveries the running claims have already been allowed for other
    /// subscriptions.
    pub fn admit(&self, subscription: &SubscriptionId, demand: usize, promised: usize) -> usize {
        let state = self.state.lock();
        let room_in_allowance = state
            .max_waiting(subscription)
            .saturating_sub(state.waiting(subscription));
        let room_in_queue = self.limit.saturating_sub(state.total + promised);
        demand.min(room_in_allowance).min(room_in_queue)
    }

    /// Puts these subscriptions back on the work list once the queue has room for them.
    pub fn defer(&self, subscriptions: Vec<SubscriptionId>) {
        if subscriptions.is_empty() {
            return;
        }

        let mut state = self.state.lock();
        for subscription in subscriptions {
            if !state.deferred.contains(&subscription) {
                state.deferred.push_back(subscription);
            }
        }
        self.wake_deferred(&mut state);
    }

    fn wake_deferred(&self, state: &mut QueueState) {
        let room = self.limit.saturating_sub(state.total);
        for _ in 0..room {
            let Some(subscription) = state.next_to_wake() else {
                break;
            };
            self.work.add(&subscription);
        }
    }

    /// Adds a delivery to the queue. The caller must have claimed no more than [`Self::admit`]
    /// allowed.
    pub fn enter(&self, subscription: &SubscriptionId) -> ScriptReservation {
        let mut state = self.state.lock();
        state.total += 1;
        counts::increment(&mut state.waiting, subscription);
        self.length.inc();

        ScriptReservation {
            queue: self.clone(),
            subscription: subscription.clone(),
        }
    }

    /// Returns how many deliveries of a subscription are in the queue.
    pub fn waiting(&self, subscription: &SubscriptionId) -> usize {
        self.state.lock().waiting(subscription)
    }

    /// Forgets how long the script of a subscription takes.
    pub fn forget(&self, subscription: &SubscriptionId) {
        self.state.lock().durations.remove(subscription);
    }
}

impl ScriptReservation {
    /// Leaves the queue, and adds `duration` to the script's moving average.
    pub fn finish(self, duration: Duration) {
        let mut state = self.queue.state.lock();
        let average = state
            .durations
            .entry(self.subscription.clone())
            .or_insert(duration);
        // The newest run has a weight of one quarter.
        *average = (*average * 3 + duration) / 4;
    }
}

impl Drop for ScriptReservation {
    fn drop(&mut self) {
        let mut state = self.queue.state.lock();
        state.total -= 1;
        counts::decrement(&mut state.waiting, &self.subscription);
        self.queue.length.dec();
        self.queue.wake_deferred(&mut state);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscription_claims_what_its_script_handles_soon() {
        let queue = ScriptQueue::new(1024, Arc::default(), Gauge::default());
        let admit = |id: &str, promised| queue.admit(&id.into(), 100, promised);
        assert_eq!(admit("new", 0), 1);

        for (id, millis, admitted) in [
            ("slow", 1000, 1),
            ("medium", 24, 10),
            ("fast", 0, MAX_PER_SUBSCRIPTION),
        ] {
            queue
                .enter(&id.into())
                .finish(Duration::from_millis(millis));
            assert_eq!(admit(id, 0), admitted, "{id}");
        }

        let _place = queue.enter(&"slow".into());
        assert_eq!(admit("slow", 0), 0);
        assert_eq!(admit("fast", MAX_LENGTH - 3), 2);
    }

    #[test]
    fn subscription_is_listed_at_once_if_the_queue_has_emptied_during_its_claim() {
        let work = Arc::new(WorkList::default());
        let queue = ScriptQueue::new(4, work.clone(), Gauge::default());

        queue.defer(vec!["a".into()]);

        assert_eq!(work.take(10).subscriptions, [SubscriptionId::from("a")]);
    }

    #[test]
    fn subscriptions_take_turns_when_the_queue_is_full() {
        let work = Arc::new(WorkList::default());
        let queue = ScriptQueue::new(4, work.clone(), Gauge::default());
        let mut place = queue.enter(&"a".into());

        let waiting = ["b", "c", "b", "a"].map(SubscriptionId::from);
        assert!(waiting.iter().all(|id| queue.admit(id, 1, 0) == 0));
        queue.defer(waiting.into());
        assert!(!work.has_ready());

        for next in ["b", "c", "a"].map(SubscriptionId::from) {
            drop(place);
            assert_eq!(work.take(10).subscriptions, std::slice::from_ref(&next));
            place = queue.enter(&next);
        }
    }
}
