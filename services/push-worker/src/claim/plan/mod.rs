//! Decides how many deliveries a claim may take from a subscription, and when to look at the
//! subscription again. The rules are pure functions of the facts that the claim has read from the
//! database ([`LockedSubscription`]) and of the worker's [`Quota`].
//!
//! A delivery is *untried* until it has used some of its retry budget. The request for an untried
//! delivery is a *first attempt*, and any later request is a *retry*. *New events* are the events
//! after the cursor, which have no delivery yet.
//!
//! # Invariant: limits hold across workers
//!
//! A claim starts no request beyond the subscription's window, `max_in_flight` and `rate`, counted
//! across all workers, and none during a pause. A worker writes the window only if the stored
//! window still has the version that it read, and never in the transaction that records results.

#[cfg(test)]
mod tests;

use crate::store::{Ceilings, ClaimPlan, LockedSubscription, SearchLimits};
use hooks_push_api::WindowReason;
use std::time::Duration;

/// The maximum number of deliveries that one claim takes from a subscription. With small claims,
/// the worker sends one batch while the database claims the next. With large claims, the worker and
/// the database would wait for each other.
pub const MAX_PER_SUBSCRIPTION: usize = 100;

/// A subscription with a broken receiver is *throttled* once this many of its deliveries wait for a
/// retry, which means that its first attempts are slowed down. Otherwise a long backlog would move
/// from the log into `deliveries`, only to fail there (docs/design/delivery.md#the-window).
const THROTTLE_BACKLOG: i32 = 1000;
/// A receiver that has worked before counts as broken after it has failed for this long.
const THROTTLE_DELAY: Duration = Duration::from_secs(60);
/// The time between the first attempts of a throttled subscription.
const THROTTLE_INTERVAL: Duration = Duration::from_millis(100);
/// If the database's clock was set back by more than this, the throttle doesn't wait for it.
const MAX_CLOCK_STEP: Duration = Duration::from_secs(60);

/// `claim_due.sql` looks for retries among the deliveries that are due first, where first attempts
/// can be in the way. It therefore reads this many more deliveries than it may claim. The number is
/// small, because every claim pays for reading them.
const LOOKAHEAD: usize = 20;
/// Replaces [`LOOKAHEAD`] while first attempts start slowly, because retries would otherwise wait
/// behind them for a long time. It covers all the deliveries that a filter creates in advance.
const LONG_LOOKAHEAD: usize = 1000;
/// First attempts count as slow if the window is below this size, which is the initial size of
/// every window.
const SMALL_WINDOW: usize = 10;

/// The shortest wait for a rate limit. If the rate allows more than one request in this time, each
/// claim takes several deliveries.
const MIN_RATE_DELAY: Duration = Duration::from_millis(10);
/// The longest wait for a rate limit, before the worker looks again.
const MAX_RATE_DELAY: Duration = Duration::from_secs(1);

/// When to look again if the claim had to skip a due delivery. Deliveries are usually locked only
/// briefly, but with a shorter delay, a lock that lasts would cause a busy loop.
const SKIPPED_DELAY: Duration = Duration::from_millis(50);

/// How many events to examine when looking for the newest untried event ([`should_try_newest`]).
pub const NEWEST_SEARCH_STEPS: i64 = 1000;

/// The limits for counting a subscription's deliveries before a claim is planned.
pub const SEARCH_LIMITS: SearchLimits = SearchLimits {
    max_due: MAX_PER_SUBSCRIPTION as i32,
    max_waiting_retries: THROTTLE_BACKLOG,
    // This exceeds `max_waiting_retries`, because untried deliveries can lie between the retries.
    max_open_deliveries: 3 * THROTTLE_BACKLOG,
};

/// What this worker can offer a subscription.
#[derive(Debug, Clone, Copy)]
pub struct Quota {
    /// The subscription's share of the worker's free slots.
    pub slots: usize,
    /// The subscription's window as this worker knows it, which may be smaller than the stored one.
    pub window: usize,
    /// Whether `slots` was reduced because the script queue has no room for more deliveries.
    pub is_limited_by_script: bool,
}

/// Plans the claim for one subscription by setting its *ceilings*: the maximum number of deliveries
/// of each kind to take. Unless the subscription is ordered, the ceilings `due` and `new_events`
/// add up to at most its [`room`].
pub fn plan(subscription: &LockedSubscription, quota: Quota) -> ClaimPlan<'_> {
    let ceilings = if subscription.ordered {
        ordered_ceilings(subscription, quota)
    } else {
        unordered_ceilings(subscription, quota)
    };

    ClaimPlan {
        subscription,
        ceilings,
        room_in_window: room_in_window(subscription, quota),
        rate_left: rate_left(subscription),
    }
}

/// How many requests may start now, retries and first attempts together.
pub fn room(subscription: &LockedSubscription, quota: Quota) -> usize {
    room_ignoring_window(subscription, quota).min(room_in_window(subscription, quota))
}

/// How many requests the worker's slots and the rate limit allow now, regardless of how full the
/// window is. Zero during a pause.
fn room_ignoring_window(subscription: &LockedSubscription, quota: Quota) -> usize {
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

fn room_in_window(subscription: &LockedSubscription, quota: Quota) -> usize {
    window(subscription, quota).saturating_sub(subscription.in_flight as usize)
}

/// How many requests the rate limit allows now, or None without a limit. This is a token bucket
/// that holds one second's worth of requests, but at least one request.
fn rate_left(subscription: &LockedSubscription) -> Option<f32> {
    let rate = subscription.rate?;

    // If the clock was set back, count the step as elapsed time. Otherwise nothing would be sent
    // until the clock has caught up.
    let elapsed = (subscription.measured_at - subscription.rate_at).abs();
    let saved = subscription.rate_left + elapsed.as_seconds_f32() * rate;
    Some(saved.min(rate.max(1.0)))
}

/// Whether the subscription may have a due delivery. This is always true with ordering keys,
/// because the claim advances the keys only after measuring, and that can make deliveries due.
pub fn may_have_due(subscription: &LockedSubscription) -> bool {
    let has_due = subscription.due_retries > 0 || subscription.due_first_attempts > 0;
    has_due || subscription.needs_reclaim || subscription.has_key
}

/// An ordered subscription gets its oldest unfinished delivery, or a new event if there is no such
/// delivery. The ceilings allow both, because only the statements can tell which case applies, and
/// whether a request is still in flight (`claim_oldest.sql` says why).
fn ordered_ceilings(subscription: &LockedSubscription, quota: Quota) -> Ceilings {
    if room_ignoring_window(subscription, quota) == 0 {
        return Ceilings::default();
    }

    Ceilings {
        may_claim_oldest: may_have_due(subscription),
        new_events: usize::from(subscription.new_events > 0),
        ..Ceilings::default()
    }
}

/// Divides the [`room`]: retries come first, then due first attempts, and then new events.
fn unordered_ceilings(subscription: &LockedSubscription, quota: Quota) -> Ceilings {
    let room = room(subscription, quota);
    if room == 0 {
        return Ceilings::default();
    }

    // The upper limits for first attempts and for retries.
    let max_first_attempts = room.min(throttle_limit(subscription));
    let max_retries = if max_first_attempts > 0 && may_have_untried(subscription) {
        room.min(retry_share(subscription, quota))
    } else {
        room
    };

    // Divide the room, assuming that exactly the counted deliveries are due. If there are new
    // events, the counts go high enough for that: they stop at the window or at
    // `MAX_PER_SUBSCRIPTION`, and the room is never larger than either.
    let retries = max_retries.min(subscription.due_retries as usize);
    let room_for_untried = max_first_attempts.min(room - retries);
    let first_attempts = room_for_untried.min(subscription.due_first_attempts as usize);
    let new_events = (room_for_untried - first_attempts).min(subscription.new_events as usize);

    let is_slow = is_throttled(subscription) || window(subscription, quota) < SMALL_WINDOW;
    let lookahead = if is_slow { LONG_LOOKAHEAD } else { LOOKAHEAD };

    if new_events > 0 {
        // `fan_out.sql` takes the new events without knowing what `claim_due.sql` has taken, so
        // `claim_due.sql` must not take more than was counted.
        Ceilings {
            due: retries + first_attempts,
            retries,
            first_attempts,
            lookahead,
            new_events,
            may_claim_oldest: false,
        }
    } else if may_have_due(subscription) {
        // No room is needed for new events, so due deliveries may use all of it, even if more of
        // them are due than were counted.
        Ceilings {
            due: room,
            retries: max_retries,
            first_attempts: max_first_attempts,
            lookahead,
            new_events: 0,
            may_claim_oldest: false,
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
    // A window of one cannot be halved, so retries and first attempts alternate instead. While the
    // receiver keeps causing pauses, retries do not get that share, because a retry that crashes
    // the receiver would cause yet another pause (docs/design/delivery.md#the-window).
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

/// Whether to send the newest untried event next. A receiver that does not respond may be down, but
/// it may also be crashing on the oldest events, which would then hold up all others
/// (docs/design/delivery.md#the-window).
///
/// The newest event is tried after every second pause that a missing response has caused. Each
/// pause increases the window's version by one, so an even version marks every second pause.
pub fn should_try_newest(subscription: &LockedSubscription, quota: Quota) -> bool {
    let has_paused = subscription.window_reason == Some(WindowReason::NoResponse)
        && subscription.backoff_seconds > 0.0;
    let is_second_pause = has_paused && subscription.window_version % 2 == 0;
    let may_start = room(subscription, quota) > 0 && throttle_limit(subscription) > 0;

    is_second_pause && may_start && !subscription.ordered
}

/// How much a claim has taken from one subscription.
#[derive(Debug, Clone, Copy, Default)]
pub struct AmountTaken {
    pub deliveries: usize,
    /// Whether any of these deliveries is a retry, or was taken over after a lost claim.
    pub has_retry: bool,
    /// How many sequences the cursor has moved forward.
    pub cursor_steps: i64,
}

/// When to look at a subscription again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Revisit {
    /// When this time has passed.
    After(Duration),
    /// When one of its requests has ended.
    AfterResult,
    /// When the script queue has room for it.
    AfterScripts,
}

/// Says when to look at a subscription again after a claim. If the list has several entries, the
/// first to occur applies. It is empty if the claiming loop need not schedule anything.
pub fn revisits(
    subscription: &LockedSubscription,
    quota: Quota,
    taken: AmountTaken,
) -> Vec<Revisit> {
    let has_new_events = subscription.new_events > taken.cursor_steps;
    if !has_new_events && !may_have_due(subscription) {
        return Vec::new();
    }

    if quota.is_limited_by_script && taken.deliveries >= quota.slots {
        return vec![Revisit::AfterScripts];
    }

    match revisit_delay(subscription, quota, taken) {
        Some(delay) => vec![Revisit::After(delay), Revisit::AfterResult],
        None => vec![Revisit::AfterResult],
    }
}

/// How soon a claim can take more from the subscription. None if one of its requests must end
/// first.
fn revisit_delay(
    subscription: &LockedSubscription,
    quota: Quota,
    taken: AmountTaken,
) -> Option<Duration> {
    let has_claimed = taken.deliveries > 0;

    // The cursor has passed only gaps, or events that already had a delivery. Nothing was claimed,
    // so no result will trigger the next claim.
    if !has_claimed && taken.cursor_steps > 0 {
        return Some(Duration::ZERO);
    }
    if has_claimed && taken.deliveries >= room_in_window(subscription, quota) {
        return None;
    }

    // The plan held retries back in case advancing the ordering keys made first attempts due, and
    // that room may have stayed unused. This claim has cleared the changed keys, so the next claim
    // can give the retries all the room.
    let has_room = !subscription.ordered && room(subscription, quota) > 0;
    if has_room && subscription.has_changed_keys && subscription.due_retries > 0 {
        return Some(Duration::ZERO);
    }

    // If the claim has not used all its slots, it has normally taken every due delivery. Retries
    // are the exception: they are capped to leave room for first attempts, so more may be due.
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

    // The plan gave the room to due deliveries instead of new events, but the claim skipped those
    // deliveries because they were locked or had just finished.
    if has_room && !has_claimed && subscription.new_events > 0 {
        return Some(SKIPPED_DELAY);
    }
    None
}
