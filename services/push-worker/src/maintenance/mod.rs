//! Database maintenance: creates partitions in advance, applies retention, and deletes old rows. In
//! production it runs as a separate process (`standalone.rs`), because it needs a database role
//! that can delete everything. A push-worker that has this role also runs maintenance in the
//! background (`background.rs`). An advisory lock allows only one run at a time.
//!
//! Retention deletes no event that a subscription has yet to receive or has given up (`kept.rs`),
//! unless somebody has set `push.backlog_limit` (`backlog.rs`) or releases it (`manual.rs`).
//!
//! Expiry is judged by a time that follows the database's clock, but not its leaps (`clock.rs`).
//! Maintenance never changes `source_heads`, so a source's sequences continue even after all its
//! events were deleted.

mod background;
mod backlog;
mod clock;
mod compaction;
mod error;
mod expiry;
mod history;
mod kept;
mod manual;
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
