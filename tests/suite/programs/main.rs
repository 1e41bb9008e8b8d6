//! The tests that need programs of other projects: `cargo test --workspace --test programs`.

mod erasure;
#[path = "../it/erasure_scenario.rs"]
#[allow(dead_code, reason = "the suite uses the rest")]
mod erasure_scenario;

mod groups;
mod idle;
mod managed;
#[path = "../it/managed_server.rs"]
mod managed_server;
mod metrics;
mod proxies;
mod restore;
mod send_again;
mod shells;
#[path = "../it/support.rs"]
#[allow(dead_code, reason = "the suite uses the rest")]
mod support;
mod synced_files;
mod tls;
mod token_handler;
mod windows_drive;
