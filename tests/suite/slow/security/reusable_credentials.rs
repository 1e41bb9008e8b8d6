//! Reading events does not give the right to send them
//! (docs/design/verification.md#masked-credentials).

use crate::support::reusable_credentials::{
    COOKIE, DOOR, assert_masked, cookie_of_ada, hmac_of, key_for, listener, plaintext, read,
};
use crate::support::{KEY, store_event, whole_relay, with_sources};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{RawResponse, get};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use serde_json::{Value, json};

/// Creates a token that belongs to the user of `token`.
async fn create_own_token(relay: &Relay, token: &str, kind: &str, scopes: &[&str]) -> RawResponse {
    let body = json!({"name": "a", "kind": kind, "scopes": scopes});
    relay.call(token, "POST", "/api/me/tokens", body).await
}

#[tokio::test]
async fn only_administrators_grant_and_keep_the_scope_credentials() {
    let relay = whole_relay(DOOR).await;
    store_event(&relay, "door", &[], b"{}").await;
    relay.user("root", "admin", &[]).await;
    let (id, ada) = relay.user("ada", "admin", &[]).await;
    let with_credentials = ["door", "credentials"];

    let lesser = plaintext(&create_own_token(&relay, &ada, "pat", &["account"]).await);
    assert_eq!(key_for(&relay, &lesser).await, "***");
    let response = create_own_token(&relay, &lesser, "listener", &with_credentials).await;
    assert_eq!(response.status, 403);

    let trusted = plaintext(&create_own_token(&relay, &ada, "listener", &with_credentials).await);
    let mut stream = relay.listen(&trusted, "door?since=0").await;
    assert!(stream.next_message(TIMEOUT).await.data.contains(KEY));

    let path = format!("/api/users/{id}");
    let change = json!({"role": "member", "sources": ["door"]});
    assert_eq!(relay.call(ADMIN, "PATCH", &path, change).await.status, 200);
    stream.to_end(TIMEOUT).await;
    assert_eq!(key_for(&relay, &trusted).await, "***");
    let response = create_own_token(&relay, &ada, "listener", &with_credentials).await;
    assert_eq!(response.status, 403);

    let response = relay
        .call(ADMIN, "PATCH", &path, json!({"sources": ["credentials"]}))
        .await;
    assert_eq!(response.status / 100, 4);

    let source = json!({"name": "credentials", "verifier": "github", "secret": KEY});
    let response = relay.call(ADMIN, "POST", "/api/sources", source).await;
    assert!(response.text().contains("reserved"));
}

/// The first message that a new listener of `door` gets with this token.
async fn first_message(relay: &Relay, token: &str) -> Value {
    let mut stream = relay.listen(token, "door?since=0").await;
    stream.next_message(TIMEOUT).await.json()
}

#[tokio::test]
async fn keys_of_an_earlier_and_of_a_later_scheme_are_masked() {
    let relay = whole_relay(DOOR).await;
    store_event(&relay, "door", &[("X-Next", "the-next-key")], b"{}").await;

    let relay = relay
        .restart(&with_sources("  door: {verifier: github, secret: KEY}"))
        .await;
    let token = listener(&relay, &["door"]).await;

    let before = first_message(&relay, &token).await;
    assert_eq!(before["headers"]["X-Api-Key"], "***");
    assert_eq!(before["headers"]["X-Next"], "the-next-key");

    // As ingest does for a new scheme. Subscribe still has the message in memory.
    relay
        .db
        .execute(
            "update sources set credentials = credentials || '{header:X-Next}'",
            &[],
        )
        .await;
    let after = first_message(&relay, &token).await;
    assert_eq!(after["headers"]["X-Next"], "***");
}

#[tokio::test]
async fn response_that_repeats_a_forwarded_key_is_stored_without_it() {
    let relay = whole_relay(DOOR).await;
    relay.receiver.respond(
        "/echo",
        Script::status(200).body("got key-of-the-source and of-a-browser"),
    );
    relay
        .add_subscription(
            "door",
            "echo",
            &["--forward-credentials", "--recorded-response-bytes", "200"],
        )
        .await;

    store_event(&relay, "door", &[COOKIE], b"{}").await;
    relay
        .db
        .wait_for("select count(*) from attempts", "1")
        .await;
    let id: String = relay
        .db
        .query_one("select id from deliveries", &[])
        .await
        .get(0);

    let delivery = relay
        .get(ADMIN, &format!("/api/deliveries/{id}"))
        .await
        .text();
    assert!(delivery.contains("got *** and ***"), "{delivery}");
}

#[tokio::test]
async fn credential_in_a_body_is_exact_with_the_scope_masked_on_pages_and_warned_of() {
    let relay = whole_relay(&format!(
        "{DOOR}\n  graph: {{verifier: microsoft_graph, secret: KEY}}"
    ))
    .await;
    let body = json!({"value": [{"clientState": KEY, "changeType": "created"}]}).to_string();
    for _ in 0..2 {
        store_event(&relay, "graph", &[], body.as_bytes()).await;
    }
    let (id, _) = relay.user("ada", "member", &["graph"]).await;
    let token = listener(&relay, &["graph", "credentials"]).await;

    assert_eq!(
        read(&relay, &token, "graph/events/1/body").await.text(),
        body
    );

    let cookie = cookie_of_ada(&relay).await;
    for page in ["2", "2?view=text", "2?view=curl", "2/compare?with=1"] {
        let path = format!("/events/graph/{page}");
        let shown = get(
            relay.address(Program::Inspector),
            &path,
            &[("Cookie", &cookie)],
        )
        .await;
        // The test's own header has the key, too. Pages mask it by its name.
        assert!(
            shown.status == 200 && !shown.text().contains(KEY),
            "{page}: {}",
            shown.text()
        );
    }

    let create = ["tokens", "add", "--scope", "door,graph"];
    for output in [
        relay.ctl(&create).await,
        relay.try_ctl_on_database(&create).await,
        relay
            .ctl(&["users", "invites", "add", "--scope", "door,graph"])
            .await,
        relay
            .ctl(&["users", "update", &id, "--scope", "door,graph"])
            .await,
    ] {
        assert!(
            output.stderr.contains("warning: Events of graph have"),
            "{}",
            output.stderr
        );
    }
}

#[tokio::test]
async fn token_in_the_field_of_notions_handshake_is_warned_of() {
    let relay = whole_relay(
        "
  kofi: {verifier: {type: token, from: 'json:/verification_token'}, secret: KEY}
  page: {verifier: notion, secret: KEY}",
    )
    .await;
    let body = json!({"verification_token": KEY}).to_string();
    store_event(&relay, "kofi", &[], body.as_bytes()).await;

    let create = ["tokens", "add", "--scope", "kofi,page"];
    for output in [
        relay.ctl(&create).await,
        relay.try_ctl_on_database(&create).await,
    ] {
        assert!(output.stderr.contains("Events of kofi have"), "{output:?}");
        assert!(!output.stderr.contains("Events of page"), "{output:?}");
    }
}

#[tokio::test]
async fn key_that_is_repeated_in_the_path_and_query_is_masked() {
    let relay =
        whole_relay("  door: {verifier: {type: token, from: 'query:key'}, secret: KEY}").await;
    let (_, member) = relay.user("ada", "member", &["door"]).await;
    relay
        .add_subscription("door", "app", &["--preserve-path"])
        .await;

    let target = format!("door/{KEY}?key={KEY}&copy={KEY}&{KEY}=1&page=2");
    relay.post(&target, &[], b"{}").await.sequence();

    assert_masked(&first_message(&relay, &member).await.to_string());
    for path in ["door/events", "door/events/1", "door/export"] {
        assert_masked(&read(&relay, &member, path).await.text());
    }
    for path in ["/api/events?source=door", "/api/events/door/1"] {
        assert_masked(&relay.get(&member, path).await.text());
    }

    let path = "/api/events/completions?source=door&prefix=query.";
    let names = relay.get(&member, path).await.text();
    assert!(names.contains("page") && !names.contains(KEY), "{names}");

    let pushed = &relay.receiver.wait_for(1, TIMEOUT).await[0];
    assert_eq!(
        pushed.header("X-Hooks-Original-Path"),
        Some("/ingest/door/***?page=2")
    );
}

#[tokio::test]
async fn signed_form_field_does_not_vouch_for_json_around_it() {
    let yaml = with_sources("  code: {verifier: gitea, secret: KEY}");
    let relay = Relay::builder(&yaml).start(&[Program::Ingest]).await;
    let signature = hmac_of("{}");

    let headers = [
        ("Content-Type", "application/x-www-form-urlencoded"),
        ("X-Gitea-Signature", &signature),
    ];

    for (body, is_accepted) in [
        ("payload=%7B%7D", true),
        (r#"{"ref":"forged","a":"&payload=%7B%7D&"}"#, false),
        ("payload=%7B%7D&payload=forged", false),
    ] {
        let response = relay.post("code", &headers, body.as_bytes()).await;
        assert_eq!(response.status == 200, is_accepted, "{body}");
    }
}
