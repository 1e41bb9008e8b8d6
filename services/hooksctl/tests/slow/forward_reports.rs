//! What `forward` tells the relay about its results, and that it never depends on it.

use crate::support::forward_reports::{RESULTS, forward, recording_relay};
use crate::support::relay::{SECRET, store_demo};
use flate2::Compression;
use flate2::write::GzEncoder;
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, port, sign};
use std::io::Write as _;

#[tokio::test]
async fn credentials_are_masked_in_every_format_or_the_response_is_left_out() {
    let relay = recording_relay().await;
    let receiver = Receiver::start().await;
    receiver.respond_elsewhere(Script::status(400).body("got open-sesame"));

    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    let json = br#"{"password": "open-sesame"}"#;
    encoder.write_all(json).expect("a write to memory");
    let compressed = encoder.finish().expect("a write to memory");
    let multipart =
        b"--b\r\nContent-Disposition: form-data; name=\"token\"\r\n\r\nopen-sesame\r\n--b--\r\n";
    let lines = b"{}\n{\"token\": \"open-sesame\"}";
    let form = br#"payload={"token":"open-sesame"}"#;
    let events: [(&str, &str, &[u8]); 6] = [
        ("Content-Encoding", "gzip", &compressed),
        ("Content-Type", "multipart/form-data; boundary=b", multipart),
        ("Content-Type", "application/x-ndjson", lines),
        ("Content-Type", "application/x-www-form-urlencoded", form),
        ("Content-Type", "text/plain", b"token=open-sesame"),
        ("Content-Encoding", "unknown", &compressed),
    ];
    for (id, (name, value, body)) in events.into_iter().enumerate() {
        let mut headers = sign::standard_webhooks(SECRET, &id.to_string(), sign::now(), body);
        headers.push((name.into(), value.into()));
        assert_eq!(relay.post_signed("demo", &headers, body).await.status, 202);
    }

    let _forward = forward(&relay, &receiver.url("/"), &[]);

    let responses = "select coalesce(string_agg(coalesce(response, 'none'), ', ' order by id), '')
        from forward_results";
    let expected = "got ***, ".repeat(5) + "none";
    relay.db.wait_for(responses, &expected).await;
}

#[tokio::test]
async fn target_that_is_down_is_reported_once() {
    let relay = recording_relay().await;
    let port = port::free();
    store_demo(&relay, "one", b"{}").await;

    let _forward = forward(&relay, &format!("http://127.0.0.1:{port}/"), &[]);
    relay.db.wait_for(RESULTS, "1 not_listening").await;
    let _receiver = Receiver::start_on(([127, 0, 0, 1], port).into()).await;

    relay.db.wait_for(RESULTS, "1 not_listening, 1 200").await;
}

#[tokio::test]
async fn no_report_makes_it_an_ordinary_listener() {
    let relay = recording_relay().await;
    let receiver = Receiver::start().await;
    store_demo(&relay, "one", b"{}").await;

    let forward = forward(&relay, &receiver.url("/"), &["--no-report"]);
    receiver.wait_for(1, TIMEOUT).await;
    relay
        .db
        .wait_for(
            "select count(*) from listeners where forward_target is null",
            "1",
        )
        .await;
    forward.signal(Signal::Int);
    forward.wait_exit(TIMEOUT).await;

    relay.db.wait_for(RESULTS, "").await;
}

#[tokio::test]
async fn forwarding_goes_on_while_reports_fail_or_hang() {
    let relay = recording_relay().await;
    let receiver = Receiver::start().await;
    let forward = forward(&relay, &receiver.url("/"), &[]);
    let blocker = relay.db.client().await;
    // More than the queue of results holds.
    let event = hooks_testkit::events::NewEvent::of("demo");

    let faults = [
        "begin; lock table forward_results",
        "rollback; alter table forward_results rename to gone",
    ];
    for (round, fault) in (1..).zip(faults) {
        blocker.batch_execute(fault).await.expect("a fault");
        relay.db.append_copies(&event, 700).await;
        receiver.wait_for(700 * round, TIMEOUT).await;
    }
    assert!(!forward.logs().contains("report"), "{}", forward.logs());

    blocker
        .batch_execute("alter table gone rename to forward_results")
        .await
        .expect("the repair");
    hooks_testkit::until(TIMEOUT, "the result of a new event", async || {
        store_demo(&relay, &uuid::Uuid::new_v4().to_string(), b"{}").await;
        let new = "select exists (select from forward_results where sequence > 1400)";
        relay.db.query_one(new, &[]).await.get::<_, bool>(0)
    })
    .await;
}
