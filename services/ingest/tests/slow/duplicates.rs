//! Which requests count as duplicates. The tests simulate time by changing timestamps in the
//! database.

use crate::support::{SOURCES, bare, create_past_days, hub, ingest_with};
use hooks_testkit::sign::{self, now};

/// A source uses its own window, or else the window of the top level.
#[tokio::test]
async fn dedupe_window_ends_at_its_configured_time() {
    assert_windows(WritePath::SingleStatement).await;
}

#[tokio::test]
async fn transaction_has_the_same_dedupe_windows() {
    assert_windows(WritePath::Transaction).await;
}

/// How a writer stores its batches.
#[derive(PartialEq)]
enum WritePath {
    SingleStatement,
    Transaction,
}

async fn assert_windows(path: WritePath) {
    // A source's next batch takes a transaction unless its open day is today.
    let choose_path = if path == WritePath::Transaction {
        "delete from event_days"
    } else {
        "update event_days set day = (now() at time zone 'UTC')::date where last_sequence is null"
    };
    let relay = ingest_with(&format!(
        "dedupe_window: 2h{SOURCES}
  short: {{verifier: github, secret: s3cret-of-the-tests, dedupe_window: 90s}}
  long: {{verifier: github, secret: s3cret-of-the-tests, dedupe_window: 72h}}
  body: {{verifier: {{type: hmac, signature: ['header:X-Signature'], signed: '{{body}}'}},
          secret: s3cret-of-the-tests, dedupe_window: 1h}}"
    ))
    .await;
    create_past_days(&relay).await;

    for (source, just_inside, to_just_outside) in [
        ("hub", "1 hour 59 minutes 30 seconds", "35 seconds"),
        ("short", "60 seconds", "35 seconds"),
        ("long", "71 hours 59 minutes 30 seconds", "35 seconds"),
        ("bare", "1 hour 59 minutes 30 seconds", "35 seconds"),
        ("body", "59 minutes 30 seconds", "35 seconds"),
    ] {
        let headers = [
            hub("d", b"x"),
            bare(b"x"),
            vec![("Idempotency-Key".into(), "one".into())],
        ]
        .concat();

        for (older, expected) in [("0", 1), (just_inside, 1), (to_just_outside, 2), ("0", 2)] {
            relay.db.age_events(source, older).await;
            relay.db.execute(choose_path, &[]).await;

            assert_eq!(
                relay.post_signed(source, &headers, b"x").await.sequence(),
                expected,
                "{source}, {older} later"
            );
        }
    }
}

#[tokio::test]
async fn structured_cloud_event_is_identified_by_its_source_and_id() {
    let relay =
        ingest_with("sources: {cloud: {verifier: cloudevents, secret: the-key-of-the-tests}}")
            .await;
    let headers = [
        ("Authorization", "Bearer the-key-of-the-tests"),
        ("Content-Type", "application/cloudevents+json"),
    ];
    let headers = headers
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .to_vec();
    let first = r#"{"source":"a","id":"1"}"#;
    let other = r#"{"source":"b","id":"1"}"#;
    let plain = r#"{"id":"1"}"#;

    let mut numbers = Vec::new();
    for body in [first, other, first, plain, plain] {
        let response = relay.post_signed("cloud", &headers, body.as_bytes()).await;
        numbers.push(response.sequence());
    }

    assert_eq!(numbers, [1, 2, 1, 3, 4]);
}

/// To upgrade its API, Stripe has you add a second endpoint with the same URL and its own secret.
#[tokio::test]
async fn event_in_two_api_versions_is_stored_once_for_each() {
    let secrets = ["whsec_of-the-old-endpoint", "whsec_of-the-new-endpoint"];
    let yaml = format!("sources: {{pay: {{verifier: stripe, secrets: {secrets:?}}}}}");
    let relay = ingest_with(&yaml).await;

    let mut sequences = Vec::new();
    // The second round is a retry, whose body differs.
    for pending_webhooks in [2, 1] {
        for id in ["evt_1", "evt_2", "evt_3", "evt_4"] {
            for (secret, version) in secrets.into_iter().zip(["2024-06-20", "2026-12-16.endive"]) {
                let event = serde_json::json!({
                    "id": id, "api_version": version, "pending_webhooks": pending_webhooks
                });
                let body = event.to_string().into_bytes();
                let headers = sign::stripe(secret, now(), &body);
                sequences.push(relay.post_signed("pay", &headers, &body).await.sequence());
            }
        }
    }

    assert_eq!(sequences, [[1, 2, 3, 4, 5, 6, 7, 8]; 2].concat());
    // Recovery and `--provider-id` find events by Stripe's own id.
    let copies = "select count(*) from events where provider_id = 'evt_1'";
    relay.db.wait_for(copies, "2").await;
}
