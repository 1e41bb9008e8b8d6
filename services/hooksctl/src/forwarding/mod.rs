//! Sends stored events from this machine to a URL, for `forward`, `replay` and `mcp`.

mod changes;
mod forwarder;
mod report;
mod rule;

pub use changes::{Changes, Script};
pub use forwarder::{Attempt, AttemptResult, Forwarder};
pub use report::Report;
pub use rule::{Next, Rule};
