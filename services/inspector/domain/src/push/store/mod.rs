//! The SQL of subscriptions and deliveries, with typed functions around it.

pub mod deliveries;
pub mod statements;
pub mod status;
pub mod totals;
pub mod undelivered;

use hooks_postgres::Sql;

/// The statements of this folder. Tests prepare each one and check its plan.
pub fn statements() -> Vec<Sql> {
    [
        deliveries::STATEMENTS,
        statements::STATEMENTS,
        status::STATEMENTS,
        totals::STATEMENTS,
        undelivered::STATEMENTS,
    ]
    .concat()
}
