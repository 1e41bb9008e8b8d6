//! What happens to a delivery after an attempt.

use hooks_core::event::delivery::{DeliveryState, FailureReason};
use hooks_push_api::DueReason;
use std::time::Duration;

/// The next step of a delivery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// The receiver has accepted the event.
    Delivered,
    /// Retry after this wait, counted from the end of the attempt.
    Retry(Duration, DueReason),
    /// Give the delivery up, and store this reason.
    Failed(FailureReason),
}

impl Verdict {
    /// Whether the delivery has failed permanently.
    pub fn is_failure(&self) -> bool {
        matches!(self, Verdict::Failed(_))
    }

    /// Returns the new state of the delivery.
    pub fn state(&self) -> DeliveryState {
        match self {
            Self::Delivered => DeliveryState::Delivered,
            Self::Retry(..) => DeliveryState::Pending,
            Self::Failed(_) => DeliveryState::Failed,
        }
    }

    /// Returns the wait before the retry, or zero if there is none.
    pub fn wait(&self) -> Duration {
        match self {
            Self::Retry(wait, _) => *wait,
            _ => Duration::ZERO,
        }
    }

    /// Returns what has set the time of the retry. Without a retry, returns a placeholder that the
    /// SQL ignores.
    pub fn due_reason(&self) -> DueReason {
        match self {
            Self::Retry(_, reason) => *reason,
            _ => DueReason::New,
        }
    }

    /// Returns why the delivery has failed permanently, if it has.
    pub fn failure(&self) -> Option<FailureReason> {
        match self {
            Self::Failed(reason) => Some(*reason),
            _ => None,
        }
    }
}
