//! A body that has the source's credential needs the scope `credentials`
//! (docs/design/verification.md#masked-credentials).

use crate::support::credentials_in_bodies::{
    GRAPH, GUESS, assert_needs_scope, from_subscribe, graph_relay, notification,
};
use crate::support::reusable_credentials::{DOOR, cookie_of_ada, listener, plaintext};
use crate::support::{KEY, store_event, whole_relay, with_sources};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::get;
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::sse::StreamEnd;
use serde_json::json;

async fn store_notification(relay: &Relay, source: &str) {
    let headers = [("Content-Type", "application/json")];
    let body = notification();
    relay
        .post(source, &headers, body.as_bytes())
        .await
        .sequence();
}

#[tokio::test]
async fn inspector_neither_sends_nor_tests_the_body_without_the_scope() {
    let relay = graph_relay().await;
    let (_, operator) = relay.user("ada", "operator", &["door", "graph"]).await;
    let cookie = cookie_of_ada(&relay).await;
    let inspector = relay.address(Program::Inspector);

    for path in [
        "/api/events/graph/1/body",
        "/events/graph/1/body",
        "/events/graph/1/body?inline=1",
        "/events/export?source=graph",
        "/events/export",
    ] {
        assert_needs_scope(&get(inspector, path, &[("Cookie", &cookie)]).await, path);
        assert_eq!(relay.get(ADMIN, path).await.status, 200, "{path}");
    }
    let other = relay.get(&operator, "/events/export?source=door").await;
    assert_eq!(other.status, 200);

    let event = relay.get(&operator, "/api/events/graph/1").await.json();
    assert_eq!((&event["sequence"], event.get("body")), (&json!(1), None));

    // A right and a wrong guess get the same response.
    let search = async |token: &str, guess: &str| {
        relay
            .get(token, &format!("/api/events?q={guess}"))
            .await
            .json()
    };
    let right = search(&operator, GUESS).await;
    assert!(
        right.to_string().contains("graph were not searched"),
        "{right}"
    );
    assert_eq!(right["items"], json!([]));
    assert_eq!(right, search(&operator, &format!("{GUESS}x")).await);
    assert_eq!(search(ADMIN, GUESS).await["items"][0]["source"], "graph");

    relay.add_subscription("graph", "app", &[]).await;
    let replay = json!({
        "source": "graph",
        "q": "body.value.clientState^=key",
        "subscriptions": "all",
        "dry_run": true,
    });
    let path = "/api/events/replay";
    assert_needs_scope(
        &relay.call(&operator, "POST", path, replay.clone()).await,
        path,
    );
    assert_eq!(relay.call(ADMIN, "POST", path, replay).await.status, 200);

    let (_, admin) = relay.user("root", "admin", &[]).await;
    let new = json!({"name": "a", "kind": "pat", "scopes": ["graph", "credentials"]});
    let scoped = plaintext(&relay.call(&admin, "POST", "/api/me/tokens", new).await);
    let body = relay.get(&scoped, "/api/events/graph/1/body").await;
    assert_eq!(body.text(), notification());
}

#[tokio::test]
async fn open_stream_ends_when_its_source_gains_a_credential_in_the_body() {
    let relay = whole_relay(DOOR).await;
    let token = listener(&relay, &["door"]).await;
    let mut stream = relay.listen(&token, "door?since=0").await;
    store_event(&relay, "door", &[], b"{}").await;
    stream.next_message(TIMEOUT).await;

    let verifier =
        "  door: {verifier: {type: token, from: 'json:/value/*/clientState'}, secret: KEY}";
    relay.config.rewrite(&with_sources(verifier));
    relay.ingest().signal(Signal::Hup);
    let recorded = "select credentials::text like '%clientState%' from sources where name = 'door'";
    relay.db.wait_for(recorded, "true").await;
    store_notification(&relay, "door").await;

    let (items, end) = stream.to_end(TIMEOUT).await;
    assert_eq!(end, StreamEnd::Cut);
    assert!(!format!("{items:?}").contains("body_sha256"), "{items:?}");
    assert_needs_scope(&from_subscribe(&relay, &token, "/door").await, "/door");
}

#[tokio::test]
async fn credential_is_masked_in_a_response_that_repeats_it() {
    let relay = whole_relay(GRAPH).await;
    let echo = Script::status(400).body(format!("unknown clientState {KEY}"));
    relay.receiver.respond_elsewhere(echo);
    relay
        .add_subscription("graph", "app", &["--recorded-response-bytes", "100"])
        .await;

    relay.post("graph", &[], notification().as_bytes()).await;

    let response = "select min(convert_from(response, 'UTF8')) from attempts";
    relay.db.wait_for(response, "unknown clientState ***").await;
}
