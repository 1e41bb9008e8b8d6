//! A relay that records what `forward` reports.

use super::relay::{as_listener, stream_relay_from, yaml};
use hooks_testkit::process::Service;
use hooks_testkit::relay::Relay;

pub const RESULTS: &str =
    "select coalesce(string_agg(concat_ws(' ', sequence, status, error), ', ' order by id), '')
    from forward_results";

pub async fn recording_relay() -> Relay {
    stream_relay_from(&yaml("  record_error_responses: true\n")).await
}

pub fn forward(relay: &Relay, to: &str, more: &[&str]) -> Service {
    let args = [&["forward", "demo", "--to", to, "--after", "0"], more].concat();
    as_listener(relay).launch(&args).start()
}
