//! The SQL of the event log, with typed functions around it.

pub mod days;
pub mod erased;
pub mod events;
pub mod periods;
pub mod summaries;
pub mod time_limit;

use hooks_postgres::Sql;

/// The statements of this folder. Tests prepare each one and check its plan.
pub fn statements() -> Vec<Sql> {
    [
        days::STATEMENTS,
        erased::STATEMENTS,
        events::STATEMENTS,
        periods::STATEMENTS,
        summaries::STATEMENTS,
    ]
    .concat()
}
