//! The errors of maintenance.

use hooks_postgres::{StoreError, describe};

/// Why maintenance cannot run or did not finish.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The tables belong to another role. Nothing was changed.
    #[error(
        "{me} does not own the tables: set HOOKS_MAINTENANCE_DATABASE_URL to a member of the role \
         {owner}"
    )]
    NotOwner { me: String, owner: String },
    #[error("the database has no schema hooks_relay; run `hooksctl migrate`")]
    NoSchema,
    /// The schema doesn't fit this build, so its rules for deleting may not either.
    #[error("{0}")]
    OtherSchema(String),
    #[error("{}", describe(.0))]
    Database(#[from] tokio_postgres::Error),
    #[error("cannot read the sources, so nothing was deleted: {0}")]
    Sources(StoreError),
    #[error(
        "the clocks of this machine and of the database differ by {minutes} minutes; nothing is \
         deleted until the wrong one is corrected"
    )]
    Clock { minutes: i64 },
    #[error("there is no subscription named {0:?}")]
    UnknownSubscription(String),
    #[error("a step has reached its time limit; the next run continues it")]
    OutOfTime,
    #[error("cannot connect to the database: {0}")]
    Connect(#[from] hooks_postgres::ConnectError),
}
