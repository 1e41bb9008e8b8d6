//! The stored state of a subscription's window, which limits its concurrent requests.
//! `limits/window/` adapts the window to the receiver.

use hooks_core::event::delivery::SubscriptionId;
use hooks_push_api::WindowReason;
use std::time::{Duration, Instant};

/// The size at which a window starts, and at which the baseline is measured.
pub const START_SIZE: usize = 10;

/// How fast and how reliable a receiver is at a window of [`START_SIZE`]. Results at larger windows
/// are compared with this, to see whether the receiver keeps up.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Baseline {
    /// The mean response time of successful requests.
    pub seconds: f64,
    /// The share of failed requests, from 0 to 1.
    pub failures: f64,
    /// When the baseline must be measured again.
    pub until: Instant,
}

/// The part of a window that all workers share.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Window {
    /// How many requests may be open, in all workers together.
    pub size: usize,
    /// Why the size was reduced, which is shown to operators.
    pub reason: Option<WindowReason>,
    pub baseline: Option<Baseline>,
    /// The length of the last pause for an overloaded receiver. It doubles with each such pause,
    /// and returns to zero once the receiver copes again.
    pub backoff: Duration,
    /// The end of the last pause. No request starts before it.
    pub backoff_until: Option<Instant>,
}

impl Window {
    /// Whether the window is paused, so that no request may start.
    pub fn is_paused(&self, now: Instant) -> bool {
        self.backoff_until.is_some_and(|until| until > now)
    }
}

impl Default for Window {
    fn default() -> Self {
        Self {
            size: START_SIZE,
            reason: None,
            baseline: None,
            backoff: Duration::ZERO,
            backoff_until: None,
        }
    }
}

/// A window to write. The write takes effect only if the stored window still has `version`.
#[derive(Debug)]
pub struct WindowChange {
    pub subscription: SubscriptionId,
    pub window: Window,
    pub version: i64,
    pub new_version: i64,
}
