//! Claims deliveries, in one transaction with four steps and two round trips: it locks the cursors
//! of subscriptions, measures them, plans how much each may start, and takes that.
//!
//! A worker claims no more than it can start at once (invariant "send only under a valid claim"),
//! and divides that evenly between subscriptions.
//!
//! # Invariant: lost claims are bounded
//!
//! Claims that were lost once are taken over together with due retries, under the same limits. A
//! delivery that loses its claim again is taken over alone: a worker holds only one such delivery
//! at a time. `lost_claims` counts consecutive losses; a recorded attempt or a released claim
//! resets it to zero. Once the delivery has lost `max_lost_claims` of these single claims, it is
//! given up. An event that kills workers therefore neither loops forever nor takes other deliveries
//! with it.

use crate::claim::isolation::group_by_position;
use crate::claim::plan::{self, MAX_PER_SUBSCRIPTION, Quota, Revisit, SEARCH_LIMITS, Taken};
use crate::limits::script_queue::ScriptQueue;
use crate::limits::slots::Capacity;
use crate::limits::window::Windows;
use crate::store::{
    self, ClaimedDelivery, EventKey, FetchedEvent, KeyAdvance, Lease, LockRequest,
    LockedSubscription, Plan, ReclaimOutcome, Replacements, Selection, StoredSubscription,
    TakeRequest,
};
use hooks_core::db::{self, Connection, Transaction};
use hooks_core::event::delivery::SubscriptionId;
use std::collections::HashMap;
use std::time::{Duration, Instant};
use uuid::Uuid;

/// The maximum number of subscriptions in one claim.
pub const MAX_SUBSCRIPTIONS: usize = 128;
/// A worker is under load if a claim has this many deliveries beyond one per subscription. It then
/// pauses between claims. With a smaller number, the events that arrive during one pause would
/// always cause the next.
const LOAD_THRESHOLD: usize = 32;
/// How many lost claims do not count towards `max_lost_claims`, because other deliveries of the
/// same worker may have caused them. Later claims are made alone (invariant
/// "lost claims are bounded").
const SHARED_LOSSES: u32 = 2;

/// When to look again at a subscription whose cursor row was locked.
const LOCK_RETRY_DELAY: Duration = Duration::from_millis(3);

/// What a worker wants to claim.
#[derive(Debug, Clone)]
pub struct ClaimRequest {
    pub lease: Lease,
    /// The sources and subscriptions to look at.
    pub sources: Vec<String>,
    pub subscriptions: Vec<SubscriptionId>,
    /// The subscriptions to leave out (invariant "subscriptions are isolated").
    pub excluded: Vec<SubscriptionId>,
    /// Whether to wait only briefly for locks. That takes more round trips.
    pub has_short_lock_timeout: bool,
    pub paused_sources: Vec<String>,
    pub capacity: Capacity,
    pub windows: Windows,
    pub script_queue: ScriptQueue,
    /// How many claims that were made alone a delivery may lose before it fails (invariant
    /// "lost claims are bounded").
    pub max_lost_claims: u32,
    /// The size of the largest body to load with the claim.
    pub max_body_bytes: usize,
}

/// The result of a committed claim.
#[derive(Debug)]
pub struct Batch {
    /// A time before the claim. No lease ends before this time plus its length.
    pub started_at: Instant,
    pub claims: Vec<ClaimedDelivery>,
    /// The subscriptions as they were measured, and what the claim has then taken of each.
    pub subscriptions: HashMap<SubscriptionId, (LockedSubscription, Taken)>,
    /// The subscriptions whose current settings the worker did not have.
    pub loaded_subscriptions: Vec<StoredSubscription>,
    /// The events of the claims. One is missing only if it no longer exists.
    pub events: HashMap<EventKey, FetchedEvent>,
    /// The subscriptions that were still active after `confirmed_at`, with their cursors.
    pub active: HashMap<SubscriptionId, i64>,
    pub confirmed_at: Instant,
    /// The subscriptions that may have more to send.
    pub unfinished: Vec<(SubscriptionId, Revisit)>,
    /// A delivery that failed because it lost too many claims.
    pub failed: Option<ClaimedDelivery>,
    /// The deliveries that newer events replaced during this claim, counted by subscription.
    pub replacements: Vec<Replacements>,
}

/// A failed claim.
#[derive(Debug)]
pub struct ClaimError {
    pub error: tokio_postgres::Error,
    /// The subscriptions that the claim had locked, grouped by their position in the log.
    pub suspects: Vec<Vec<SubscriptionId>>,
    /// The claims that may exist all the same, because the commit may have been sent.
    pub interrupted_commit: Option<InterruptedCommit>,
}

/// Where to find the claims of an interrupted commit.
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
/// If a statement fails. The session is then broken, or no longer in a transaction.
pub async fn claim(
    connection: &Connection,
    request: &ClaimRequest,
    is_cached: impl Fn(&LockedSubscription) -> bool,
) -> Result<Batch, ClaimError> {
    let mut batch = Batch::empty();

    // The first round trip begins the transaction, locks subscriptions and measures them.
    let limit = request.capacity.budget.min(MAX_SUBSCRIPTIONS);
    let lock = LockRequest {
        protocol: request.lease.protocol,
        sources: &request.sources,
        subscriptions: &request.subscriptions,
        excluded: &request.excluded,
        paused_sources: &request.paused_sources,
        limit: limit as i64,
        only_proven: request.capacity.only_proven,
        search: SEARCH_LIMITS,
    };
    let (transaction, selection) =
        tokio::join!(biased; Transaction::begin(connection), store::lock(connection, &lock));
    let transaction = transaction?;
    let Selection { locked, skipped } = selection?;

    // Below the limit, a subscription was skipped only because somebody else has locked it.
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
        db::shorten_lock_timeout(connection).await?;
    }

    // The second one takes what the plans allow, and commits.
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

/// A claim that has locked its subscriptions.
struct OpenClaim<'a> {
    connection: &'a Connection,
    request: &'a ClaimRequest,
    locked: Vec<LockedSubscription>,
    /// One for each of `locked`.
    quotas: Vec<Quota>,
    /// Every token that may have reached the database.
    used_tokens: Vec<Uuid>,
    batch: Batch,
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

        // Both share a round trip. `biased` sends the turns first, so the claim sees them
        // (invariant "one request per key"). If passing them fails, so does the rest of the
        // transaction.
        let (passed, claimed) = tokio::join!(biased; advance_keys, claim);
        self.batch.replacements = passed?;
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
                // The failure may have disabled the subscription.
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

    /// Moves the newest event to the front where the oldest ones may crash the receiver's handler.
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

    /// Replaces the facts of a subscription whose deliveries this claim has changed.
    async fn measure_again(&mut self, index: usize) -> Result<(), tokio_postgres::Error> {
        let subscription = &mut self.locked[index];
        let measured = store::measure(self.connection, &subscription.id, SEARCH_LIMITS).await?;

        // A statement takes one `measured_at` for the rate limits of all its subscriptions.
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
        let mut plans: Vec<Plan<'_>> = Vec::new();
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
            db::with_short_lock_timeout(self.connection, fetch).await?
        } else {
            fetch.await?
        };
        batch.add_events(events);
        Ok(())
    }

    /// Notes what was taken of each subscription, and when to look at it again.
    fn into_batch(self) -> Batch {
        let mut batch = self.batch;

        // A long backlog of a key is replaced over several claims.
        let replaced = batch.replacements.iter();
        let replaced_ids = replaced.map(|one| one.subscription_id.clone()).collect();
        batch.revisit_after(Duration::ZERO, replaced_ids);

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
            // The events of due deliveries can be from any day.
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

/// Counts the claims of each subscription. One that was made alone is left out, because its
/// subscription was measured again after it.
fn count_taken(claims: &[ClaimedDelivery]) -> HashMap<&SubscriptionId, Taken> {
    let mut by_id: HashMap<&SubscriptionId, Taken> = HashMap::new();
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
        ..
    } = request;
    let count = subscriptions.len();
    let unproven_count = subscriptions
        .iter()
        .filter(|subscription| !subscription.last_attempt_succeeded)
        .count();

    let mut quotas = Vec::with_capacity(count);
    let mut promised_to_scripts = 0;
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
            slots = script_queue.admit(&subscription.id, slots, promised_to_scripts);
            promised_to_scripts += slots;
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

impl Batch {
    /// Whether this claim has taken many new events, and has left none waiting.
    pub fn keeps_up_with_load(&self) -> bool {
        let is_under_load = self.claims.len() >= self.subscriptions.len() + LOAD_THRESHOLD;
        is_under_load && self.unfinished.is_empty()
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
            replacements: Vec::new(),
        }
    }

    fn add_events(&mut self, events: Vec<FetchedEvent>) {
        self.events.reserve(events.len());
        for fetched in events {
            let key = EventKey {
                source: fetched.event.source.clone(),
                sequence: fetched.event.sequence,
            };
            self.events.insert(key, fetched);
        }
    }

    fn revisit_after(&mut self, delay: Duration, subscriptions: Vec<SubscriptionId>) {
        for id in subscriptions {
            self.unfinished.push((id, Revisit::After(delay)));
        }
    }
}
