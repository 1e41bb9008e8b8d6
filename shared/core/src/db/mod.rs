//! Access to PostgreSQL: connection strings, connections, the pool, LISTEN and NOTIFY, errors, and
//! the schema version.

mod connect;
mod connection;
mod day_sql;
mod failure;
mod hosts;
mod listen;
pub mod named;
mod notify;
mod options;
mod parameters;
mod pipeline;
mod poll;
mod pool;
mod probes;
mod readiness;
mod schema;
mod sql;
mod standby;
mod targets;
mod tls;
mod transaction;
mod url;
mod watchdog;

pub use connect::{connect, connect_allowing_read_only, connect_and_listen};
pub use connection::{Connection, MAX_KEPT_BUFFER_BYTES};
pub use day_sql::DaySql;
pub use failure::{ConnectError, FailureKind, HostError, StoreError, describe, failure_kind};
pub use listen::{Hint, ListenState, listen};
pub use named::{Parameter, Query, number_parameters};
pub use notify::{CHANNEL, ChangeHint, notify, notify_or_log};
pub use options::ConnectionOptions;
pub use pipeline::{BYTES_PER_SECOND, pipeline};
pub use pool::{IDLE_LIMIT, Pool, PooledConnection, pool};
pub use postgres_from_row::FromRow;
pub(crate) use readiness::watch_database;
pub use readiness::{DATABASE, SCHEMA};
pub use schema::{PROTOCOL_VERSION, SCHEMA_VERSION, SchemaState, check_schema};
pub use sql::{Sql, with_name};
pub use standby::Standby;
pub use transaction::{
    BEGIN, ReconnectingConnection, Transaction, in_one_snapshot, shorten_lock_timeout, transaction,
    unless_locked, with_short_lock_timeout,
};
pub use url::DatabaseTarget;
