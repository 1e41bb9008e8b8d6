//! A laptop sleeps, and the connection dies silently.

use crate::support::relay::{SECRET, as_listener, cursor_is, store_demo, stream_relay_from};
use hooks_testkit::proxy::Proxy;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::relay::Program;
use hooks_testkit::until;

/// Too short for a client that assumes the default keepalive instead of the server's.
const RECONNECT_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(30);

#[tokio::test]
async fn dead_connection_is_detected_and_skipped_events_are_reported() {
    let relay = stream_relay_from(&format!(
        "subscribe:\n  keepalive: 2s\n  stall_timeout: 60s\nsources:\n  demo:\n    \
         verifier: standard_webhooks\n    \
         secret: {SECRET}\n    skew_window: 8s\n"
    ))
    .await;
    let receiver = Receiver::start().await;
    let proxy = Proxy::to(relay.address(Program::Subscribe)).await;
    let server = format!("http://{}", proxy.addr());

    store_demo(&relay, "seen", b"seen").await;
    let to = receiver.url("/hook");
    let forward = as_listener(&relay)
        .launch(&["forward", "demo", "--to", &to, "--after", "0"])
        .env("HOOKS_SERVER", &server)
        .start();
    receiver.wait_for(1, RECONNECT_TIMEOUT).await;
    until(RECONNECT_TIMEOUT, "the cursor to move", async || {
        cursor_is(&relay, 1)
    })
    .await;

    proxy.blackhole().await;
    store_demo(&relay, "missed-1", b"missed 1").await;
    store_demo(&relay, "missed-2", b"missed 2").await;

    // Without the keepalive interval that the relay announces, this would take longer than
    // RECONNECT_TIMEOUT.
    forward
        .wait_log("nothing came for", RECONNECT_TIMEOUT)
        .await;

    until(RECONNECT_TIMEOUT, "the missed events to be stale", async || {
        let stale =
            "select count(*) from events where provider_timestamp < now() - interval '9 seconds'";
        let row = relay.db.query_one(stale, &[]).await;
        row.get::<_, i64>(0) == 3
    })
    .await;

    let fresh = store_demo(&relay, "fresh", b"fresh").await;
    proxy.pass().await;
    forward
        .wait_log("connected again, 3 events behind", RECONNECT_TIMEOUT)
        .await;

    let hint = format!("hooksctl replay demo/2..3 --to {to}");
    forward.wait_log(&hint, RECONNECT_TIMEOUT).await;
    receiver.wait_for(2, RECONNECT_TIMEOUT).await;
    until(RECONNECT_TIMEOUT, "the cursor to arrive", async || {
        cursor_is(&relay, fresh)
    })
    .await;
    let bodies: Vec<_> = receiver
        .requests()
        .into_iter()
        .map(|request| request.body)
        .collect();
    assert_eq!(bodies, [&b"seen"[..], b"fresh"]);

    // The suggested command delivers the skipped events.
    as_listener(&relay)
        .run(&["replay", "-y", "demo/2..3", "--to", &to])
        .await
        .expect_success();
    let bodies: Vec<_> = receiver
        .requests()
        .into_iter()
        .map(|request| request.body)
        .skip(2)
        .collect();
    assert_eq!(bodies, [&b"missed 1"[..], b"missed 2"]);
}

#[tokio::test]
async fn events_that_wait_behind_a_breakpoint_are_not_skipped() {
    let relay = stream_relay_from(&format!(
        "subscribe:\n  keepalive: 2s\n  stall_timeout: 5s\nsources:\n  demo:\n    \
         verifier: standard_webhooks\n    \
         secret: {SECRET}\n    skew_window: 6s\n"
    ))
    .await;
    let receiver = Receiver::start().await;
    let gate = hooks_testkit::gate::Gate::closed();
    receiver.respond(
        "/hook",
        hooks_testkit::receiver::Script::status(200).after(gate.clone()),
    );
    let forward = as_listener(&relay)
        .launch(&["forward", "demo", "--to", &receiver.url("/hook")])
        .start();
    forward
        .wait_log("waiting for events", RECONNECT_TIMEOUT)
        .await;

    for n in 1..=20 {
        store_demo(&relay, &format!("id-{n}"), n.to_string().as_bytes()).await;
    }

    // Longer than the skew window, and longer than the server tolerates a client that reads
    // nothing.
    until(RECONNECT_TIMEOUT, "all to be stale", async || {
        let stale =
            "select count(*) from events where provider_timestamp < now() - interval '8 seconds'";
        relay.db.query_one(stale, &[]).await.get::<_, i64>(0) == 20
    })
    .await;

    gate.open();
    until(RECONNECT_TIMEOUT, "all to be delivered", async || {
        cursor_is(&relay, 20)
    })
    .await;

    assert_eq!(receiver.requests().len(), 20);
    assert!(!forward.logs().contains("left out"), "{}", forward.logs());
}
