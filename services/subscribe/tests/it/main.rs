//! The service over real HTTP on a real PostgreSQL.

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the slow tests use the rest")]
mod support;

mod access;
mod backfill;
mod bodies;
mod browsers;
mod cutting;
mod erasure;
mod filters;
mod listing;
mod managed;
mod merged_streams;
mod notices;
mod openapi;
mod outages;
mod pausing;
mod plans;
mod process;
mod replays;
mod reports;
mod standby;
mod stream;
