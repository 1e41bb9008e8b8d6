//! Sends every event of a source to the URLs that subscribe to it, at least once (see README.md).
//! This crate also contains the database maintenance.
//!
//! The modules form layers, in this order: `claim`, `record`, `attempt`, `limits`, `store`, `work`.
//! Each imports only from the modules after it, and `app` connects them.

pub mod app;
pub mod config;
pub mod dependencies;
mod metrics;
mod record;

// These are public only for the worker's own tests.
#[doc(hidden)]
pub mod attempt;
#[doc(hidden)]
pub mod claim;
#[doc(hidden)]
pub mod limits;
#[doc(hidden)]
pub mod maintenance;
#[doc(hidden)]
pub mod store;
#[doc(hidden)]
pub mod work;

/// The name of the worker's connections in `pg_stat_activity`.
pub const APPLICATION: &str = "hooks-push-worker";
