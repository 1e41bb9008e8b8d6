//! Claims deliveries. A claim is a transaction that locks cursor rows, claims what can start now,
//! and commits. That takes two round trips. A worker claims no more than it can start at once
//! (invariant "send only under a valid claim"), and divides that evenly between subscriptions.

use crate::claim::isolation::group_by_place;
use crate::limits::script_queue::ScriptQueue;
use crate::limits::slots::Capacity;
use crate::limits::window::Windows;
use crate::store::{
    self, ClaimedDelivery, EventKey, FetchedEvent, Lease, LockedSubscription, PickRequest, Quota,
    ReclaimOutcome, Replacements, Selection, StoredSubscription, TakeRequest, TurnPass,
};
use hooks_core::db::{self, Connection, Transaction};
use hooks_core::event::delivery::SubscriptionId;
use std::collections::HashMap;
use std::time::{Duration, Instant};
use uuid::Uuid;

/// The maximum number of subscriptions in one claim.
pub const MAX_SUBSCRIPTIONS: usize = 128;
/// The maximum number of deliveries per subscription in one claim. The worker sends these while the
/// database claims more. With one large claim, each would wait for the other.
const MAX_PER_SUBSCRIPTION: usize = 100;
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
/// How often a failing subscription may start a new delivery while it is throttled. The value comes
/// from `subscription_capacity.capacity_for_new`.
const THROTTLE_INTERVAL: Duration = Duration::from_millis(100);
/// The shortest wait for a rate limit. With a higher rate, each claim takes several deliveries.
const MIN_RATE_DELAY: Duration = Duration::from_millis(10);
/// The longest wait for a rate limit, before the worker looks again.
const MAX_RATE_DELAY: Duration = Duration::from_secs(1);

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
    pub subscriptions: HashMap<SubscriptionId, LockedSubscription>,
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

/// When to look at a subscription again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Revisit {
    /// When this time has passed.
    After(Duration),
    /// When one of its requests has ended.
    AfterResult,
}

/// A failed claim.
#[derive(Debug)]
pub struct ClaimError {
    pub error: tokio_postgres::Error,
    /// The subscriptions that the claim had locked, grouped by their place in the log.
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

    // The first round trip begins the transaction and locks subscriptions.
    let limit = request.capacity.budget.min(MAX_SUBSCRIPTIONS);
    let pick = PickRequest {
        protocol: request.lease.protocol,
        sources: &request.sources,
        subscriptions: &request.subscriptions,
        excluded: &request.excluded,
        paused_sources: &request.paused_sources,
        limit: limit as i64,
        only_proven: request.capacity.only_proven,
    };
    let (transaction, selection) =
        tokio::join!(biased; Transaction::begin(connection), store::pick(connection, &pick));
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

    // The second one claims their deliveries and commits.
    let mut open_claim = OpenClaim {
        connection,
        request,
        quotas: quotas_for(request, locked),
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
        let turn_pass = TurnPass::prepare(connection, &self.quotas).await?;

        let pass_turns = async {
            match &turn_pass {
                Some(turn_pass) => turn_pass.run(connection, protocol).await,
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
        let (passed, claimed) = tokio::join!(biased; pass_turns, claim);
        self.batch.replacements = passed?;
        claimed?;

        self.fetch_missing_events().await
    }

    /// Takes over at most one delivery that has lost several claims (invariant
    /// "lost claims are bounded").
    async fn reclaim(&mut self) -> Result<(), tokio_postgres::Error> {
        let ids = subscription_ids(&self.quotas, |quota| {
            quota.subscription.needs_reclaim && quota.limit > 0
        });
        if ids.is_empty() || !self.request.capacity.may_reclaim {
            return Ok(());
        }

        let max_losses = (self.request.max_lost_claims + SHARED_LOSSES) as i32;
        let outcome = store::reclaim(
            self.connection,
            &self.request.lease,
            &ids,
            max_losses,
            &mut self.used_tokens,
        )
        .await?;

        match outcome {
            Some(ReclaimOutcome::TakenOver(delivery)) => {
                if let Some(quota) = self.quota_mut(&delivery.subscription) {
                    quota.limit -= 1;
                }
                self.batch.claims.push(delivery);
            }
            Some(ReclaimOutcome::Failed(delivery)) => {
                // The failure may have disabled the subscription.
                if let Some(quota) = self.quota_mut(&delivery.subscription) {
                    quota.limit = 0;
                }
                self.batch.failed = Some(delivery);
            }
            None => {}
        }
        Ok(())
    }

    fn quota_mut(&mut self, id: &SubscriptionId) -> Option<&mut Quota> {
        self.quotas
            .iter_mut()
            .find(|quota| quota.subscription.id == *id)
    }

    /// Moves the newest event to the front where the oldest ones may crash the receiver's handler.
    async fn put_newest_first(&mut self) -> Result<(), tokio_postgres::Error> {
        for quota in &mut self.quotas {
            let subscription = &mut quota.subscription;
            if quota.limit > 0 && subscription.should_try_newest() {
                let is_due = store::put_newest_first(self.connection, subscription).await?;
                subscription.has_due |= is_due;
            }
        }
        Ok(())
    }

    /// Claims due deliveries and new events, and commits.
    async fn take_and_commit(
        &mut self,
        transaction: Transaction<'_>,
        is_cached: impl Fn(&LockedSubscription) -> bool,
    ) -> Result<(), tokio_postgres::Error> {
        let uncached_ids = subscription_ids(&self.quotas, |quota| !is_cached(&quota.subscription));
        let take = TakeRequest {
            lease: &self.request.lease,
            quotas: &self.quotas,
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

    fn into_batch(self) -> Batch {
        let mut batch = self.batch;
        batch.schedule_revisits(&self.quotas);

        for Quota { subscription, .. } in self.quotas {
            batch
                .subscriptions
                .insert(subscription.id.clone(), subscription);
        }
        batch
    }

    fn into_error(self, error: tokio_postgres::Error) -> ClaimError {
        let suspects = group_by_place(self.quotas.iter().map(|quota| {
            let subscription = &quota.subscription;
            // The events of due deliveries can be from any day.
            let place = (!subscription.has_due, subscription.day);
            (place, subscription.id.clone())
        }));

        let ids = self.quotas.into_iter().map(|quota| quota.subscription.id);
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

/// Returns the ids of the subscriptions whose quota meets a condition.
fn subscription_ids(quotas: &[Quota], condition: impl Fn(&Quota) -> bool) -> Vec<&SubscriptionId> {
    quotas
        .iter()
        .filter(|quota| condition(quota))
        .map(|quota| &quota.subscription.id)
        .collect()
}

/// Divides the worker's capacity between the subscriptions.
fn quotas_for(request: &ClaimRequest, subscriptions: Vec<LockedSubscription>) -> Vec<Quota> {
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
        let window = window_size(windows, &subscription);
        let share = if subscription.last_attempt_succeeded {
            capacity.share(&subscription.id, count)
        } else {
            capacity.unproven_share(&subscription.id, count, unproven_count)
        };
        let limit_without_script = share.min(window).min(MAX_PER_SUBSCRIPTION);

        let mut limit = limit_without_script;
        if subscription.has_script {
            limit = script_queue.admit(&subscription.id, limit, promised_to_scripts);
            promised_to_scripts += limit;
        }

        quotas.push(Quota {
            subscription,
            limit,
            window,
            is_limited_by_script: limit < limit_without_script,
        });
    }
    quotas
}

/// Returns how many requests of a subscription may be open, in all workers.
fn window_size(windows: &Windows, subscription: &LockedSubscription) -> usize {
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

    /// Notes which subscriptions may have more to send, and when to look at them again.
    fn schedule_revisits(&mut self, quotas: &[Quota]) {
        // A long backlog of a key is replaced over several claims.
        for replaced in &self.replacements {
            let id = replaced.subscription_id.clone();
            self.unfinished.push((id, Revisit::After(Duration::ZERO)));
        }

        let usages = usage_by_subscription(&self.claims);

        for quota in quotas {
            let subscription = &quota.subscription;
            let id = &subscription.id;
            let usage = usages.get(id).copied().unwrap_or_default();
            let new_cursor = self.active.get(id).copied().unwrap_or(subscription.cursor);

            let may_have_more = subscription.has_due || subscription.has_events_after(new_cursor);
            // The queue of scripts puts such a subscription on the work list when it has room.
            let waits_for_script = quota.is_limited_by_script && usage.claims >= quota.limit;
            if !may_have_more || waits_for_script {
                continue;
            }

            if let Some(delay) = revisit_delay(quota, usage, new_cursor) {
                self.unfinished.push((id.clone(), Revisit::After(delay)));
            }
            self.unfinished.push((id.clone(), Revisit::AfterResult));
        }
    }
}

/// How much of its quota a subscription has used.
#[derive(Clone, Copy, Default)]
struct QuotaUsage {
    /// The number of its deliveries in this claim.
    claims: usize,
    /// The number of its open requests after this claim, in all workers.
    in_flight: usize,
    /// Whether one of its deliveries in this claim was tried or claimed before.
    has_retry: bool,
}

fn usage_by_subscription(claims: &[ClaimedDelivery]) -> HashMap<&SubscriptionId, QuotaUsage> {
    let mut usages: HashMap<&SubscriptionId, QuotaUsage> = HashMap::new();
    for claim in claims {
        let usage = usages.entry(&claim.subscription).or_default();
        usage.claims += 1;
        usage.has_retry |= claim.cycle_tries > 0 || claim.lost_claims > 0;
        usage.in_flight = usage.in_flight.max(claim.in_flight as usize);
    }
    usages
}

/// Returns how soon a subscription can claim more, or None if one of its requests must end first.
fn revisit_delay(quota: &Quota, usage: QuotaUsage, new_cursor: i64) -> Option<Duration> {
    let subscription = &quota.subscription;
    let has_claimed = usage.claims > 0;

    // The cursor has only passed events that had a delivery already, so no result will follow.
    if !has_claimed && new_cursor > subscription.cursor {
        return Some(Duration::ZERO);
    }

    let is_window_full = has_claimed && usage.in_flight >= quota.window;
    if is_window_full {
        return None;
    }

    let rate_interval = subscription
        .rate
        .and_then(|rate| Duration::try_from_secs_f32(rate.recip()).ok());
    let is_within_rate = rate_interval.is_none() || usage.claims == MAX_PER_SUBSCRIPTION;

    // A claim that stays below its quota has taken all due deliveries. Retries are the exception:
    // they leave room for untried deliveries, so more of them may be due.
    let may_have_more =
        usage.claims >= quota.limit || usage.has_retry || subscription.has_events_after(new_cursor);

    // Neither the window nor a rate limit has stopped this claim, so the next can follow at once.
    if has_claimed && is_within_rate && may_have_more {
        return Some(Duration::ZERO);
    }

    if let Some(interval) = rate_interval {
        return Some(interval.clamp(MIN_RATE_DELAY, MAX_RATE_DELAY));
    }
    if subscription.failing && !subscription.ordered {
        return Some(THROTTLE_INTERVAL);
    }
    None
}
