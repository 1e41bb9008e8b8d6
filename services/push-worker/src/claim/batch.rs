//! Claims a batch of deliveries in one transaction, which takes two round trips. The first round
//! trip locks the cursors of subscriptions and *measures* them, which means reading facts such as
//! their requests in flight. The worker then plans how many deliveries each subscription may start,
//! and the second round trip takes those deliveries and commits.
//!
//! A worker claims only as many deliveries as it can start at once (invariant
//! "send only under a valid claim"), and divides its free slots evenly between the subscriptions.
//!
//! # Invariant: lost claims are bounded
//!
//! A claim is *lost* if its lease ends without a result, usually because the worker has died. After
//! one loss, the delivery is taken over together with due retries, under the same limits. After a
//! second loss it is claimed *alone*, which means that a worker holds only one such delivery at a
//! time. Once it has lost `max_lost_claims` more claims, it is given up. An event that kills
//! workers therefore neither loops forever nor causes other deliveries to be given up.
//! `lost_claims` counts consecutive losses, so a recorded attempt or a released claim resets it.

use crate::claim::isolation::group_by_position;
use crate::claim::plan::{self, AmountTaken, MAX_PER_SUBSCRIPTION, Quota, Revisit, SEARCH_LIMITS};
use crate::limits::script_queue::ScriptQueue;
use crate::limits::slots::ClaimCapacity;
use crate::limits::window::Windows;
use crate::store::{
    self, ClaimPlan, ClaimedDelivery, EventKey, FetchedEvent, KeyAdvance, LeaseTerms, LockOutcome,
    LockRequest, LockedSubscription, ReclaimOutcome, StoredSubscription, TakeRequest,
    UnsettledKeys,
};
use crate::work::list::ExpectedResult;
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, Transaction};
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use uuid::Uuid;

/// The maximum number of subscriptions in one claim.
pub const MAX_SUBSCRIPTIONS: usize = 128;
/// A worker is under load if a claim takes one delivery for each subscription plus at least this
/// many more. The worker then pauses between claims. With a lower threshold, the events that arrive
/// during one pause would always be enough to cause the next pause.
const LOAD_THRESHOLD: usize = 32;
/// The first losses of a delivery do not count towards `max_lost_claims`, because any other
/// delivery in the same worker may have caused them. After this many losses, the delivery is
/// claimed alone (invariant "lost claims are bounded").
const SHARED_LOSSES: u32 = 2;

/// When to look again at a subscription whose cursor row another transaction had locked.
const LOCK_RETRY_DELAY: Duration = Duration::from_millis(3);
/// How long a claim waits for an expected result. Its other subscriptions wait too.
const MAX_RESULT_WAIT: Duration = Duration::from_millis(50);

/// What a worker wants to claim.
#[derive(Debug, Clone)]
pub struct ClaimRequest {
    pub lease: LeaseTerms,
    /// The sources whose subscriptions the claim looks at, in addition to `subscriptions`.
    pub sources: Vec<String>,
    pub subscriptions: Vec<SubscriptionId>,
    /// The result for which one of `subscriptions` is waiting.
    pub expected: Option<ExpectedResult>,
    /// The subscriptions to leave out (invariant "subscriptions are isolated").
    pub excluded: Vec<SubscriptionId>,
    /// Whether to wait only briefly for locks. Setting that timeout costs extra round trips.
    pub has_short_lock_timeout: bool,
    pub paused_sources: Vec<String>,
    pub capacity: ClaimCapacity,
    pub windows: Windows,
    pub script_queue: ScriptQueue,
    /// How many places in the script queue this claim and the one beside it have been allowed.
    pub promised_to_scripts: Arc<AtomicUsize>,
    /// How often a delivery may lose a claim that was made alone, before it is given up (invariant
    /// "lost claims are bounded").
    pub max_lost_claims: u32,
    /// The size of the largest body to load with the claim.
    pub max_body_bytes: usize,
}

impl ClaimRequest {
    /// Divides the subscriptions and the capacity between two claims that run side by side.
    pub fn split(mut self) -> [Self; 2] {
        let second_half = self.subscriptions.split_off(self.subscriptions.len() / 2);
        let [first_capacity, second_capacity] = self.capacity.split();

        let second = Self {
            sources: Vec::new(),
            subscriptions: second_half,
            capacity: second_capacity,
            ..self.clone()
        };
        self.capacity = first_capacity;
        [self, second]
    }
}

/// The result of a committed claim.
#[derive(Debug)]
pub struct ClaimedBatch {
    /// A time just before the claim began. Counting a lease from here never overestimates how long
    /// it lasts.
    pub started_at: Instant,
    pub claims: Vec<ClaimedDelivery>,
    /// Each locked subscription as it was measured, and how much the claim then took from it.
    pub subscriptions: HashMap<SubscriptionId, (LockedSubscription, AmountTaken)>,
    /// The settings of the subscriptions that were missing from the worker's cache, or outdated.
    pub loaded_subscriptions: Vec<StoredSubscription>,
    /// The events of the claimed deliveries. An event is missing only if it no longer exists.
    pub events: HashMap<EventKey, Arc<FetchedEvent>>,
    /// The subscriptions that were still active after the commit, with their cursors.
    pub active: HashMap<SubscriptionId, i64>,
    /// A time just before `active` was read.
    pub confirmed_at: Instant,
    /// The subscriptions that may have more to send.
    pub unfinished: Vec<(SubscriptionId, Revisit)>,
    /// A delivery that this claim has given up, because it had lost too many claims.
    pub failed: Option<ClaimedDelivery>,
    /// The subscriptions whose ordering keys need another claim.
    pub unsettled: Vec<UnsettledKeys>,
}

/// A failed claim.
#[derive(Debug)]
pub struct ClaimError {
    pub error: tokio_postgres::Error,
    /// The subscriptions that may have caused the error: all that the claim had locked, grouped by
    /// their position in the log.
    pub suspects: Vec<Vec<SubscriptionId>>,
    /// The claims that may exist despite the error, because the commit may have been sent. The
    /// worker must release them.
    pub interrupted_commit: Option<InterruptedCommit>,
}

/// Identifies the claims of a commit whose outcome is unknown, so that they can be released.
#[derive(Debug, Clone)]
pub struct InterruptedCommit {
    pub subscriptions: Vec<SubscriptionId>,
    pub tokens: Vec<Uuid>,
}

impl From<tokio_postgres::Error> for ClaimError {
    fn from(error: tokio_postgres::Error) -> Self {
        Self {
            error,
            suspects: Vec::new(),
            interrupted_commit: None,
        }
    }
}

/// Claims deliveries. `is_cached` says whether the worker has the current settings of a
/// subscription.
///
/// # Errors
/// If a statement fails. No transaction stays open: either it has ended, or the connection is
/// broken.
pub async fn claim(
    connection: &Connection,
    request: &ClaimRequest,
    is_cached: impl Fn(&LockedSubscription) -> bool,
) -> Result<ClaimedBatch, ClaimError> {
    let mut batch = ClaimedBatch::empty();

    // The first round trip begins the transaction, locks subscriptions and measures them.
    let limit = request.capacity.budget.min(MAX_SUBSCRIPTIONS);
    let lock = LockRequest {
        protocol: request.lease.protocol,
        sources: &request.sources,
        subscriptions: &request.subscriptions,
        expected: request.expected.as_ref().map(|result| &result.subscription),
        excluded: &request.excluded,
        paused_sources: &request.paused_sources,
        limit: limit as i64,
        only_proven: request.capacity.only_proven,
        search: SEARCH_LIMITS,
    };
    let (transaction, selection) =
        tokio::join!(biased; Transaction::begin(connection), store::lock(connection, &lock));
    let transaction = transaction?;
    let LockOutcome {
        mut locked,
        skipped,
    } = selection?;

    // If the limit was reached, the skipped subscriptions may simply not have fitted, so the next
    // claim can take them at once. Otherwise other transactions hold their locks.
    let delay = if locked.len() == limit {
        Duration::ZERO
    } else {
        LOCK_RETRY_DELAY
    };
    batch.revisit_after(delay, skipped);

    if locked.is_empty() {
        transaction.abandon();
        return Ok(batch);
    }

    if request.has_short_lock_timeout {
        hooks_postgres::shorten_lock_timeout(connection).await?;
    }

    if let Some(expected) = &request.expected {
        wait_for_result(expected, &mut locked).await;
    }

    // The second round trip takes what the plans allow, and commits.
    let mut open_claim = OpenClaim {
        connection,
        request,
        quotas: quotas_for(request, &locked),
        locked,
        used_tokens: Vec::new(),
        batch,
    };
    match open_claim.run(transaction, is_cached).await {
        Ok(()) => Ok(open_claim.into_batch()),
        Err(error) => Err(open_claim.into_error(error)),
    }
}

/// Waits until an expected result is recorded, if its subscription is among the `locked` ones. No
/// guarantee depends on this: without the result, the claim finds the next delivery not yet due.
async fn wait_for_result(expected: &ExpectedResult, locked: &mut [LockedSubscription]) {
    let mut subscriptions = locked.iter_mut();
    let Some(subscription) = subscriptions.find(|locked| locked.id == expected.subscription) else {
        return;
    };

    let _ = tokio::time::timeout(MAX_RESULT_WAIT, expected.recorded.cancelled()).await;
    // The result changes its ordering key, which measuring may have been too early to see.
    subscription.has_changed_keys = subscription.has_key;
}

/// A claim that has locked its subscriptions.
struct OpenClaim<'a> {
    connection: &'a Connection,
    request: &'a ClaimRequest,
    locked: Vec<LockedSubscription>,
    /// The quota of each subscription, in the same order as `locked`.
    quotas: Vec<Quota>,
    /// Every token that may have reached the database.
    used_tokens: Vec<Uuid>,
    batch: ClaimedBatch,
}

impl OpenClaim<'_> {
    /// Claims and commits. Only `take_and_commit` always needs a round trip: the other steps handle
    /// special cases.
    async fn run(
        &mut self,
        transaction: Transaction<'_>,
        is_cached: impl Fn(&LockedSubscription) -> bool,
    ) -> Result<(), tokio_postgres::Error> {
        let connection = self.connection;
        let protocol = self.request.lease.protocol;
        let key_advance = KeyAdvance::prepare(connection, &self.locked).await?;

        let advance_keys = async {
            match &key_advance {
                Some(key_advance) => key_advance.run(connection, protocol).await,
                None => Ok(Vec::new()),
            }
        };
        let claim = async {
            self.reclaim().await?;
            self.put_newest_first().await?;
            self.take_and_commit(transaction, is_cached).await
        };

        // Both futures share a round trip. `biased` sends the statements that advance the ordering
        // keys first, so the claim sees the deliveries that they make due (invariant
        // "one request per key"). If those statements fail, so does the rest of the transaction.
        let (unsettled, claimed) = tokio::join!(biased; advance_keys, claim);
        self.batch.unsettled = unsettled?;
        claimed?;

        self.fetch_missing_events().await
    }

    /// Takes over at most one delivery that has lost several claims (invariant
    /// "lost claims are bounded").
    async fn reclaim(&mut self) -> Result<(), tokio_postgres::Error> {
        let mut plans = Vec::new();
        for (subscription, quota) in self.locked.iter().zip(&self.quotas) {
            if subscription.needs_reclaim && plan::room(subscription, *quota) > 0 {
                plans.push(plan::plan(subscription, *quota));
            }
        }
        if plans.is_empty() || !self.request.capacity.may_reclaim {
            return Ok(());
        }

        let max_losses = (self.request.max_lost_claims + SHARED_LOSSES) as i32;
        let outcome = store::reclaim(
            self.connection,
            &self.request.lease,
            &plans,
            max_losses,
            &mut self.used_tokens,
        )
        .await?;

        match outcome {
            Some(ReclaimOutcome::TakenOver(delivery)) => {
                let index = self.index_of(&delivery);
                self.quotas[index].slots -= 1;
                self.batch.claims.push(delivery);
                self.measure_again(index).await?;
            }
            Some(ReclaimOutcome::Failed(delivery)) => {
                // Giving up the delivery may have disabled the subscription, so claim no more.
                let index = self.index_of(&delivery);
                self.quotas[index].slots = 0;
                self.batch.failed = Some(delivery);
            }
            None => {}
        }
        Ok(())
    }

    fn index_of(&self, delivery: &ClaimedDelivery) -> usize {
        self.locked
            .iter()
            .position(|subscription| subscription.id == delivery.subscription)
            .expect("statements take only deliveries of locked subscriptions")
    }

    /// Moves the newest untried event to the front of the queue, for each subscription whose oldest
    /// events may be crashing the receiver's handler (see [`plan::should_try_newest`]).
    async fn put_newest_first(&mut self) -> Result<(), tokio_postgres::Error> {
        for index in 0..self.locked.len() {
            let subscription = &self.locked[index];
            if plan::should_try_newest(subscription, self.quotas[index])
                && store::put_newest_first(self.connection, subscription, plan::NEWEST_SEARCH_STEPS)
                    .await?
            {
                self.measure_again(index).await?;
            }
        }
        Ok(())
    }

    /// Measures a subscription again, after this claim has changed its deliveries.
    async fn measure_again(&mut self, index: usize) -> Result<(), tokio_postgres::Error> {
        let subscription = &mut self.locked[index];
        let measured = store::measure(self.connection, &subscription.id, SEARCH_LIMITS).await?;

        // Keep the original `measured_at`, because the statements use a single time for the rate
        // limits of all subscriptions.
        *subscription = LockedSubscription {
            measured_at: subscription.measured_at,
            ..measured
        };
        Ok(())
    }

    /// Plans, takes due deliveries and new events, and commits.
    async fn take_and_commit(
        &mut self,
        transaction: Transaction<'_>,
        is_cached: impl Fn(&LockedSubscription) -> bool,
    ) -> Result<(), tokio_postgres::Error> {
        let mut plans: Vec<ClaimPlan<'_>> = Vec::new();
        let mut uncached_ids = Vec::new();
        for (subscription, quota) in self.locked.iter().zip(&self.quotas) {
            plans.push(plan::plan(subscription, *quota));
            if !is_cached(subscription) {
                uncached_ids.push(&subscription.id);
            }
        }

        let take = TakeRequest {
            lease: &self.request.lease,
            plans: &plans,
            to_load: &uncached_ids,
            max_body_bytes: self.request.max_body_bytes,
        };
        self.batch.confirmed_at = Instant::now();
        let committed =
            store::take(self.connection, transaction, &take, &mut self.used_tokens).await?;

        self.batch.claims.extend(committed.claims);
        self.batch.add_events(committed.events);
        self.batch.loaded_subscriptions = committed.loaded_subscriptions;
        self.batch.active = committed.active;
        Ok(())
    }

    /// Loads the events that did not come with the claim, such as those of old retries.
    async fn fetch_missing_events(&mut self) -> Result<(), tokio_postgres::Error> {
        let batch = &mut self.batch;
        let without_event: Vec<&ClaimedDelivery> = batch
            .claims
            .iter()
            .filter(|claim| !batch.events.contains_key(&claim.event_key()))
            .collect();
        if without_event.is_empty() {
            return Ok(());
        }

        let max_body_bytes = self.request.max_body_bytes;
        let fetch = store::fetch_events(self.connection, &without_event, max_body_bytes);
        let events = if self.request.has_short_lock_timeout {
            hooks_postgres::with_short_lock_timeout(self.connection, fetch).await?
        } else {
            fetch.await?
        };
        batch.add_events(events);
        Ok(())
    }

    /// Completes the batch with how much was taken from each subscription, and when to look at the
    /// subscription again.
    fn into_batch(self) -> ClaimedBatch {
        let mut batch = self.batch;

        // A key that has lost its head gets the new one from the next claim. With `debounce`, one
        // claim also replaces only part of a key's long backlog.
        let unsettled = batch.unsettled.iter();
        let unsettled_ids = unsettled.map(|row| row.subscription_id.clone()).collect();
        batch.revisit_after(Duration::ZERO, unsettled_ids);

        let taken_by_id = count_taken(&batch.claims);
        for (subscription, quota) in self.locked.into_iter().zip(self.quotas) {
            let id = subscription.id.clone();
            let mut taken = taken_by_id.get(&id).copied().unwrap_or_default();
            if let Some(new_cursor) = batch.active.get(&id)
                && subscription.new_events > 0
            {
                taken.cursor_steps = new_cursor - subscription.cursor;
            }

            for revisit in plan::revisits(&subscription, quota, taken) {
                batch.unfinished.push((id.clone(), revisit));
            }
            batch.subscriptions.insert(id, (subscription, taken));
        }
        batch
    }

    fn into_error(self, error: tokio_postgres::Error) -> ClaimError {
        let suspects = group_by_position(self.locked.iter().map(|subscription| {
            // Group by the day of the next new event. Subscriptions with due deliveries get
            // separate groups, because the events of those deliveries can be from any day.
            let position = (!plan::may_have_due(subscription), subscription.day);
            (position, subscription.id.clone())
        }));

        let ids = self.locked.into_iter().map(|subscription| subscription.id);
        ClaimError {
            error,
            suspects,
            interrupted_commit: Some(InterruptedCommit {
                subscriptions: ids.collect(),
                tokens: self.used_tokens,
            }),
        }
    }
}

/// Counts the claimed deliveries of each subscription. A delivery that was claimed alone is left
/// out, because its subscription was measured again afterwards and already counts it as in flight.
fn count_taken(claims: &[ClaimedDelivery]) -> HashMap<&SubscriptionId, AmountTaken> {
    let mut by_id: HashMap<&SubscriptionId, AmountTaken> = HashMap::new();
    for claim in claims.iter().filter(|claim| !claim.is_alone()) {
        let taken = by_id.entry(&claim.subscription).or_default();
        taken.deliveries += 1;
        taken.has_retry |= claim.retry_budget_used > 0 || claim.lost_claims > 0;
    }
    by_id
}

/// Divides the worker's free slots between the subscriptions.
fn quotas_for(request: &ClaimRequest, subscriptions: &[LockedSubscription]) -> Vec<Quota> {
    let ClaimRequest {
        capacity,
        windows,
        script_queue,
        promised_to_scripts,
        ..
    } = request;
    let count = subscriptions.len();
    let unproven_count = subscriptions
        .iter()
        .filter(|subscription| !subscription.last_attempt_succeeded)
        .count();

    let mut quotas = Vec::with_capacity(count);
    for subscription in subscriptions {
        let window = local_window(windows, subscription);
        let share = if subscription.last_attempt_succeeded {
            capacity.share(&subscription.id, count)
        } else {
            capacity.unproven_share(&subscription.id, count, unproven_count)
        };
        let slots_without_script = share.min(window).min(MAX_PER_SUBSCRIPTION);

        let mut slots = slots_without_script;
        if subscription.has_script {
            let promised = promised_to_scripts.load(Ordering::Relaxed);
            slots = script_queue.admit(&subscription.id, slots, promised);
            promised_to_scripts.fetch_add(slots, Ordering::Relaxed);
        }

        quotas.push(Quota {
            slots,
            window,
            is_limited_by_script: slots < slots_without_script,
        });
    }
    quotas
}

/// Returns the window of a subscription, with the changes that this worker has not stored yet.
fn local_window(windows: &Windows, subscription: &LockedSubscription) -> usize {
    if subscription.ordered {
        return 1;
    }

    windows.limit(
        &subscription.id,
        subscription.window(),
        subscription.window_version,
        subscription.max_in_flight as usize,
    )
}

impl ClaimedBatch {
    /// Whether the worker is under load but keeps up: this claim has taken many deliveries, and has
    /// left no work behind.
    pub fn keeps_up_with_load(&self) -> bool {
        let is_under_load = self.claims.len() >= self.subscriptions.len() + LOAD_THRESHOLD;
        is_under_load && self.unfinished.is_empty()
    }

    /// Whether the claim has taken a delivery of this subscription.
    pub fn has_taken_from(&self, subscription: &SubscriptionId) -> bool {
        let measured = self.subscriptions.get(subscription);
        measured.is_some_and(|(_, taken)| taken.deliveries > 0)
    }

    fn empty() -> Self {
        Self {
            started_at: Instant::now(),
            claims: Vec::new(),
            subscriptions: HashMap::new(),
            loaded_subscriptions: Vec::new(),
            events: HashMap::new(),
            active: HashMap::new(),
            confirmed_at: Instant::now(),
            unfinished: Vec::new(),
            failed: None,
            unsettled: Vec::new(),
        }
    }

    fn add_events(&mut self, events: Vec<FetchedEvent>) {
        self.events.reserve(events.len());
        for fetched in events {
            let key = EventKey {
                source: fetched.event.source.clone(),
                sequence: fetched.event.sequence,
            };
            self.events.insert(key, Arc::new(fetched));
        }
    }

    fn revisit_after(&mut self, delay: Duration, subscriptions: Vec<SubscriptionId>) {
        for id in subscriptions {
            self.unfinished.push((id, Revisit::After(delay)));
        }
    }
}
