//! The tests that need programs of other projects: `cargo test --workspace --test programs`.

mod erasure;
#[path = "../it/erasure_scenario.rs"]
#[allow(dead_code, reason = "the suite uses the rest")]
mod erasure_scenario;
#[path = "../it/full_relay.rs"]
#[allow(dead_code, reason = "the suite uses the rest")]
mod full_relay;
mod groups;
mod managed;
mod metrics;
#[path = "../it/relay.rs"]
#[allow(dead_code, reason = "the suite uses the rest")]
mod relay;
#[path = "../it/small.rs"]
mod small;
mod tls;
