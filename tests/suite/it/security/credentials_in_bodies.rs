//! A body that has the source's credential needs the scope `credentials`
//! (docs/design/verification.md#masked-credentials).

use crate::support::KEY;
use crate::support::credentials_in_bodies::{
    GUESS, assert_needs_scope, from_subscribe, graph_relay, notification,
};
use crate::support::reusable_credentials::{listener, read};
use hooks_testkit::TIMEOUT;

#[tokio::test]
async fn subscribe_neither_sends_nor_tests_the_body_without_the_scope() {
    let relay = graph_relay().await;
    let plain = listener(&relay, &["door", "graph"]).await;
    let trusted = listener(&relay, &["graph", "credentials"]).await;
    let (_, member) = relay.user("ada", "member", &["door", "graph"]).await;

    for token in [&plain, &member] {
        for path in [
            "/graph/events/1",
            "/graph/events/1/body",
            "/graph/export",
            &format!("/graph/events?q={GUESS}"),
            &format!("/graph/events?where={GUESS}"),
            "/graph?since=0",
            "?source=door&source=graph",
        ] {
            assert_needs_scope(&from_subscribe(&relay, token, path).await, path);
        }

        for (query, count) in [("type%3Dcreated", 1), ("mail-1", 1), (KEY, 0)] {
            let list = read(&relay, token, &format!("graph/events?q={query}")).await;
            assert_eq!(list.json()["items"].as_array().map(Vec::len), Some(count));
        }
    }

    let mut stream = relay.listen(&trusted, "graph?since=0").await;
    assert_eq!(stream.next_message(TIMEOUT).await.sequence(), 1);
    let body = read(&relay, &trusted, "graph/events/1/body").await;
    assert_eq!(body.text(), notification());

    let shown = relay
        .hooksctl(&plain)
        .run(&["events", "show", "graph/1"])
        .await;
    assert!(shown.stderr.contains("scope `credentials`"), "{shown:?}");
    assert!(!shown.stderr.contains("needs this source"), "{shown:?}");
}
