//! Conformance: transformation scripts in a worker process (services/push-worker/README.md,
//! "Scripts").

use crate::support::rig::{LONG_WAIT, Rig};
use crate::support::scripts::{WRAP, start, unsent_reason, wait_for, with_script};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

const ENDLESS: &str = "for (;;) {}";

#[tokio::test]
async fn loops_memory_exhaustion_and_killed_children_stop_no_other_subscription() {
    const EVENTS: i32 = 200;
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let hungry = "const all = []; for (;;) all.push(new ArrayBuffer(1 << 24));";
    let mut bad = Vec::new();
    for (name, script) in [
        ("loop", ENDLESS),
        ("native", "Array(2**32-1).join('');"),
        ("heap", hungry),
    ] {
        bad.push(
            rig.subscribe_with(with_script(&receiver, name, script))
                .await,
        );
    }
    let plain = rig.subscribe("plain", &receiver.url("/plain")).await;
    rig.many_events(EVENTS).await;

    // The bad scripts have 600 deliveries, which would fill these slots for minutes.
    let (worker, _file) = start(&rig, &format!("concurrency: 16, {LONG_WAIT}")).await;

    wait_for(
        &rig,
        EVENTS.into(),
        &format!("subscription_id = '{plain}' and state = 'delivered'"),
    )
    .await;
    for (subscription, word) in bad.iter().zip(["second", "", "memory"]) {
        let reason = unsent_reason(&rig, subscription).await;
        assert!(reason.contains(word), "{reason}");
    }

    let crashed = "select exists (select from deliveries where unsent_reason like '%process%')";
    until(
        TIMEOUT,
        "a child to be killed during a script",
        async || {
            worker.kill_children();
            rig.db.query_one(crashed, &[]).await.get::<_, bool>(0)
        },
    )
    .await;

    let good = rig
        .subscribe_with(with_script(&receiver, "good", WRAP))
        .await;
    wait_for(
        &rig,
        5,
        &format!("subscription_id = '{good}' and state = 'delivered'"),
    )
    .await;

    let paths: Vec<_> = receiver
        .requests()
        .iter()
        .map(|request| request.path().to_owned())
        .collect();
    assert!(
        paths.iter().all(|path| path == "/plain" || path == "/good"),
        "{paths:?}"
    );
    let held =
        "select count(*) from deliveries where state = 'processing' and subscription_id = $1";
    assert!(
        rig.db.query_one(held, &[&bad[0]]).await.get::<_, i64>(0) <= 2,
        "one waits, one is recorded"
    );
}

#[tokio::test]
async fn delivery_without_a_turn_returns_to_the_queue_and_spends_nothing() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    for n in 0..6 {
        rig.subscribe_with(with_script(&receiver, &format!("loop-{n}"), ENDLESS))
            .await;
    }
    rig.events(1).await;

    // Two children need three seconds for these scripts, but the lease allows a wait of one.
    let _worker = start(&rig, &format!("lease: 41s, {LONG_WAIT}")).await;

    wait_for(&rig, 1, "due_reason = 'released' and attempts + unsent = 0").await;
    wait_for(
        &rig,
        6,
        "state = 'pending' and attempts = 0 and unsent = 1 and unsent_reason like '%second%'",
    )
    .await;
    assert!(receiver.requests().is_empty());
}

/// The claim leaves a large body in the database, and the attempt fetches it.
#[tokio::test]
async fn script_gets_a_large_body() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let count = "webhook.payload = {length: webhook.payload.text.length};";
    rig.subscribe_with(with_script(&receiver, "count", count))
        .await;

    let body = json!({"text": "x".repeat(300_000)}).to_string();
    rig.event(body.as_bytes(), &[("Content-Type", "application/json")])
        .await;
    let _worker = start(&rig, "").await;

    let requests = receiver.wait_for(1, TIMEOUT).await;
    assert_eq!(requests[0].body, br#"{"length":300000}"#);
}
