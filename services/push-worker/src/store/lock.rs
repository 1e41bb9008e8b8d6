//! The first round trip of a claim: locks subscriptions that have work, and measures them.

use super::{Error, LOCK, MEASURE};
use crate::work::window::{Baseline, Window};
use hooks_core::db::{Connection, FromRow};
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::query;
use hooks_core::timing::day::Day;
use hooks_push_api::WindowReason;
use std::time::{Duration, Instant};
use time::OffsetDateTime;

/// A day is longer than any pause or baseline. The limit keeps a wrong value from overflowing the
/// clock.
const MAX_STORED_SECONDS: f64 = 86_400.0;

/// The subscriptions that a claim looks at.
#[derive(Debug, Clone)]
pub struct LockRequest<'a> {
    /// The worker's version of the claim protocol (invariant "outdated workers do nothing").
    pub protocol: i32,
    /// Each source stands for all its subscriptions without a filter.
    pub sources: &'a [String],
    pub subscriptions: &'a [SubscriptionId],
    /// The subscriptions to leave out, even if they or their sources are requested.
    pub excluded: &'a [SubscriptionId],
    pub paused_sources: &'a [String],
    /// The maximum number of subscriptions to lock.
    pub limit: i64,
    /// Whether to select only subscriptions whose last attempt succeeded.
    pub only_proven: bool,
    pub search: SearchLimits,
}

/// How many deliveries of a subscription are read at most to measure it.
#[derive(Debug, Clone, Copy)]
pub struct SearchLimits {
    /// For the retries and the first attempts that are due.
    pub due: i32,
    /// The search for waiting retries ends after it has found this many, or has read `waiting`.
    pub waiting_retries: i32,
    pub waiting: i32,
}

/// The requested subscriptions that have work.
#[derive(Debug, Default)]
pub struct Selection {
    pub locked: Vec<LockedSubscription>,
    /// Those beyond the limit, and those that somebody else has locked.
    pub skipped: Vec<SubscriptionId>,
}

/// The facts about a subscription, measured after the claim has locked its cursor. While it holds
/// that lock, nobody else can claim a delivery. All times are from the database's clock.
#[derive(Debug, Clone, FromRow)]
pub struct LockedSubscription {
    pub id: SubscriptionId,
    pub source: String,
    /// Changes with its settings, its secrets and its source.
    pub version: String,
    /// The start of the claim's transaction, from which its leases count.
    pub began_at: OffsetDateTime,
    /// A time before the settings were read.
    pub read_at: OffsetDateTime,
    /// A time after the lock was taken. It is the same for all subscriptions of a claim.
    pub measured_at: OffsetDateTime,

    // Its settings.
    pub max_in_flight: i32,
    /// The rate limit, in requests per second.
    pub rate: Option<f32>,
    pub ordered: bool,
    /// Whether it has an ordering key or `debounce`.
    pub has_key: bool,
    pub is_debounced: bool,
    pub has_script: bool,

    // Its window (ADR 21).
    pub window_size: i32,
    pub window_reason: Option<WindowReason>,
    pub window_version: i64,
    pub baseline_seconds: Option<f64>,
    pub baseline_failures: Option<f64>,
    pub baseline_until: Option<OffsetDateTime>,
    /// The length of the window's last pause, or 0 after a success.
    pub backoff_seconds: f64,
    /// The end of the window's pause, or of a bulk action (invariant "bulk actions act as one").
    pub paused_until: Option<OffsetDateTime>,

    // What earlier claims and results have left.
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

    // Its work.
    pub cursor: i64,
    /// How far the cursor is behind the log. Some of those numbers may have no event. Always 0 with
    /// a filter or a key, because another task creates their deliveries.
    pub new_events: i64,
    /// The day of the first of these events.
    pub day: Option<Day>,
    /// Its claims whose lease holds, in all workers.
    pub in_flight: i32,
    /// Those of them that have used some of their retry budget.
    pub retries_in_flight: i32,
    /// The due retries, including claims that were lost once. Like `due_first_attempts`, they are
    /// counted only if there are new events. Otherwise they only show whether anything is due.
    pub due_retries: i32,
    /// The due deliveries that have used none of their retry budget.
    pub due_first_attempts: i32,
    /// The open deliveries that have failed, due or not. Counted only while it is failing.
    pub waiting_retries: i32,
    /// Whether a delivery has lost its claim at least twice in a row (invariant
    /// "lost claims are bounded").
    pub needs_reclaim: bool,
    /// Whether passing turns may make more deliveries due (invariant "one request per key").
    pub has_changed_keys: bool,
}

impl LockedSubscription {
    /// Whether there were no recent failures.
    pub fn is_healthy(&self) -> bool {
        self.last_attempt_succeeded && self.failing_since.is_none()
    }

    /// Returns the stored window, without its pause. The plan reads that from `paused_until`.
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
pub async fn lock(connection: &Connection, request: &LockRequest<'_>) -> Result<Selection, Error> {
    let query = query!(LOCK {
        protocol: request.protocol,
        sources: request.sources,
        subscription_ids: request.subscriptions,
        excluded_ids: request.excluded,
        paused_sources: request.paused_sources,
        max_subscriptions: request.limit,
        only_proven: request.only_proven,
        max_due: request.search.due,
        max_waiting_retries: request.search.waiting_retries,
        max_waiting: request.search.waiting,
    });

    let mut selection = Selection::default();
    for row in connection.rows(query).await? {
        let measured_at: Option<OffsetDateTime> = row.try_get("measured_at")?;
        if measured_at.is_some() {
            let subscription = LockedSubscription::try_from_row(&row)?;
            selection.locked.push(subscription);
        } else {
            selection.skipped.push(row.try_get("id")?);
        }
    }
    Ok(selection)
}

/// Measures a subscription again, after the claim has changed its deliveries.
pub async fn measure(
    connection: &Connection,
    subscription_id: &SubscriptionId,
    search: SearchLimits,
) -> Result<LockedSubscription, Error> {
    let query = query!(MEASURE {
        subscription_id,
        max_due: search.due,
        max_waiting_retries: search.waiting_retries,
        max_waiting: search.waiting,
    });
    connection.one(query).await
}
