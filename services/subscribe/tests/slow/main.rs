//! The exhaustive and the long tests of subscribe. `cargo test-all` runs them.

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the quick tests use the rest")]
mod support;

mod access;
mod backfill;
mod cutting;
mod erasure;
mod filters;
mod memory;
mod outages;
mod plans;
mod standby;
mod stream;
