//! Sends every event of a source to the URLs that subscribe to it, at least once (see README.md), and runs database
//! maintenance in the background.

pub mod agenda;
pub mod app;
pub mod attempt;
pub mod backoff;
pub mod claim;
pub mod clearance;
pub mod config;
mod connect;
pub mod context;
pub mod credentials;
pub mod definition;
pub mod dependencies;
pub mod filtering;
pub mod follow_up;
mod idle;
mod incidents;
pub mod job;
pub mod maintenance;
pub mod metrics;
pub mod outcome;
pub mod outgoing;
pub mod record;
pub mod renewal;
pub mod script;
pub mod script_queue;
pub mod sender;
pub mod signing;
pub mod slot;
mod span;
pub mod store;
mod testing;
pub mod window;
pub mod worker;

/// The name of the worker's connections in `pg_stat_activity`.
pub const APPLICATION: &str = "hooks-push-worker";
