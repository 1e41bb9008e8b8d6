//! The exhaustive and the long tests across services. `cargo test-all` runs them.

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the quick tests use the rest")]
mod support;

mod advice;
mod alerts;
mod configuration;
mod database;
mod delivery;
mod erasure;
mod limits;
mod problems;
mod report;
mod search;
mod security;
mod sources;
mod sso;
mod stored_data;
mod testkit;
