//! Sends events from this machine to a URL, for `forward`, `replay`, `send` and `mcp`.

mod error_text;
mod forwarder;
mod redact;
mod renewal;
mod report;
mod result;
mod rule;
mod sender;
pub mod suggestion;

pub use forwarder::{Attempt, CheckedScript, Forwarder, masked_headers, unchanged_plan};
pub use redact::ErrorResponse;
pub use renewal::Renewal;
#[cfg(unix)]
pub use renewal::RenewalSecrets;
pub use report::AttemptPrinter;
pub use result::AttemptResult;
pub use rule::{NextStep, RetryRule};
pub use sender::{RetryingSender, SendOutcome};
