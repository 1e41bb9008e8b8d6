//! Describes a subscription's window, its current limit on concurrent requests, for pages and the
//! command line.

use hooks_push_api::WindowReason;

/// Describes the window of a subscription that is sending now:
/// `Sending 4 at a time, because the receiver responds with 429`.
pub fn sending(size: i64, reason: Option<WindowReason>) -> String {
    format!("Sending {size} at a time{}", because(reason))
}

/// Describes the window without claiming that anything is being sent: `4 at a time, because …`.
pub fn describe(size: i64, reason: Option<WindowReason>) -> String {
    format!("{size} at a time{}", because(reason))
}

/// The end of a sentence that explains a small window or a pause. Empty without a reason.
pub fn because(reason: Option<WindowReason>) -> &'static str {
    match reason {
        Some(WindowReason::RateLimited) => ", because the receiver responds with 429",
        Some(WindowReason::ServerErrors) => ", because the receiver responds with server errors",
        Some(WindowReason::NoResponse) => ", because the latest requests got no response",
        Some(WindowReason::Slow) => ", because more made the receiver slower or less reliable",
        Some(WindowReason::Recovering) => ", and more with each success",
        None => "",
    }
}
