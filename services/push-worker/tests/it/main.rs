//! Tests of the push-worker with a real PostgreSQL.

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the slow tests use the rest")]
mod support;

mod claims;
mod compaction;
mod credentials;
mod debounce;
mod destinations;
mod erasure;
mod fencing;
mod filters;
mod handler_errors;
mod kept_events;
mod lag;
mod ledger;
mod maintenance;
mod maintenance_of_push;
mod ordering_keys;
mod outages;
mod outcomes;
mod overlap;
mod probes;
mod processes;
mod random_stories;
mod readiness;
mod receivers;
mod reload;
mod replays;
mod scripts;
mod signatures;
mod stopping;
mod window;
