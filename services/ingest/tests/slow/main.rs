//! The exhaustive and the long tests of ingest. `cargo test-all` runs them.

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the quick tests use the rest")]
mod support;

mod attacks;
mod bytes;
mod clock;
mod commits;
mod connections;
mod crashes;
mod duplicates;
mod fetch;
mod holding;
mod limits;
mod managed;
mod memory;
mod outages;
mod poison;
mod recovery;
mod rejected_requests;
mod startup;
mod statements;
mod uncommon_requests;
