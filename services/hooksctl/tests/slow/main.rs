//! The exhaustive and the long tests of hooksctl. `cargo test-all` runs them.

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the quick tests use the rest")]
mod support;

mod accounts;
mod captured_secrets;
mod conversion;
mod debounce_example;
mod deliveries;
mod destinations;
mod dev;
mod doctor;
mod export;
mod first_minutes;
mod first_subscription;
mod forward;
mod forward_reports;
mod grammar;
mod input_limits;
mod irreversible;
mod managed_sources;
mod mcp;
mod migrate;
mod misuse;
mod personal_data;
mod renewal;
mod replay;
mod responses;
mod selection;
mod send;
mod silent_connections;
mod sources;
mod subscriptions;
mod summaries;
mod tail;
mod terminal_output;
mod time_ranges;
mod where_option;
mod without_relay;
