//! How far a subscription is behind its source. `migrations/repeatable/lag.sql` measures it.

use hooks_core::text_enum;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// `lag.sql` stops counting a subscription's open deliveries at this number
/// (docs/design/delivery.md#lag).
const MAX_COUNTED_OPEN: i64 = 10_000;

/// How many events a subscription still has to get, and the age of the oldest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct Lag {
    /// The number of events that the subscription has yet to receive.
    pub events: i64,
    /// Whether `events` may be too high, because a filter has yet to be applied or because more
    /// than 10,000 deliveries are open.
    pub is_upper_bound: bool,
    /// The age of the oldest waiting event, in seconds. With `debounce`, the age counts from the
    /// end of the event's debounce period, and is null if no event has reached that point.
    pub oldest_seconds: Option<f64>,
    /// Why the subscription is lagging, which means that an event has waited 15 minutes for its
    /// first attempt. Null if it isn't lagging, and in the total of several subscriptions.
    pub limited_by: Option<LagCause>,
}

impl Lag {
    /// Whether a subscription with `debounce` has waiting events, all of which are still within
    /// their debounce period.
    pub fn only_waits_for_debounce(&self) -> bool {
        self.events > 0 && self.oldest_seconds.is_none()
    }

    /// Whether `events` is an upper bound only because a filter has yet to be applied, and not
    /// because there were too many to count.
    fn awaits_filtering(&self) -> bool {
        self.is_upper_bound && self.events <= MAX_COUNTED_OPEN
    }

    /// Returns the text to show before the number of events: `up to ` if the backlog is too long to
    /// count, and otherwise an empty string.
    pub fn qualifier(&self) -> &'static str {
        if self.is_upper_bound && !self.awaits_filtering() {
            "up to "
        } else {
            ""
        }
    }

    /// Returns the text to show after the number of events, if a filter may still exclude some of
    /// them.
    pub fn note(&self) -> Option<&'static str> {
        self.awaits_filtering().then_some("before filtering")
    }
}

impl std::iter::Sum for Lag {
    fn sum<I: Iterator<Item = Self>>(lags: I) -> Self {
        lags.fold(Self::default(), |sum, lag| Self {
            events: sum.events + lag.events,
            is_upper_bound: sum.is_upper_bound || lag.is_upper_bound,
            oldest_seconds: match (sum.oldest_seconds, lag.oldest_seconds) {
                (Some(one), Some(other)) => Some(one.max(other)),
                (one, other) => one.or(other),
            },
            limited_by: None,
        })
    }
}

text_enum! {
    /// What limits a subscription that is lagging.
    LagCause {
        /// It has as many requests open as the receiver or `max_in_flight` allows.
        Receiver = "receiver",
        /// Its setting `rate` allows no more requests.
        Rate = "rate",
        /// Each event waits for the one before it.
        Order = "order",
        /// Its script is too slow.
        Script = "script",
        /// More requests could start, but no push-worker takes them.
        Workers = "workers",
    }
}

impl LagCause {
    /// Returns the words that complete "Lagging, because …".
    pub fn reason(self) -> &'static str {
        match self {
            Self::Receiver => "the receiver does not keep up",
            Self::Rate => "its rate limit is too low",
            Self::Order => "it sends events in order",
            Self::Script => "its script is too slow",
            Self::Workers => "too few push-workers are running",
        }
    }

    /// Returns what an operator can do, as a sentence.
    pub fn advice(self) -> &'static str {
        match self {
            Self::Receiver => {
                "Make the receiver faster, or raise `max_in_flight` if that limits it."
            }
            Self::Rate => "Raise `rate`, or add a filter.",
            Self::Order => {
                "Make the receiver faster, or order fewer events together with `ordering_key`."
            }
            Self::Script => "Make the script faster, or start more push-workers.",
            Self::Workers => "Start more push-workers.",
        }
    }
}
