//! The first round trip of a claim. It locks the cursor rows of subscriptions that have work, and
//! *measures* those subscriptions: it reads the facts from which the claim is planned.

use super::{Error, LOCK, MEASURE};
use crate::work::window::{Baseline, Window};
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, FromRow, query};
use hooks_push_api::WindowReason;
use std::collections::HashSet;
use std::time::{Duration, Instant};
use time::OffsetDateTime;

/// The limit for durations from the database, which keeps a wrong value from overflowing an
/// `Instant`. All real values are much shorter than a day.
const MAX_STORED_SECONDS: f64 = 86_400.0;

/// The subscriptions that a claim looks at.
#[derive(Debug, Clone)]
pub struct LockRequest<'a> {
    /// The worker's version of the claim protocol (invariant "outdated workers do nothing").
    pub protocol: i32,
    /// The sources with new events. The claim looks at each of their subscriptions that has neither
    /// a filter nor an ordering key.
    pub sources: &'a [String],
    pub subscriptions: &'a [SubscriptionId],
    /// A requested subscription to lock even if it has no work yet (`work/list.rs`).
    pub expected: Option<&'a SubscriptionId>,
    /// The subscriptions to leave out, even if they or their sources are requested.
    pub excluded: &'a [SubscriptionId],
    pub paused_sources: &'a [String],
    /// The maximum number of subscriptions to lock.
    pub limit: i64,
    /// Whether to select only *proven* subscriptions, whose last attempt succeeded. The worker asks
    /// for this when its only free slots are reserved for them (`limits/slots.rs`).
    pub only_proven: bool,
    pub search: SearchLimits,
}

/// Where to stop counting a subscription's deliveries, so that measuring stays cheap even with a
/// long backlog.
#[derive(Debug, Clone, Copy)]
pub struct SearchLimits {
    /// The maximum number of due retries, and of due first attempts, to count.
    pub max_due: i32,
    /// The maximum number of waiting retries to count, whether they are due or not.
    pub max_waiting_retries: i32,
    /// The maximum number of open deliveries to read while looking for waiting retries.
    pub max_open_deliveries: i32,
}

/// The requested subscriptions that have work.
#[derive(Debug)]
pub struct LockOutcome {
    pub locked: Vec<LockedSubscription>,
    /// The subscriptions that exceeded the limit, or that another transaction had locked.
    pub skipped: Vec<SubscriptionId>,
}

/// The facts about a subscription, read after the claim has locked its cursor row. While the claim
/// holds that lock, nobody else can claim the subscription's deliveries. All times are from the
/// database's clock.
#[derive(Debug, Clone, FromRow)]
pub struct LockedSubscription {
    pub id: SubscriptionId,
    pub source: String,
    /// A value that changes whenever the subscription's settings, secrets or source change.
    pub version: String,
    /// The start of the claim's transaction, from which its leases count.
    pub began_at: OffsetDateTime,
    /// A time just before the settings were read. Renewing a signature takes it as the time of the
    /// claim (`attempt/renewal.rs`).
    pub read_at: OffsetDateTime,
    /// The time at which the plan checks rate limits and pauses. It is after the lock was taken,
    /// and the same for all subscriptions of a claim.
    pub measured_at: OffsetDateTime,

    // Settings.
    pub max_in_flight: i32,
    /// The rate limit, in requests per second.
    pub rate: Option<f32>,
    pub ordered: bool,
    /// Whether it has an ordering key or `debounce`.
    pub has_key: bool,
    pub is_debounced: bool,
    pub has_script: bool,

    // The window (docs/design/delivery.md#the-window).
    pub window_size: i32,
    pub window_reason: Option<WindowReason>,
    pub window_version: i64,
    /// The receiver's usual response time. Together with the next two fields, it forms the
    /// [`Baseline`], with which later requests are compared to decide whether the window may grow.
    pub baseline_seconds: Option<f64>,
    pub baseline_failures: Option<f64>,
    pub baseline_until: Option<OffsetDateTime>,
    /// The length of the window's last pause, or 0 after a success.
    pub backoff_seconds: f64,
    /// No request may start before this time, because the window is paused or a bulk action is
    /// under way (invariant "bulk actions act as one").
    pub paused_until: Option<OffsetDateTime>,

    // The state that earlier claims and results have stored.
    /// How many requests the rate limit still allowed at `rate_at`.
    pub rate_left: f32,
    pub rate_at: OffsetDateTime,
    pub last_claimed_at: OffsetDateTime,
    /// When a claim last took a delivery for its first attempt.
    pub last_new_at: OffsetDateTime,
    pub last_attempt_succeeded: bool,
    pub failing_since: Option<OffsetDateTime>,
    /// The first success after the last failure. None if nothing has ever succeeded.
    pub recovered_at: Option<OffsetDateTime>,

    // The work that is waiting or in flight.
    pub cursor: i64,
    /// How many sequences the cursor is behind the source's head. Sequences have gaps, so there may
    /// be fewer events. Always 0 with a filter or an ordering key, because the filter task then
    /// creates the deliveries.
    pub new_events: i64,
    /// The day on which the first new event arrived, which identifies its partition.
    pub day: Option<Day>,
    /// The number of claimed deliveries whose lease has not ended, in all workers together.
    pub in_flight: i32,
    /// How many of the deliveries in flight are retries.
    pub retries_in_flight: i32,
    /// The number of due retries, including deliveries that have lost one claim. The plan needs
    /// this number and `due_first_attempts` only to work out how much room is left for new events.
    /// So if there are no new events, counting stops early, and the two numbers only show whether
    /// anything is due.
    pub due_retries: i32,
    /// The number of due deliveries that are untried.
    pub due_first_attempts: i32,
    /// The number of deliveries that wait for a retry, due or not. It is 0 unless the subscription
    /// is failing, because only then does the plan need it.
    pub waiting_retries: i32,
    /// Whether a delivery has lost its claim at least twice in a row (invariant
    /// "lost claims are bounded").
    pub needs_reclaim: bool,
    /// Whether any ordering key is marked as changed, so that advancing the keys may make more
    /// deliveries due (invariant "one request per key").
    pub has_changed_keys: bool,
}

impl LockedSubscription {
    /// Whether there were no recent failures.
    pub fn is_healthy(&self) -> bool {
        self.last_attempt_succeeded && self.failing_since.is_none()
    }

    /// Returns the stored window. Its `backoff_until` is left empty, because `claim/plan/` checks
    /// `paused_until` instead.
    pub fn window(&self) -> Window {
        Window {
            size: self.window_size as usize,
            reason: self.window_reason,
            baseline: self.baseline(),
            backoff: stored_duration(self.backoff_seconds),
            backoff_until: None,
        }
    }

    fn baseline(&self) -> Option<Baseline> {
        let time_left = self.baseline_until? - self.measured_at;
        Some(Baseline {
            seconds: self.baseline_seconds?,
            failures: self.baseline_failures?,
            until: Instant::now() + stored_duration(time_left.as_seconds_f64()),
        })
    }
}

/// Converts seconds from the database. A negative number becomes zero.
fn stored_duration(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds.min(MAX_STORED_SECONDS)).unwrap_or_default()
}

/// Selects subscriptions with work, locks their cursors, and measures them.
pub async fn lock(
    connection: &Connection,
    request: &LockRequest<'_>,
) -> Result<LockOutcome, Error> {
    let query = query!(LOCK {
        protocol: request.protocol,
        sources: request.sources,
        subscription_ids: request.subscriptions,
        expected_id: request.expected,
        excluded_ids: request.excluded,
        paused_sources: request.paused_sources,
        max_subscriptions: request.limit,
        only_proven: request.only_proven,
        max_due: request.search.max_due,
        max_waiting_retries: request.search.max_waiting_retries,
        max_waiting: request.search.max_open_deliveries,
    });

    let rows = connection.rows(query).await?;
    let mut with_work: Vec<SubscriptionId> = Vec::new();
    let mut locked = Vec::new();
    for row in &rows {
        if let Some(ids) = row.try_get("with_work")? {
            with_work = ids;
        }
        if row.try_get::<_, Option<&str>>("id")?.is_some() {
            locked.push(LockedSubscription::try_from_row(row)?);
        }
    }

    let locked_ids: HashSet<&SubscriptionId> = locked.iter().map(|locked| &locked.id).collect();
    let mut skipped = with_work;
    skipped.retain(|id| !locked_ids.contains(id));
    Ok(LockOutcome { locked, skipped })
}

/// Measures a subscription again, after the claim has changed its deliveries.
pub async fn measure(
    connection: &Connection,
    subscription_id: &SubscriptionId,
    search: SearchLimits,
) -> Result<LockedSubscription, Error> {
    let query = query!(MEASURE {
        subscription_id,
        max_due: search.max_due,
        max_waiting_retries: search.max_waiting_retries,
        max_waiting: search.max_open_deliveries,
    });
    connection.one(query).await
}
