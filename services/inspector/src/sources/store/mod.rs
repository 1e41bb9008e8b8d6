//! The SQL of sources and listeners, with typed functions around it.

pub mod forward_results;
pub mod listeners;
pub mod managed;
pub mod rejected;
pub mod samples;
pub mod sources;

use hooks_postgres::Sql;

/// The statements of this folder. Tests prepare each one and check its plan.
pub fn statements() -> Vec<Sql> {
    [
        forward_results::STATEMENTS,
        listeners::STATEMENTS,
        managed::STATEMENTS,
        rejected::STATEMENTS,
        samples::STATEMENTS,
        sources::STATEMENTS,
    ]
    .concat()
}
