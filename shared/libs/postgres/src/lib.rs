//! Connections to PostgreSQL for programs that run unattended: connection strings with libpq's
//! meaning, pools that notice a silent server and follow a failover, statements with named
//! parameters, transactions and LISTEN.

mod connect;
mod connection;
mod failure;
mod hosts;
mod listen;
pub mod named;
mod options;
mod parameters;
mod pipeline;
mod poll;
mod pool;
mod probes;
mod sql;
mod tls;
mod transaction;
mod url;
mod watchdog;

pub use connect::{connect, connect_allowing_read_only, connect_and_listen};
pub use connection::{Connection, MAX_KEPT_BUFFER_BYTES};
pub use failure::{ConnectError, FailureKind, HostError, StoreError, describe, failure_kind};
pub use listen::{Hint, ListenState, listen};
pub use named::{Parameter, Query, number_parameters};
pub use options::ConnectionOptions;
pub use pipeline::{BYTES_PER_SECOND, pipeline};
pub use pool::{IDLE_LIMIT, Pool, PooledConnection, pool};
pub use postgres_from_row::FromRow;
pub use sql::{Sql, with_name};
pub use transaction::{
    BEGIN, ReconnectingConnection, Transaction, in_one_snapshot, shorten_lock_timeout, transaction,
    unless_locked, with_short_lock_timeout,
};
pub use url::DatabaseTarget;
