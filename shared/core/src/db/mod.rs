//! What the services agree on in the database: the schema's version, the NOTIFY channel, when a
//! standby may be read, how events are read, and how retries are made due.

pub mod duplicates;
pub mod event_days;
mod event_row;
mod notify;
mod readiness;
pub mod reschedule;
pub mod revision;
mod schema;
mod standby;
pub mod stored_body;
mod targets;

pub use notify::{CHANNEL, ChangeHint, NOTIFY, notify, notify_or_log};
pub(crate) use readiness::watch_database;
pub use readiness::{DATABASE, SCHEMA};
pub use schema::{PROTOCOL_VERSION, SCHEMA_VERSION, SchemaState, check_schema};
pub use standby::Standby;
