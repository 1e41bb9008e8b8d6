//! A script and events for the tests of credentials, paths and scripts.

use super::relay::store_in;
use hooks_testkit::process::Output;
use hooks_testkit::relay::Relay;
use serde_json::json;

/// Changes the event with `n` 1, cancels 2, and fails for 3.
pub const SCRIPT: &str = "function handler(webhook) {
  const n = webhook.payload.n;
  console.log(`saw ${n}`);
  if (n === 3) throw new Error('unlucky');
  return {payload: {text: `got ${n}`}, cancel: n === 2};
}";

/// Writes a file beside `hooks.yaml`, and returns its path.
pub fn file(relay: &Relay, name: &str, text: &str) -> String {
    let path = relay.config.dir().join(name);
    std::fs::write(&path, text).expect("write a file");
    path.display().to_string()
}

pub async fn store_three(relay: &Relay) {
    for n in 1..=3 {
        store_in(
            relay,
            "demo/eu?x=1",
            &format!("id-{n}"),
            json!({"n": n}).to_string().as_bytes(),
        )
        .await;
    }
}

/// Checks both streams. Every secret of these tests contains `hunter`.
#[track_caller]
pub fn assert_prints(output: &Output, code: i32, parts: &[&str]) {
    let text = format!("{}{}", output.stdout, output.stderr);
    assert_eq!(output.code(), code, "{text}");
    assert!(
        parts.iter().all(|part| text.contains(part)),
        "not all of {parts:?} in: {text}"
    );
    assert!(!text.contains("hunter"), "a secret: {text}");
}
