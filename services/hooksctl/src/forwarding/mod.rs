//! Sends stored events from this machine to a URL, for `forward`, `replay` and `mcp`.

mod forwarder;
mod report;
mod rule;

pub use forwarder::{Attempt, AttemptResult, CheckedScript, Forwarder, unchanged};
pub use report::Report;
pub use rule::{Next, Rule};
