//! Exports, and commands that run in an empty folder.

use hooks_testkit::process::{Output, run};
use hooks_testkit::receiver::Receiver;
use serde_json::{Value, json};

pub const KEY: &str = "secret-of-the-handler";

/// A line of an export whose body is its sequence. `changes` replace members.
pub fn line(sequence: i64, changes: &Value) -> String {
    let mut event = json!({
        "source": "shop", "sequence": sequence, "event_id": "evt_1", "provider_id": "id-1",
        "event_type": "push", "received_at": "2020-01-01T00:00:00Z", "method": "POST",
        "path": "/ingest/shop", "headers": [["X-Hub-Signature-256", "sha256=00"]],
        "body": sequence.to_string(), "body_base64": "", "body_sha256": "00", "last": false,
    });
    for (name, value) in changes.as_object().expect("an object") {
        event[name] = value.clone();
    }
    format!("{event}\n")
}

pub fn plain(sequence: i64) -> String {
    line(sequence, &json!({}))
}

pub async fn ctl(receiver: &Receiver, command: &str, input: &str) -> Output {
    let command = format!("{command} --to {}", receiver.url("/hook"));
    let args: Vec<&str> = command.split(' ').collect();
    run("hooksctl", &args, &[("KEY", KEY)], input.as_bytes()).await
}
