//! Sends stored events from this machine to a URL, for `forward`, `replay` and `mcp`.

mod changes;
mod forwarder;
mod report;
mod result;
mod rule;

pub use changes::{Changes, Script};
pub use forwarder::{Attempt, Forwarder};
pub use report::Report;
pub use result::AttemptResult;
pub use rule::{Next, Rule};
