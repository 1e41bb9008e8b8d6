//! What the next claims must look at, so that they cost nothing for subscriptions without work. Notifications name sources with
//! new events. Claims, results and filters name subscriptions. All of these are hints: [`scan`] finds the same work later (L13).

use crate::context::Context;
use crate::store;
use hooks_core::db::{ListenState, StoreError};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use tokio::time::sleep;

/// With many subscriptions, periodic scans take at most this part of the time.
const SCAN_SHARE: u32 = 20;

#[derive(Debug, Default)]
pub struct Agenda {
    items: Mutex<Items>,
    wake: Notify,
    scan_now: Notify,
}

#[derive(Debug, Default)]
struct Items {
    sources: HashSet<String>,
    /// Each with the time from which to look at it.
    subscriptions: HashMap<String, Instant>,
    /// Those that have more to send when one of their requests has ended.
    full: HashSet<String>,
    /// Those for which a request has ended since the last claim began.
    finished: HashSet<String>,
}

impl Items {
    fn add_at(&mut self, subscription: &str, at: Instant) {
        let known = self.subscriptions.entry(subscription.to_owned()).or_insert(at);
        *known = at.min(*known);
    }
}

impl Agenda {
    fn lock(&self) -> MutexGuard<'_, Items> {
        self.items.lock()
    }

    pub fn add_sources(&self, sources: Vec<String>) {
        self.lock().sources.extend(sources);
        self.wake.notify_one();
    }

    pub fn add(&self, subscription: &str) {
        self.add_at(subscription, Instant::now());
    }

    pub fn add_at(&self, subscription: &str, at: Instant) {
        self.lock().add_at(subscription, at);
        self.wake.notify_one();
    }

    /// Adds the subscription after its next result, or now if one has arrived during the claim.
    pub fn add_after_result(&self, subscription: &str) {
        let mut items = self.lock();
        if items.finished.contains(subscription) {
            items.add_at(subscription, Instant::now());
        } else {
            items.full.insert(subscription.to_owned());
        }
    }

    /// Requests of these subscriptions have ended, and their slots are free.
    pub fn finished(&self, subscriptions: Vec<String>) {
        let (mut items, now) = (self.lock(), Instant::now());
        for subscription in subscriptions {
            if items.full.remove(&subscription) {
                items.add_at(&subscription, now);
            }
            items.finished.insert(subscription);
        }
        self.wake.notify_one();
    }

    /// For changes that name no subscription, such as an operator's.
    pub fn scan_now(&self) {
        self.scan_now.notify_one();
    }

    /// Begins a claim. Removes and returns all sources, and at most `limit` subscriptions: those that have waited longest.
    pub fn take(&self, limit: usize) -> (Vec<String>, Vec<String>) {
        let (mut items, now) = (self.lock(), Instant::now());
        items.finished.clear();
        let mut ready: Vec<(&Instant, &String)> =
            items.subscriptions.iter().filter(|(_, at)| **at <= now).map(|(id, at)| (at, id)).collect();
        if ready.len() > limit {
            ready.select_nth_unstable(limit);
        }
        let ready: Vec<String> = ready.into_iter().take(limit).map(|(_, id)| id.clone()).collect();
        for id in &ready {
            items.subscriptions.remove(id);
        }
        (items.sources.drain().collect(), ready)
    }

    /// Whether a subscription is waiting for a claim.
    pub fn has_ready(&self) -> bool {
        self.lock().subscriptions.values().min().is_some_and(|at| *at <= Instant::now())
    }

    /// Waits until something has changed, or the time of a subscription has come. `has_capacity`: whether the worker could use that.
    pub async fn wait(&self, has_capacity: bool) {
        let next = self.lock().subscriptions.values().min().copied().filter(|_| has_capacity);
        let limit = next.unwrap_or_else(|| Instant::now() + Duration::from_secs(1));
        let _ = tokio::time::timeout_at(limit.into(), self.wake.notified()).await;
    }
}

/// Adds all subscriptions with work to the agenda, at every poll, until shutdown. This is also how retries become due.
pub async fn scan(context: Arc<Context>, listen: ListenState) {
    loop {
        let took = scan_once(&context).await.unwrap_or_else(|error| {
            log::debug!("cannot look for due deliveries, trying again: {error}");
            Duration::ZERO
        });
        let requested = async {
            sleep(took).await;
            context.agenda.scan_now.notified().await;
        };
        tokio::select! {
            () = requested => {}
            () = sleep(listen.poll_interval().max(took * SCAN_SHARE).min(Duration::from_secs(5))) => {}
            () = context.shutdown.cancelled() => return,
        }
    }
}

/// Returns how long the statement took.
async fn scan_once(context: &Context) -> Result<Duration, StoreError> {
    let connection = context.pool.get().await?;
    let began = Instant::now();
    store::with_work(&connection, &context.config().paused_sources)
        .await?
        .iter()
        .for_each(|id| context.agenda.add(id));
    Ok(began.elapsed())
}
