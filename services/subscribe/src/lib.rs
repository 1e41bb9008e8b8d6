//! `hooks-subscribe`: sends stored events to developers and consumers as event streams, and lets
//! them fetch and list what is stored. The contract with clients is in
//! `docs/reference/stream.md`.

pub mod app;
pub mod config;
pub mod openapi;
// Public only for the tests that prepare and explain every statement.
#[doc(hidden)]
pub mod store;

mod backfill;
mod cursor;
mod document;
mod error;
mod frame;
mod hub;
mod listener;
mod merge;
mod metrics;
mod registry;
mod routes;
mod rules;
mod search;
mod socket;
mod watchers;
