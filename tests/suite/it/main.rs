//! The tests of the kit, and the tests that start several services together.

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the slow tests use the rest")]
mod support;

mod alerts;
mod configuration;
mod database;
mod delivery;
mod erasure;
mod limits;
mod monitoring;
mod problems;
mod report;
mod search;
mod security;
mod sso;
mod testkit;
