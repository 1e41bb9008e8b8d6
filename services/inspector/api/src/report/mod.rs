//! The report, which accounts for every event: its parameters, its totals, and the events behind
//! them.

mod events;
mod outcome;
mod query;
mod totals;

pub use events::{EventSheet, ReportedEvent, ReportedEvents};
pub use outcome::EventOutcome;
pub use query::{CommaList, Grouping, MAX_FIELDS, MAX_PAGE_ROWS, ReportFormat, ReportQuery};
pub use totals::{Balance, Group, Line, Report, SourceCount, SourceReport};
pub use totals::{GroupBalance, SubscriptionReport};
