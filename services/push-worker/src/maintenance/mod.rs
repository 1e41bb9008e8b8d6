//! Database maintenance: creates partitions in advance, applies retention, and deletes old rows. In
//! production it runs as a separate process (`standalone.rs`), because it needs a database role
//! that can delete everything. A push-worker that has this role also runs maintenance in the
//! background (`background.rs`). An advisory lock allows only one run at a time.
//!
//! Retention keeps events that a subscription's cursor or an open delivery still needs, but only up
//! to `push.backlog_limit`. After that, the deliveries fail as expired, the cursor moves past the
//! events, and an event on `hooks.system` reports the loss.
//!
//! Expiry is judged by the database's clock, and nothing is deleted if this process's clock
//! disagrees with it. Maintenance never changes `source_heads`, so a source's sequences continue
//! even after all its events were deleted.

mod background;
mod backlog;
mod compaction;
mod error;
mod history;
mod partition;
mod progress;
mod report;
mod retention;
mod run;
mod settings;
mod standalone;
mod statements;

pub use background::{CONDITION, MaintenanceSchedule, spawn, target};
pub use error::Error;
pub use report::MaintenanceReport;
pub use run::{RunResult, open, run_once};
pub use settings::MaintenanceSettings;
pub use standalone::JOBS;
pub use statements::STATEMENTS;
