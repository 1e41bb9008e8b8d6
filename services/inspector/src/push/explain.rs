//! Explains the status of a subscription.

use super::store::status::Activity;
use crate::ui::phrases::{self, backing_off, counted, duration, state_cause};
use hooks_inspector_api::push::{Subscription, window};
use hooks_push_api::SubscriptionState;
use time::OffsetDateTime;

/// Says for how long every try has failed, and why the last one did. Returns `None` if the
/// subscription is not failing.
fn failing_message(subscription: &Subscription, now: OffsetDateTime) -> Option<String> {
    let since = subscription.failing_since?;
    if subscription.open <= 0 {
        return None;
    }
    if subscription.settings.debounce.is_some() && subscription.lag.only_waits_for_period() {
        return None;
    }

    let cause =
        phrases::failure_cause(subscription.last_status, subscription.last_error.as_deref());
    let age = phrases::age(now - since.0);
    Some(format!("Failing for {age}{cause}."))
}

/// Says when a failing subscription tries again. Empty if it does not wait.
pub fn next_try(subscription: &Subscription, activity: &Activity, now: OffsetDateTime) -> String {
    let backoff_seconds = subscription
        .backoff_until
        .map_or(0.0, |at| (at.0 - now).as_seconds_f64());
    let seconds_until_due = -activity.due_seconds.unwrap_or_default();
    let wait_seconds = backoff_seconds.max(seconds_until_due);

    if wait_seconds > 0.0 && activity.in_flight == 0 {
        next_attempt_in(subscription, wait_seconds)
    } else {
        String::new()
    }
}

fn next_attempt_in(subscription: &Subscription, seconds: f64) -> String {
    let order = if subscription.settings.ordered {
        " Later events wait for it, to keep the order."
    } else {
        ""
    };
    format!(" Next attempt in {}.{order}", duration(seconds.ceil()))
}

/// Describes what the subscription is doing or what holds it up. `workers` is the number of running
/// push-workers.
pub fn status_message(
    subscription: &Subscription,
    activity: &Activity,
    workers: usize,
    now: OffsetDateTime,
) -> String {
    let pending = subscription.pending();
    let backlog = match pending {
        0 => String::new(),
        _ => format!(" {}.", phrases::pending(&subscription.lag)),
    };

    let stopped_state = match subscription.state {
        SubscriptionState::Active => None,
        SubscriptionState::Paused => Some("Paused"),
        SubscriptionState::Disabled | SubscriptionState::Deleted => Some("Disabled"),
    };
    if let Some(state) = stopped_state {
        let cause = state_cause(
            subscription.state_by.as_deref(),
            subscription.state_reason.as_deref(),
        );
        return format!("{state}{cause}.{backlog}");
    }
    if subscription.source_paused {
        return format!("Its source is paused.{backlog}");
    }

    if pending == 0 {
        return idle_message(subscription);
    }

    let failing = failing_message(subscription, now);
    if workers == 0 {
        let cause = failing.map(|words| words + " ").unwrap_or_default();
        return format!("{cause}No push-worker is running.{backlog}");
    }

    if let Some(cause) = subscription.lag.limited_by {
        let waiting = phrases::pending_since(&subscription.lag);
        let more = failing.as_deref().unwrap_or(cause.advice());
        return format!("Lagging, because {}. {waiting} {more}", cause.reason());
    }

    if subscription.open == 0 && subscription.settings.r#where.is_some() {
        return format!(
            "Applying its filter to {}.",
            counted(subscription.behind, "event")
        );
    }

    if let Some(cause) = failing {
        return format!("{cause}{backlog}{}", next_try(subscription, activity, now));
    }
    if let Some(until) = subscription.backoff_until {
        let pause = backing_off(subscription.window_reason, until.0 - now);
        return format!("{pause}{backlog}");
    }

    sending_message(subscription, activity)
}

/// Describes an active subscription that has nothing to send.
fn idle_message(subscription: &Subscription) -> String {
    if subscription.failed > 0 {
        phrases::given_up(subscription.failed)
    } else if subscription.matches_nothing() {
        let events = counted(subscription.unmatched, "event");
        format!("None of the last {events} matched its filter.")
    } else if subscription.settings.r#where.is_some() {
        "Waiting for events that match its filter.".to_owned()
    } else {
        "Up to date.".to_owned()
    }
}

/// Describes a healthy subscription with a backlog, and what limits its speed.
fn sending_message(subscription: &Subscription, activity: &Activity) -> String {
    let settings = &subscription.settings;
    let is_sending = activity.in_flight > 0;
    let requests = counted(activity.in_flight, "request");

    if activity.in_flight >= settings.max_in_flight {
        return format!("Sending, {requests} in progress, the limit of this subscription.");
    }
    if is_sending && settings.ordered {
        return "Sending one event at a time, to keep the order.".to_owned();
    }

    let window_limits =
        activity.in_flight >= subscription.window || subscription.window_reason.is_some();
    if is_sending && window_limits {
        let description = window::sending(subscription.window.into(), subscription.window_reason);
        return format!("{description}.");
    }

    let seconds_until_due = -activity.due_seconds.unwrap_or_default();
    if !is_sending && activity.waits_for_period {
        let wait = duration(seconds_until_due.ceil().max(1.0));
        return format!("Waiting for newer events. Next request in {wait}.");
    }
    if !is_sending && seconds_until_due > 0.0 {
        return format!(
            "Retrying.{}",
            next_attempt_in(subscription, seconds_until_due)
        );
    }
    if activity.capacity == 0 && settings.rate.is_some() {
        return "Sending at the rate limit.".to_owned();
    }

    format!("Sending, {requests} in progress.")
}

#[cfg(test)]
mod tests {
    use super::*;
    use hooks_push_api::settings::SubscriptionSettings;
    use hooks_push_api::{Lag, WindowReason};
    use time::Duration;

    fn lag(events: i64) -> Lag {
        Lag {
            events,
            ..Lag::default()
        }
    }

    fn example() -> Subscription {
        let at = OffsetDateTime::UNIX_EPOCH.into();
        Subscription {
            id: "sub_1".into(),
            source: "orders".into(),
            settings: SubscriptionSettings {
                max_in_flight: 2,
                ..SubscriptionSettings::default()
            },
            created_at: at,
            created_by: "ada".into(),
            declared: false,
            updated_at: at,
            previous_secret_until: None,
            encrypted_names: Vec::new(),
            notes: Vec::new(),
            state: SubscriptionState::Active,
            state_reason: None,
            state_by: None,
            paused_by_admin: false,
            state_at: at,
            source_paused: false,
            unmatched: 0,
            cursor: 1,
            behind: 0,
            open: 3,
            lag: lag(3),
            failed: 0,
            consecutive_failures: 0,
            window: 2,
            window_reason: None,
            backoff_until: None,
            failing_since: None,
            last_status: None,
            last_error: None,
            renews_signatures: None,
        }
    }

    fn now() -> OffsetDateTime {
        OffsetDateTime::UNIX_EPOCH + Duration::DAY
    }

    fn idle() -> Activity {
        Activity {
            capacity: 2,
            due_seconds: Some(4.0),
            ..Activity::default()
        }
    }

    /// The status while one worker runs.
    fn message(subscription: &Subscription, activity: &Activity) -> String {
        status_message(subscription, activity, 1, now())
    }

    #[test]
    fn status_names_the_first_cause_that_applies() {
        assert_idle_and_failing_statuses();
        assert_sending_statuses();
    }

    fn assert_idle_and_failing_statuses() {
        let now = now();
        let idle = idle();
        let subscription = example();

        let up_to_date = Subscription {
            open: 0,
            lag: lag(0),
            ..subscription.clone()
        };
        assert_eq!(message(&up_to_date, &idle), "Up to date.");

        let failed = Subscription {
            open: 0,
            lag: lag(0),
            failed: 2,
            ..subscription.clone()
        };
        assert_eq!(message(&failed, &idle), "2 deliveries were given up.");

        let paused = Subscription {
            state: SubscriptionState::Paused,
            state_by: Some("ada".into()),
            ..subscription.clone()
        };
        assert_eq!(
            message(&paused, &idle),
            "Paused by ada. 3 events are in the backlog."
        );

        let gone = Subscription {
            state: SubscriptionState::Disabled,
            state_by: Some("push-worker".into()),
            state_reason: Some("gone".into()),
            open: 0,
            lag: lag(0),
            ..subscription.clone()
        };
        assert_eq!(
            message(&gone, &idle),
            "Disabled: the receiver responded with 410 Gone."
        );

        assert_eq!(
            status_message(&subscription, &idle, 0, now),
            "No push-worker is running. 3 events are in the backlog."
        );

        let failing = Subscription {
            failing_since: Some((now - Duration::minutes(14)).into()),
            last_status: Some(502),
            ..subscription.clone()
        };
        let cause = "Failing for 14 min: the receiver responds with 502 Bad Gateway. 3 events \
                     are in the backlog.";
        assert_eq!(message(&failing, &idle), cause);

        let silent = Subscription {
            backoff_until: Some((now + Duration::MINUTE).into()),
            ..failing
        };
        assert_eq!(
            message(&silent, &idle),
            format!("{cause} Next attempt in 60 s.")
        );
    }

    fn assert_sending_statuses() {
        let idle = idle();
        let subscription = example();

        assert_eq!(
            message(&subscription, &idle),
            "Sending, 0 requests in progress."
        );

        let full = Activity {
            in_flight: 2,
            ..idle.clone()
        };
        assert!(message(&subscription, &full).contains("the limit of this subscription"));

        let limited = Subscription {
            window: 1,
            window_reason: Some(WindowReason::RateLimited),
            ..subscription.clone()
        };
        let busy = Activity {
            in_flight: 1,
            ..idle.clone()
        };
        assert_eq!(
            message(&limited, &busy),
            "Sending 1 at a time, because the receiver responds with 429."
        );

        let later = Activity {
            due_seconds: Some(-9.5),
            ..idle.clone()
        };
        assert_eq!(
            message(&subscription, &later),
            "Retrying. Next attempt in 10 s."
        );

        let mut ordered = example();
        ordered.settings.ordered = true;
        let sending = Activity {
            in_flight: 1,
            ..later.clone()
        };
        assert!(message(&ordered, &sending).starts_with("Sending one event at a time"));
        assert!(message(&ordered, &later).ends_with("to keep the order."));

        let mut filtered = example();
        filtered.settings.r#where = Some("type=push".into());
        let caught_up = Subscription {
            open: 0,
            lag: lag(0),
            ..filtered
        };
        assert!(message(&caught_up, &idle).starts_with("Waiting for events that match"));

        let behind = Subscription {
            behind: 1_500,
            lag: lag(1_500),
            ..caught_up
        };
        assert_eq!(
            message(&behind, &idle),
            "Applying its filter to 1,500 events."
        );

        let mut slow = example();
        slow.settings.rate = Some(1.0);
        let throttled = Activity {
            capacity: 0,
            ..idle
        };
        assert_eq!(message(&slow, &throttled), "Sending at the rate limit.");
    }
}
