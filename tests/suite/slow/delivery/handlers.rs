//! Handlers that expect to talk to their provider directly.

use crate::support::pages::page;
use crate::support::{KEY, whole_relay};
use hooks_testkit::relay::ADMIN;
use hooks_testkit::{TIMEOUT, sign};
use serde_json::json;

#[tokio::test]
async fn retry_headers_of_the_provider_are_stored_but_reach_no_handler() {
    let relay = whole_relay("  chat: {verifier: slack, secret: KEY}").await;
    relay.add_subscription("chat", "app", &[]).await;
    let url = relay.receiver.url("/forward");
    let forward = ["forward", "chat", "--to", &url, "--after", "0"];
    let _forward = relay.hooksctl(ADMIN).launch(&forward).start();

    let body = br#"{"type": "event_callback", "event_id": "Ev1"}"#;
    let mut headers = sign::slack(KEY, sign::now(), body);
    headers.push(("X-Slack-Retry-Num".into(), "1".into()));
    headers.push(("x-slack-retry-reason".into(), "http_timeout".into()));
    assert_eq!(relay.post_signed("chat", &headers, body).await.status, 200);
    relay.receiver.wait_for(2, TIMEOUT).await;
    relay.ctl(&["replay", "chat/1", "--to", &url]).await;

    for request in relay.receiver.wait_for(3, TIMEOUT).await {
        assert!(request.header("X-Slack-Signature").is_some());
        assert_eq!(request.header("X-Slack-Retry-Num"), None);
        assert_eq!(request.header("X-Slack-Retry-Reason"), None);
    }

    let script = "function handler(webhook) { return webhook; }";
    let id: String = relay
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);
    let path = format!("/api/subscriptions/{id}/preview");
    let preview = relay
        .call(ADMIN, "POST", &path, json!({"transform": script}))
        .await;
    let curl = page(&relay, "/events/chat/1?view=curl").await;
    let (_, command) = curl.split_once("curl -X").expect("a command");
    let (command, _) = command.split_once("localhost:3000").expect("its end");
    for text in [preview.text().to_lowercase(), command.to_lowercase()] {
        assert!(text.contains("x-slack-signature"), "{text}");
        assert!(!text.contains("x-slack-retry"), "{text}");
    }

    let stored = relay.get(ADMIN, "/api/events/chat/1").await.text();
    assert!(stored.contains("X-Slack-Retry-Num"), "{stored}");
}
