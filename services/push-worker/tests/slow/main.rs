//! The exhaustive and the long tests of the push-worker. `cargo test-all` runs them.

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the quick tests use the rest")]
mod support;

mod claims;
mod compaction;
mod credentials;
mod debounce;
mod filters;
mod growth;
mod handler_errors;
mod key_costs;
mod known_stories;
mod lag;
mod ledger;
mod maintenance;
mod maintenance_of_push;
mod ordering_keys;
mod outages;
mod overlap;
mod period_health;
mod probes;
mod processes;
mod readiness;
mod scripts;
mod window;
