//! Runs `doctor` and reads the results of its checks.

use super::relay::{as_listener, stream_relay};
use hooks_testkit::process::Output;
use hooks_testkit::relay::Relay;
use serde_json::Value;
use std::collections::BTreeMap;

/// The result of one of doctor's checks.
#[derive(Debug, PartialEq)]
pub struct CheckResult {
    pub state: String,
    pub detail: String,
}

/// The results by the name of their check.
pub fn results(output: &Output) -> BTreeMap<String, CheckResult> {
    let mut by_check = BTreeMap::new();
    for line in output.stdout.lines() {
        let fields: Value = serde_json::from_str(line).expect(line);
        let text = |name: &str| fields[name].as_str().unwrap_or_default().to_owned();
        let result = CheckResult {
            state: text("state"),
            detail: text("detail"),
        };
        by_check.insert(text("check"), result);
    }
    by_check
}

/// Starts ingest and subscribe, and waits for their first heartbeats, which can follow readiness.
pub async fn registered_relay() -> Relay {
    let relay = stream_relay("").await;
    let instances = "select count(*) from service_instances";
    relay.db.wait_for(instances, "2").await;
    relay
}

pub async fn doctor(relay: &Relay, args: &[&str], more: &[(&str, &str)]) -> Output {
    let url = relay.db.url();
    let more = [&[("HOOKS_DATABASE_URL", url.as_str())][..], more].concat();
    as_listener(relay)
        .run_with(&[&["doctor", "--json"], args].concat(), &more)
        .await
}
