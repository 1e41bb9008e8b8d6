//! Ingest receives a provider's webhook, verifies it, and commits it to the event log before it
//! responds. README.md in this crate's directory describes the contract.

pub mod app;
pub mod config;
pub mod dependencies;
pub mod http;
mod intake;
mod metrics;
mod outage;
mod publish;
mod recover;
mod side_tasks;
mod sources;
mod writer;
// Public only for the test that prepares every statement.
#[doc(hidden)]
pub mod store;
mod webhook;
