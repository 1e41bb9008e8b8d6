//! Decides how much a claim may take of a subscription, and when to look at it again. The rules are
//! pure functions of the facts that the claim has measured, and of the worker's [`Quota`].
//!
//! # Invariant: limits hold across workers
//!
//! A claim starts no request beyond the subscription's window, `max_in_flight` and `rate`, counted
//! across all workers, and none during a pause. A worker writes the window only if the stored
//! window still has the version that it read, and never in the transaction that records results.

#[cfg(test)]
mod tests;

use crate::store::{Ceilings, LockedSubscription, Plan, SearchLimits};
use hooks_push_api::WindowReason;
use std::time::Duration;

/// The most deliveries of one subscription in one claim. The worker sends these while the database
/// claims more. With one large claim, each would wait for the other.
pub const MAX_PER_SUBSCRIPTION: usize = 100;

/// A broken receiver is throttled once this many of its deliveries wait for a retry. Otherwise a
/// long backlog would move from the log into `deliveries`, only to fail (ADR 21).
const THROTTLE_BACKLOG: i32 = 1000;
/// A receiver that has worked before counts as broken after it has failed for this long.
const THROTTLE_DELAY: Duration = Duration::from_secs(60);
/// The time between the first attempts of a throttled subscription.
const THROTTLE_INTERVAL: Duration = Duration::from_millis(100);
/// If the database's clock was set back by more than this, the throttle doesn't wait for it.
const MAX_CLOCK_STEP: Duration = Duration::from_secs(60);

/// How many first attempts the search for retries looks past. Every claim pays for reading them.
const LOOKAHEAD: usize = 20;
/// The same if first attempts move slowly, so that retries would wait long behind them. It covers
/// all the deliveries that a filter creates in advance.
const LONG_LOOKAHEAD: usize = 1000;
/// In a window that is smaller than its initial size, first attempts move slowly.
const SMALL_WINDOW: usize = 10;

/// The shortest wait for a rate limit. With a higher rate, each claim takes several deliveries.
const MIN_RATE_DELAY: Duration = Duration::from_millis(10);
/// The longest wait for a rate limit, before the worker looks again.
const MAX_RATE_DELAY: Duration = Duration::from_secs(1);

/// When to look again if a planned delivery was skipped. Locks on deliveries are brief, but a
/// shorter wait would spin if one is not.
const SKIPPED_DELAY: Duration = Duration::from_millis(50);

/// How many events the search for the newest untried one examines. See [`should_try_newest`].
pub const NEWEST_SEARCH_STEPS: i64 = 1000;

/// How far a claim counts when it measures.
pub const SEARCH_LIMITS: SearchLimits = SearchLimits {
    due: MAX_PER_SUBSCRIPTION as i32,
    waiting_retries: THROTTLE_BACKLOG,
    // Untried deliveries can lie between them.
    waiting: 3 * THROTTLE_BACKLOG,
};

/// What this worker can offer a subscription.
#[derive(Debug, Clone, Copy)]
pub struct Quota {
    /// Its share of the worker's free slots.
    pub slots: usize,
    /// Its window as this worker knows it, which may be smaller than the stored one.
    pub window: usize,
    /// Whether the queue of scripts has reduced `slots`.
    pub is_limited_by_script: bool,
}

/// Plans the claim of one subscription. Unless it is ordered, the ceilings `due` and `new_events`
/// add up to at most its [`room`].
pub fn plan(subscription: &LockedSubscription, quota: Quota) -> Plan<'_> {
    let ceilings = if subscription.ordered {
        ordered_ceilings(subscription, quota)
    } else {
        unordered_ceilings(subscription, quota)
    };

    Plan {
        subscription,
        ceilings,
        free_window: free_window(subscription, quota),
        rate_left: rate_left(subscription),
    }
}

/// How many requests may start now, whatever their kind.
pub fn room(subscription: &LockedSubscription, quota: Quota) -> usize {
    allowance(subscription, quota).min(free_window(subscription, quota))
}

/// How many requests could start now if the window were empty.
fn allowance(subscription: &LockedSubscription, quota: Quota) -> usize {
    if let Some(until) = subscription.paused_until
        && until > subscription.measured_at
    {
        return 0;
    }

    match rate_left(subscription) {
        Some(requests) => quota.slots.min(requests as usize),
        None => quota.slots,
    }
}

/// How many requests may be open, in all workers together.
fn window(subscription: &LockedSubscription, quota: Quota) -> usize {
    if subscription.ordered {
        return 1;
    }

    let stored = subscription.window_size.min(subscription.max_in_flight);
    quota.window.min(stored as usize)
}

fn free_window(subscription: &LockedSubscription, quota: Quota) -> usize {
    window(subscription, quota).saturating_sub(subscription.in_flight as usize)
}

/// How many requests the rate limit allows now. What was not used is saved up, but only for a second
/// or, at a lower rate, for one request.
fn rate_left(subscription: &LockedSubscription) -> Option<f32> {
    let rate = subscription.rate?;

    // A step back of the clock counts as elapsed time. Otherwise nothing would be sent until the
    // clock has caught up.
    let elapsed = (subscription.measured_at - subscription.rate_at).abs();
    let saved = subscription.rate_left + elapsed.as_seconds_f32() * rate;
    Some(saved.min(rate.max(1.0)))
}

/// Whether it may have a due delivery. With keys, that is known only after their turns were passed.
pub fn may_have_due(subscription: &LockedSubscription) -> bool {
    let has_due = subscription.due_retries > 0 || subscription.due_first_attempts > 0;
    has_due || subscription.needs_reclaim || subscription.has_key
}

/// An ordered subscription gets its oldest open delivery, or a new event if it has none. Only the
/// statements can tell which, or whether a request is still open (`claim_oldest.sql` says why).
fn ordered_ceilings(subscription: &LockedSubscription, quota: Quota) -> Ceilings {
    if allowance(subscription, quota) == 0 {
        return Ceilings::default();
    }

    Ceilings {
        oldest: may_have_due(subscription),
        new_events: usize::from(subscription.new_events > 0),
        ..Ceilings::default()
    }
}

/// Gives the room to retries first, then to the first attempts that are due, and then to new events.
fn unordered_ceilings(subscription: &LockedSubscription, quota: Quota) -> Ceilings {
    let room = room(subscription, quota);
    if room == 0 {
        return Ceilings::default();
    }

    // The most that each kind may get.
    let max_first_attempts = room.min(throttle_limit(subscription));
    let max_retries = if max_first_attempts > 0 && may_have_untried(subscription) {
        room.min(retry_share(subscription, quota))
    } else {
        room
    };

    // What each kind gets, if exactly the counted deliveries are due. With new events, the claim has
    // counted up to the window or `MAX_PER_SUBSCRIPTION`, and the room is never larger than that.
    let retries = max_retries.min(subscription.due_retries as usize);
    let room_for_untried = max_first_attempts.min(room - retries);
    let first_attempts = room_for_untried.min(subscription.due_first_attempts as usize);
    let new_events = (room_for_untried - first_attempts).min(subscription.new_events as usize);

    let is_slow = is_throttled(subscription) || window(subscription, quota) < SMALL_WINDOW;
    let lookahead = if is_slow { LONG_LOOKAHEAD } else { LOOKAHEAD };

    if new_events > 0 {
        // Another statement takes the new events, so this one must leave exactly their room.
        Ceilings {
            due: retries + first_attempts,
            retries,
            first_attempts,
            lookahead,
            new_events,
            oldest: false,
        }
    } else if may_have_due(subscription) {
        // More may be due than was counted, and it can have all the room.
        Ceilings {
            due: room,
            retries: max_retries,
            first_attempts: max_first_attempts,
            lookahead,
            new_events: 0,
            oldest: false,
        }
    } else {
        Ceilings::default()
    }
}

/// Whether an event may be waiting for its first attempt.
fn may_have_untried(subscription: &LockedSubscription) -> bool {
    subscription.new_events > 0
        || subscription.due_first_attempts > 0
        || subscription.has_changed_keys
}

/// How many more retries may start while untried events wait. Retries get half of the window, so
/// that events which the receiver rejects don't block later ones.
fn retry_share(subscription: &LockedSubscription, quota: Quota) -> usize {
    // In a window of one, retries and first attempts alternate. They don't between pauses, because a
    // retry that crashes the receiver would cause another pause (ADR 21).
    let follows_first_attempt = subscription.last_new_at >= subscription.last_claimed_at;
    let is_retry_next = follows_first_attempt && subscription.backoff_seconds == 0.0;

    let half = window(subscription, quota) / 2;
    let share = half.max(usize::from(is_retry_next));
    share.saturating_sub(subscription.retries_in_flight as usize)
}

/// Whether the receiver is broken, and so many retries wait that new events should stay in the log.
fn is_throttled(subscription: &LockedSubscription) -> bool {
    let Some(failing_since) = subscription.failing_since else {
        return false;
    };

    let has_never_worked = subscription.recovered_at.is_none();
    let is_broken = has_never_worked || subscription.measured_at - failing_since > THROTTLE_DELAY;
    is_broken && subscription.waiting_retries >= THROTTLE_BACKLOG
}

/// How many first attempts the throttle lets start now: any number, one or none.
fn throttle_limit(subscription: &LockedSubscription) -> usize {
    if !is_throttled(subscription) {
        return usize::MAX;
    }

    let pause = subscription.measured_at - subscription.last_new_at;
    let is_over = pause > THROTTLE_INTERVAL || -pause > MAX_CLOCK_STEP;
    usize::from(is_over)
}

/// Whether to try the newest event next, because the oldest ones may crash the receiver's handler.
///
/// This is true after every second pause for no response: each pause increases the window's version
/// by one.
pub fn should_try_newest(subscription: &LockedSubscription, quota: Quota) -> bool {
    let has_paused = subscription.window_reason == Some(WindowReason::NoResponse)
        && subscription.backoff_seconds > 0.0;
    let is_second_pause = has_paused && subscription.window_version % 2 == 0;
    let may_start = room(subscription, quota) > 0 && throttle_limit(subscription) > 0;

    is_second_pause && may_start && !subscription.ordered
}

/// What a claim has taken of one subscription.
#[derive(Debug, Clone, Copy, Default)]
pub struct Taken {
    pub deliveries: usize,
    /// Whether one of them was tried or claimed before.
    pub has_retry: bool,
    /// By how much the cursor has moved.
    pub cursor_steps: i64,
}

/// When to look at a subscription again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Revisit {
    /// When this time has passed.
    After(Duration),
    /// When one of its requests has ended.
    AfterResult,
}

/// Says when to look at a subscription again after a claim. Whichever comes first applies. Empty if
/// it has nothing more to send.
pub fn revisits(subscription: &LockedSubscription, quota: Quota, taken: Taken) -> Vec<Revisit> {
    let has_new_events = subscription.new_events > taken.cursor_steps;
    if !has_new_events && !may_have_due(subscription) {
        return Vec::new();
    }

    // The queue of scripts puts such a subscription on the work list when it has room.
    if quota.is_limited_by_script && taken.deliveries >= quota.slots {
        return Vec::new();
    }

    match revisit_delay(subscription, quota, taken) {
        Some(delay) => vec![Revisit::After(delay), Revisit::AfterResult],
        None => vec![Revisit::AfterResult],
    }
}

/// How soon a subscription can claim more. None if one of its requests must end first.
fn revisit_delay(
    subscription: &LockedSubscription,
    quota: Quota,
    taken: Taken,
) -> Option<Duration> {
    let has_claimed = taken.deliveries > 0;

    // The cursor has only passed gaps or events that had a delivery, so no result will follow.
    if !has_claimed && taken.cursor_steps > 0 {
        return Some(Duration::ZERO);
    }
    if has_claimed && taken.deliveries >= free_window(subscription, quota) {
        return None;
    }

    // The retries may have left room for a turn that did not pass. The claim has deleted the changed
    // keys, so the next one gives them all the room.
    let has_room = !subscription.ordered && room(subscription, quota) > 0;
    if has_room && subscription.has_changed_keys && subscription.due_retries > 0 {
        return Some(Duration::ZERO);
    }

    // A claim that stays below its slots has taken all due deliveries. Retries are the exception:
    // they leave room for first attempts, so more of them may be due.
    let may_have_more = taken.deliveries >= quota.slots
        || taken.has_retry
        || subscription.new_events > taken.cursor_steps;
    let is_within_rate = subscription.rate.is_none() || taken.deliveries == MAX_PER_SUBSCRIPTION;
    if has_claimed && may_have_more && is_within_rate {
        return Some(Duration::ZERO);
    }

    if let Some(rate) = subscription.rate
        && let Ok(interval) = Duration::try_from_secs_f32(rate.recip())
    {
        return Some(interval.clamp(MIN_RATE_DELAY, MAX_RATE_DELAY));
    }
    if subscription.failing_since.is_some() && !subscription.ordered {
        return Some(THROTTLE_INTERVAL);
    }

    // New events have left their room to a due delivery, which was then locked or had ended.
    if has_room && !has_claimed && subscription.new_events > 0 {
        return Some(SKIPPED_DELAY);
    }
    None
}
