//! A receiver that plays the inspector, so that a test chooses every number on the screen.

use super::relay::as_admin;
use hooks_core::Timestamp;
use hooks_testkit::TIMEOUT;
use hooks_testkit::process::Launch;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::Relay;
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime};

/// Sets what the played inspector responds at a path.
pub fn play(relay: &Relay, path: &str, body: &Value) {
    let response = Script::status(200).body(body.to_string());
    relay.receiver.respond(path, response);
}

/// A command that talks to the played inspector.
pub fn played(relay: &Relay, args: &[&str]) -> Launch {
    let launch = as_admin(relay).launch(args);
    launch.env("HOOKS_INSPECTOR", relay.receiver.url(""))
}

/// Asserts the exit code and the unmasked screen, which `expected` has after a line break.
pub async fn assert_screen(launch: Launch, columns: u16, code: i32, expected: &str) {
    let running = launch.terminal(columns).start();
    let status = running.wait_exit(TIMEOUT).await;

    assert_eq!(format!("\n{}", running.logs().trim_end()), expected);
    assert_eq!(status.code(), Some(code));
}

fn minutes_ago(minutes: i64) -> Timestamp {
    Timestamp(OffsetDateTime::now_utc() - Duration::minutes(minutes))
}

pub fn problem(name: &str, severity: &str, minutes: i64, message: &str) -> Value {
    json!({
        "kind": "other",
        "subject": {"kind": "subscription", "name": name},
        "severity": severity,
        "since": minutes_ago(minutes),
        "label": "",
        "message": format!("{message} More details."),
        "next_step": {"action": "review", "advice": "Repair it."},
    })
}
