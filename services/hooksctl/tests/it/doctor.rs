//! `doctor`: what works, what does not, and how to fix it.

use crate::support::doctor::{doctor, registered_relay, results};
use crate::support::relay::{assert_says, store_demo, stream_relay};
use hooks_testkit::db::TestDb;
use hooks_testkit::relay::Program;

#[tokio::test]
async fn checks_of_a_healthy_installation_pass_but_an_unreadable_list_fails() {
    let relay = registered_relay().await;
    store_demo(&relay, "one", b"1").await;

    // This relay has no inspector, so ingest takes its place.
    let output = doctor(
        &relay,
        &[],
        &[("HOOKS_INSPECTOR", &relay.url(Program::Ingest))],
    )
    .await;

    let by_check = results(&output);
    for name in [
        "config",
        "database",
        "writable",
        "clock",
        "listen",
        "schema",
        "timeline",
        "ingest",
        "clock: ingest",
        "subscribe",
    ] {
        assert_eq!(
            by_check.get(name).map(|result| result.state.as_str()),
            Some("ok"),
            "{name}: {output:?}"
        );
    }
    assert_eq!(by_check["stream"].state, "ok", "{output:?}");
    assert_eq!(by_check["running"].state, "ok", "{output:?}");
    assert_eq!(by_check["alive: ingest"].state, "ok", "{output:?}");
    assert_eq!(by_check["alive: push-worker"].state, "warn", "{output:?}");
    assert_eq!(by_check["problems"].state, "bad", "{output:?}");
    assert_eq!(output.code(), 1, "{output:?}");
}

#[tokio::test]
async fn after_failover_raises_every_sequence() {
    let relay = stream_relay("").await;
    store_demo(&relay, "one", b"1").await;

    let output = relay
        .try_ctl_on_database(&["admin", "after-failover"])
        .await;

    assert_says(&output, 0, &["every source's numbers were raised"]);
    assert!(store_demo(&relay, "two", b"2").await > 1_000_001);
}

#[tokio::test]
async fn after_restore_without_a_database_fails() {
    let db = TestDb::create().await;
    drop(db);
    let args = ["admin", "after-restore", "--real"];
    let output = hooks_testkit::process::run("hooksctl", &args, &[], b"").await;
    assert_says(&output, 2, &["HOOKS_DATABASE_URL is not set"]);
}
