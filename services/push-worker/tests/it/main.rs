//! Tests of the push-worker with a real PostgreSQL.

mod claims;
mod compaction;
mod credentials;
mod destinations;
mod erasure;
mod fencing;
mod filters;
mod growth;
mod key_costs;
mod lag;
mod ledger;
mod maintenance;
mod maintenance_of_push;
mod ordering_keys;
mod outcomes;
mod period_health;
mod probes;
mod processes;
mod receivers;
mod reload;
mod replays;
mod rig;
mod scripts;
mod signatures;
mod stopping;
mod window;
