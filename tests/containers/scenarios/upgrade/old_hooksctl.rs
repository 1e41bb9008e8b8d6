//! The previous release's hooksctl, which users keep after an upgrade of the servers.

use super::releases::PREVIOUS;
use crate::engine::docker;
use crate::stack::Stack;
use serde_json::Value;

/// Checks that `migrate` succeeds on the newer schema, and leaves it as it is.
pub async fn assert_migrate_changes_nothing(stack: &Stack) {
    let state = include_str!("schema_state.sql");
    let before = stack.psql(state).await;

    let output = stack.hooksctl_of(PREVIOUS, &["migrate"]).await;
    assert_eq!(stack.psql(state).await, before, "{output}");
}

/// Checks `tail`, and the lists of events, sources, subscriptions and deliveries.
pub async fn assert_tails_and_lists(stack: &Stack, token: &str) {
    let tail = ["tail", "demo", "--after=0", "--limit=3", "--token", token];
    assert_eq!(sequences(stack, &tail).await, [1, 2, 3]);

    let events = ["events", "list", "demo", "--asc", "--limit=3"];
    assert_eq!(sequences(stack, &events).await, [1, 2, 3]);

    let deliveries = ["deliveries", "list", "--subscription=down"];
    assert_eq!(sequences(stack, &deliveries).await, [3, 2, 1]);

    for (command, name) in [("sources", "demo"), ("push", "keyed")] {
        let table = stack.hooksctl_of(PREVIOUS, &[command, "list"]).await;
        assert!(table.contains(name), "{table}");
    }
}

/// Runs a command with `--json`, and returns the sequence in each line.
async fn sequences(stack: &Stack, args: &[&str]) -> Vec<u64> {
    let args = [args, &["--json"]].concat();
    let output = stack.hooksctl_of(PREVIOUS, &args).await;

    let mut values = Vec::new();
    for line in output.lines() {
        let object: Value = serde_json::from_str(line).expect("a line of JSON");
        values.push(object["sequence"].as_u64().expect("a sequence"));
    }
    values
}

/// A `hooksctl forward` that keeps running while the services are replaced.
pub struct Forwarder {
    container: String,
}

impl Forwarder {
    /// Where it sends events at the receiver.
    pub const PATH: &str = "/forward";

    /// Forwards the events of one sender. The stack must still select the previous release.
    pub async fn start(stack: &Stack, token: &str, sender: &str) -> Self {
        let container = format!("hooks-it-forward-{}", stack.ingest().port());
        let url = format!("http://receiver:8090{}", Self::PATH);
        let filter = format!("sender={sender}");

        let mut args = vec!["run", "--detach", "-T", "--no-deps", "--name", &container];
        args.extend(["hooksctl", "forward", "demo", "--after=0", "--token", token]);
        args.extend(["--to", &url, "--where", &filter]);
        stack.compose(&args).await;

        Self { container }
    }

    pub async fn stop(self) {
        docker(&["rm", "--force", &self.container]).await;
    }
}
