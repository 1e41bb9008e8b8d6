//! Shares a limit among authenticated clients, so that none of them can use all of it
//! (docs/design/ingest.md#bounded-memory).
//!
//! A client may take more only if it leaves as much free for others as it already uses, though it
//! never has to leave more than a fixed *reserve*. So one client can use everything except the
//! reserve, a second client half of the reserve, and so on.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use tokio::time::timeout;
use uuid::Uuid;

/// A memory quota's reserve is a quarter of its limit.
const MEMORY_RESERVE_RATIO: usize = 4;
/// A request quota's reserve is an eighth of its limit.
const REQUEST_RESERVE_RATIO: usize = 8;
/// The maximum reserve of a request quota, so that many clients that share one token can nearly
/// fill a large process.
const MAX_REQUEST_RESERVE: usize = 64;
/// A client is blocked when its queue has not moved for this long. Shorter waits are normal.
const BLOCKED_AFTER: Duration = Duration::from_secs(1);
/// The minimum time between two warnings of one quota.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// A limit that clients share. Cheap to clone.
///
/// The caller identifies a client by a UUID, such as that of its user or its token.
#[derive(Debug, Clone)]
pub struct Quota(Arc<QuotaState>);

#[derive(Debug)]
struct QuotaState {
    /// What is counted, for the log.
    name: &'static str,
    limit: usize,
    reserve: usize,
    usage: Mutex<QuotaUsage>,
    released: Notify,
}

#[derive(Debug, Default)]
struct QuotaUsage {
    total: usize,
    by_client: HashMap<Uuid, usize>,
    /// The queue of each client that is waiting.
    queues: HashMap<Uuid, Weak<Queue>>,
    warned_at: Option<Instant>,
}

/// The waiting calls of one client. There can be thousands, so a release wakes only the first call,
/// which holds `permit`.
#[derive(Debug)]
struct Queue {
    permit: tokio::sync::Mutex<()>,
    moved_at: Mutex<Instant>,
}

/// A client's part of a quota. Dropping it releases that part.
#[derive(Debug)]
pub struct QuotaShare {
    quota: Quota,
    client: Uuid,
    amount: usize,
}

impl Quota {
    /// Creates a quota that counts bytes.
    pub fn of_memory(name: &'static str, limit: usize) -> Self {
        Self::new(name, limit, limit / MEMORY_RESERVE_RATIO)
    }

    /// Creates a quota that counts open requests.
    pub(super) fn of_requests(name: &'static str, limit: usize) -> Self {
        let reserve = (limit / REQUEST_RESERVE_RATIO).min(MAX_REQUEST_RESERVE);
        Self::new(name, limit, reserve)
    }

    fn new(name: &'static str, limit: usize, reserve: usize) -> Self {
        Self(Arc::new(QuotaState {
            name,
            limit,
            reserve,
            usage: Mutex::default(),
            released: Notify::new(),
        }))
    }

    /// Takes `amount` without waiting. Returns `None` if there is no room, or if an earlier call of
    /// this client is still waiting.
    pub fn try_take(&self, client: Uuid, amount: usize) -> Option<QuotaShare> {
        if self.0.usage.lock().queue(client).is_some() {
            return None;
        }
        self.take_if_free(client, amount)
    }

    /// Waits for room, and takes `amount`. An amount above the limit takes everything.
    ///
    /// Keep polling this future, because the client's later calls wait behind it.
    pub async fn take(&self, client: Uuid, amount: usize) -> QuotaShare {
        let queue = self.0.usage.lock().join_queue(client);
        let _permit = queue.permit.lock().await;

        loop {
            // This comes before the check, so that no release is missed.
            let released = self.0.released.notified();
            if let Some(share) = self.take_if_free(client, amount) {
                *queue.moved_at.lock() = Instant::now();
                return share;
            }

            if queue.is_blocked() {
                self.warn(client);
            }
            let _ = timeout(BLOCKED_AFTER, released).await;
        }
    }

    /// The clients that have waited for a second without getting anything.
    pub fn blocked_clients(&self) -> Vec<Uuid> {
        let usage = self.0.usage.lock();
        let is_blocked =
            |client: &Uuid| usage.queue(*client).is_some_and(|queue| queue.is_blocked());
        usage.queues.keys().copied().filter(is_blocked).collect()
    }

    /// Logs that there is no room for the client, unless this quota has just logged that.
    pub fn warn(&self, client: Uuid) {
        let mut usage = self.0.usage.lock();
        if usage
            .warned_at
            .is_some_and(|at| at.elapsed() < WARNING_INTERVAL)
        {
            return;
        }

        usage.warned_at = Some(Instant::now());
        let used = usage.total;
        let used_by_client = usage.used_by(client);
        drop(usage);

        log::warn!(client:%, used_by_client, used, limit = self.0.limit;
            "a token or user has reached the limit of {}", self.0.name);
    }

    fn take_if_free(&self, client: Uuid, amount: usize) -> Option<QuotaShare> {
        let amount = amount.min(self.0.limit);
        let mut usage = self.0.usage.lock();
        let left_for_others = usage.used_by(client).min(self.0.reserve);
        if usage.total + amount + left_for_others > self.0.limit {
            return None;
        }

        usage.change(client, 0, amount);
        Some(QuotaShare {
            quota: self.clone(),
            client,
            amount,
        })
    }
}

impl QuotaUsage {
    fn used_by(&self, client: Uuid) -> usize {
        self.by_client.get(&client).copied().unwrap_or(0)
    }

    /// Records that one of the client's shares has a new amount.
    fn change(&mut self, client: Uuid, old: usize, new: usize) {
        self.total = self.total - old + new;

        let used = self.used_by(client) - old + new;
        if used == 0 {
            self.by_client.remove(&client);
        } else {
            self.by_client.insert(client, used);
        }
    }

    fn queue(&self, client: Uuid) -> Option<Arc<Queue>> {
        self.queues.get(&client)?.upgrade()
    }

    fn join_queue(&mut self, client: Uuid) -> Arc<Queue> {
        if let Some(queue) = self.queue(client) {
            return queue;
        }

        let queue = Arc::new(Queue {
            permit: tokio::sync::Mutex::new(()),
            moved_at: Mutex::new(Instant::now()),
        });
        self.queues.retain(|_, queue| queue.strong_count() > 0);
        self.queues.insert(client, Arc::downgrade(&queue));
        queue
    }
}

impl Queue {
    fn is_blocked(&self) -> bool {
        self.moved_at.lock().elapsed() >= BLOCKED_AFTER
    }
}

impl QuotaShare {
    /// The size of the share, in the unit of its quota.
    pub fn amount(&self) -> usize {
        self.amount
    }

    /// Replaces an estimated amount with the real amount. This cannot fail, even above the limit,
    /// because the amount is already in use.
    pub fn resize(&mut self, amount: usize) {
        let Quota(shared) = &self.quota;
        shared.usage.lock().change(self.client, self.amount, amount);
        self.amount = amount;
        shared.released.notify_waiters();
    }
}

impl Drop for QuotaShare {
    fn drop(&mut self) {
        self.resize(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use std::pin::pin;

    fn take_all(quota: &Quota) -> Vec<QuotaShare> {
        let client = Uuid::new_v4();
        std::iter::from_fn(|| quota.try_take(client, 1)).collect()
    }

    #[test]
    fn each_greedy_client_leaves_room_for_the_next() {
        let quota = Quota::of_requests("streams", 200);

        let shares = [(); 7].map(|()| take_all(&quota));
        assert_eq!(shares.each_ref().map(Vec::len), [175, 13, 6, 3, 2, 1, 0]);

        drop(shares);
        assert_eq!(take_all(&quota).len(), 175);
    }

    #[tokio::test]
    async fn waiter_delays_only_its_own_client() {
        let quota = Quota::of_memory("bytes", 100);
        let client = Uuid::new_v4();
        let mut first = quota.take(client, 60).await;

        let mut second = pin!(quota.take(client, 60));
        assert!(second.as_mut().now_or_never().is_none());
        assert!(quota.try_take(client, 1).is_none());
        assert!(quota.take(Uuid::new_v4(), 40).now_or_never().is_some());

        first.resize(10);
        assert!(second.now_or_never().is_some());
        assert!(quota.try_take(client, 1).is_some());
    }
}
