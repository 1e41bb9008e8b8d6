//! The exhaustive and the long tests of the push-worker. `cargo test-all` runs them.

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the quick tests use the rest")]
mod support;

mod claims;
mod compaction;
mod credentials;
mod debounce;
mod destinations;
mod erasure;
mod fencing;
mod filters;
mod growth;
mod handler_errors;
mod kept_events;
mod key_costs;
mod known_stories;
mod lag;
mod ledger;
mod maintenance;
mod maintenance_of_push;
mod ordering_keys;
mod outages;
mod outcomes;
mod overlap;
mod period_health;
mod probes;
mod processes;
mod readiness;
mod receivers;
mod reload;
mod scripts;
mod signatures;
mod stopping;
mod window;
