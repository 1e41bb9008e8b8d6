//! Streams and lists of the events that match a filter.

use crate::support::filters::{CHECKS, PAID, next_events, until_notice, with_type};
use crate::support::{TestApp, sequences};
use hooks_testkit::TIMEOUT;
use hooks_testkit::sse::Message;
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn list_continues_after_the_events_that_one_request_checks() {
    let relay = TestApp::start().await;
    relay.writer.append_quietly(&with_type("paid")).await;
    for _ in 0..1_000 {
        relay.writer.append_quietly(&with_type("other")).await;
    }

    let mut page = relay
        .get("/subscribe/render/events?where=type=paid")
        .await
        .json();
    assert_eq!(page["items"], json!([]));

    while page["items"] == json!([]) {
        let next = page["next"].as_str().expect("another page");
        assert!(next.ends_with("&where=type%3Dpaid"), "{next}");
        page = relay.get(next).await.json();
    }
    assert_eq!(page["items"][0]["sequence"], json!(1));
    assert_eq!(page["next"], json!(null));
}

#[tokio::test(flavor = "multi_thread")]
async fn notices_are_fewer_than_the_events_that_they_cover() {
    let relay = TestApp::start().await;
    let mut stream = relay.listen(PAID).await;
    assert_eq!(stream.next_message(TIMEOUT).await.sequence(), 0);

    for _ in 0..300 {
        relay.writer.append_quietly(&with_type("other")).await;
    }

    let mut notices: Vec<Message> = Vec::new();
    while notices.last().is_none_or(|notice| notice.sequence() < 300) {
        notices.push(stream.next_message(TIMEOUT).await);
    }

    let counts: u64 = notices
        .iter()
        .filter_map(|notice| notice.json()["count"].as_u64())
        .sum();
    assert_eq!(counts, 300);
    assert!(notices.len() < 100, "{} notices", notices.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn listeners_with_equal_filters_share_the_check_of_an_event() {
    let relay = TestApp::start().await;
    let json = "/subscribe/render?where=%7B%22type%22%3A%20%22paid%22%7D";
    let mut streams = Vec::new();
    for path in [
        PAID,
        PAID,
        json,
        "/subscribe/render?where=type=other",
        "/subscribe/render",
    ] {
        streams.push(relay.listen(path).await);
    }

    // The last listener has no notice that says when it is connected.
    relay
        .wait_metric(
            "hooks_subscribe_listeners{source=\"render\"}",
            |listeners| listeners == 5.0,
        )
        .await;

    for kind in ["paid", "other", "paid", "last"] {
        relay.writer.append(&with_type(kind)).await;
    }

    for stream in &mut streams[..3] {
        assert_eq!(next_events(stream, 2).await, [1, 3]);
        assert_eq!(until_notice(stream, 4).await, 1);
    }
    assert_eq!(next_events(&mut streams[3], 1).await, [2]);
    until_notice(&mut streams[3], 4).await;
    assert_eq!(sequences(&mut streams[4], 4).await, [1, 2, 3, 4]);
    assert_eq!(relay.metric(CHECKS).await, 8.0, "four events, two filters");
}
