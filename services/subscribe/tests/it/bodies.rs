//! Event bodies: inline, by reference, and from their own route.

use crate::support::{TestApp, fresh_event, signed_event};
use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;

/// All byte values, so that any text conversion would change the body.
fn noise(length: usize) -> Vec<u8> {
    (0..length).map(|at| (at * 31 % 256) as u8).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn large_body_is_sent_by_reference_live_and_from_the_log() {
    let relay = TestApp::start().await;
    let big = NewEvent {
        body: noise(3_000_000),
        ..fresh_event()
    };
    relay.writer.append_quietly(&big).await;

    let mut stream = relay.listen("/subscribe/render?since=0").await;
    relay.writer.append(&big).await;

    for expected in 1..=2 {
        let message = stream.next_message(TIMEOUT).await;
        assert!(message.raw.len() < 2_000 && message.alone_in_chunk);
        let json = message.json();
        assert_eq!(json["body"], "@ref");
        assert_eq!(json["body_bytes"], 3_000_000);
        assert_eq!(
            json["body_ref"],
            format!("/subscribe/render/events/{expected}/body")
        );

        let response = relay.get(json["body_ref"].as_str().expect("a path")).await;
        assert_eq!(response.status, 200);
        assert!(response.complete);
        assert!(response.body == big.body, "the body differs");
        assert_eq!(
            response.header("content-type"),
            Some("application/octet-stream")
        );
        assert_eq!(response.header("x-content-type-options"), Some("nosniff"));
        let name = format!("attachment; filename=\"render-{expected}\"");
        assert_eq!(response.header("content-disposition"), Some(&*name));
        assert_eq!(response.header("content-length"), Some("3000000"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_message_exceeds_the_limit_of_older_clients() {
    let relay = TestApp::start().await;
    for length in [749_000, 749_500, 749_700, 749_999, 750_000, 750_001] {
        relay
            .writer
            .append_quietly(&NewEvent {
                body: noise(length),
                ..fresh_event()
            })
            .await;
    }

    let mut stream = relay.listen("/subscribe/render?since=0").await;
    let messages = stream.collect_until(6, TIMEOUT).await;

    let inline: Vec<bool> = messages
        .iter()
        .map(|message| message.json()["body"] != "@ref")
        .collect();
    assert_eq!(inline, [true, true, false, false, false, false]);
    assert!(
        messages
            .iter()
            .all(|message| message.raw.len() <= 1_000_000 && message.alone_in_chunk)
    );
    assert!(messages[1].raw.len() > 999_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_body_is_served_and_missing_events_get_404() {
    let relay = TestApp::start().await;
    relay
        .writer
        .append_quietly(&NewEvent {
            body: Vec::new(),
            ..fresh_event()
        })
        .await;

    let response = relay.get("/subscribe/render/events/1/body").await;
    assert_eq!(response.status, 200);
    assert_eq!(response.body.len(), 0);
    assert_eq!(response.header("content-length"), Some("0"));

    for missing in ["2", "0", "-1", "x", "99999999999999999999"] {
        for route in ["", "/body"] {
            let response = relay
                .get(&format!("/subscribe/render/events/{missing}{route}"))
                .await;
            assert_eq!(
                (response.status, response.text().as_str()),
                (404, "unknown event\n"),
                "{missing}"
            );
        }
    }
}

fn keys(json: &serde_json::Value) -> Option<Vec<String>> {
    json.as_object().map(|map| map.keys().cloned().collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn fetched_event_includes_deliveries_and_duplicates() {
    let relay = TestApp::start().await;
    let event = NewEvent {
        provider_id: Some("msg_1"),
        ..signed_event(Some(crate::support::now() - time::Duration::days(3)))
    };
    relay.writer.append_quietly(&event).await;
    relay
        .db
        .client()
        .await
        .batch_execute(
            "insert into subscriptions (id, name, source, url, secret, created_by)
                 values ('sub_1', 'billing', 'render', 'https://example.com/', '', 'test');
             select record_duplicate('render', 1, null);
             insert into deliveries (id, subscription_id, source, sequence, received_at, state,
                     attempts, cycle_attempts, next_attempt_at, due_reason)
                 select 'dlv_1', 'sub_1', 'render', 1, received_at, 'pending', 2, 2,
                     '2026-05-09T12:00:00Z', 'schedule' from events",
        )
        .await
        .expect("a delivery");

    let response = relay.get("/subscribe/render/events/1").await;
    assert_eq!(response.status, 200);
    assert_eq!(response.header("content-type"), Some("application/json"));

    let mut fetched = response.json();
    let deliveries = fetched
        .as_object_mut()
        .and_then(|members| members.shift_remove("deliveries"))
        .expect("deliveries");
    assert_eq!(
        deliveries,
        serde_json::json!([{
            "id": "dlv_1", "subscription_id": "sub_1", "subscription": "billing",
            "state": "pending", "attempts": 2, "next_attempt_at": "2026-05-09T12:00:00Z",
            "completed_at": null, "failure": null, "replaced_by": null
        }])
    );

    let duplicates = fetched
        .as_object_mut()
        .and_then(|members| members.shift_remove("duplicates"));
    let duplicates = duplicates.expect("duplicates");
    assert_eq!(duplicates["count"], 1);
    assert_eq!(duplicates["redelivered_at"], serde_json::json!([]));
    assert!(
        duplicates["latest"][0]
            .as_str()
            .is_some_and(|at| at.ends_with('Z')),
        "{duplicates}"
    );

    // The initial backfill skips the event as stale, so compare with the message of a fresh one.
    relay.writer.append_quietly(&fresh_event()).await;
    let mut stream = relay.listen("/subscribe/render?since=0").await;
    let streamed = stream.next_message(TIMEOUT).await.json();
    assert_eq!(keys(&fetched), keys(&streamed));
    assert_eq!(fetched["provider_id"], "msg_1");
    assert_eq!(fetched["sequence"], 1);
}
