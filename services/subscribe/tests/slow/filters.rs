//! Streams and lists of the events that match a filter.

use crate::support::TestApp;
use crate::support::filters::with_type;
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
