//! The words that users see for the states of deliveries. The glossary maps these words to the
//! states of the API.

use super::MAX_COUNTED;
use crate::quantity::grouped;
use hooks_core::event::delivery::DeliveryState;
use hooks_push_api::Lag;
use std::fmt;

/// A state of deliveries, or a group of states. `Display` writes the form that follows a number, as
/// in `5 given up`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StateWord {
    /// Not tried since it was queued.
    Waiting,
    /// An attempt has failed, and another will follow.
    Retrying,
    /// A request is in flight. Counts include such a delivery under waiting or retrying.
    Sending,
    /// No attempt will follow.
    GivenUp,
    /// The receiver has accepted it.
    Delivered,
    /// It was cancelled, and won't be sent.
    Cancelled,
    /// Waiting or retrying.
    Backlog,
    /// Retrying or given up.
    Failures,
}

impl StateWord {
    /// The word on its own, as in a badge or a column's title.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Waiting => "Waiting",
            Self::Retrying => "Retrying",
            Self::Sending => "Sending",
            Self::GivenUp => "Given up",
            Self::Delivered => "Delivered",
            Self::Cancelled => "Cancelled",
            Self::Backlog => "Backlog",
            Self::Failures => "Failures",
        }
    }

    /// The word after a number of events: `3 waiting`, `1 waiting before filtering` or
    /// `up to 49,000 in the backlog`.
    pub fn with_count(self, lag: &Lag) -> String {
        let number = grouped(lag.events);
        match lag.note() {
            Some(note) => format!("{number} {self} {note}"),
            None => format!("{}{number} {self}", lag.qualifier()),
        }
    }
}

/// The word for all deliveries in a state of the API.
impl From<DeliveryState> for StateWord {
    fn from(state: DeliveryState) -> Self {
        match state {
            DeliveryState::Pending => Self::Backlog,
            DeliveryState::Processing => Self::Sending,
            DeliveryState::Delivered => Self::Delivered,
            DeliveryState::Failed => Self::GivenUp,
            DeliveryState::Cancelled => Self::Cancelled,
        }
    }
}

impl fmt::Display for StateWord {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::Backlog {
            return formatter.write_str("in the backlog");
        }
        formatter.write_str(&self.label().to_lowercase())
    }
}

/// Formats a count that is capped at [`MAX_COUNTED`]: `53`, or `1,000+`.
pub fn capped_count(count: i64) -> String {
    if count > MAX_COUNTED {
        return format!("{}+", grouped(MAX_COUNTED));
    }
    grouped(count)
}
