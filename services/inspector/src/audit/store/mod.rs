//! The SQL of the audit log, with typed functions around it.

pub mod entries;

use hooks_postgres::Sql;

/// The statements of this folder. Tests prepare each one and check its plan.
pub fn statements() -> Vec<Sql> {
    entries::STATEMENTS.to_vec()
}
