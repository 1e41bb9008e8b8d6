//! Creates tokens and invites, and tries what they allow.

use hooks_testkit::http::get;
use hooks_testkit::relay::{Program, Relay};
use serde_json::{Value, json};

pub const SOURCES: &str = "
  one: {verifier: generic_api_key, secret: KEY}
  two: {verifier: generic_api_key, secret: KEY}
  shop: {verifier: publish}
";

pub async fn create(relay: &Relay, token: &str, path: &str, kind: &str, scope: &str) -> Value {
    let new_token = relay
        .call(
            token,
            "POST",
            path,
            json!({"name": kind, "kind": kind, "scopes": [scope]}),
        )
        .await;
    assert_eq!(new_token.status, 201, "{}", new_token.text());
    new_token.json()
}

pub fn plaintext(token: &Value) -> &str {
    token["plaintext"].as_str().expect("a token")
}

pub async fn read_status(relay: &Relay, token: &str, source: &str) -> u16 {
    let path = format!("/subscribe/{source}/events");
    get(
        relay.address(Program::Subscribe),
        &path,
        &[("Authorization", &format!("Bearer {token}"))],
    )
    .await
    .status
}

pub async fn invite_admin(relay: &Relay, token: &str) -> Value {
    relay
        .call(token, "POST", "/api/invites", json!({"role": "admin"}))
        .await
        .json()
}

/// The sources among `one` and `two` that a token reads, on which all services must agree.
pub async fn readable_sources(relay: &Relay, token: &str) -> Vec<&'static str> {
    let mut readable = Vec::new();
    for source in ["one", "two"] {
        let is_streamed = read_status(relay, token, source).await == 200;
        for path in ["/api/sources", "/sources"] {
            let response = relay.get(token, &format!("{path}/{source}")).await;
            assert_eq!(response.status == 200, is_streamed, "{path}/{source}");
        }
        if is_streamed {
            readable.push(source);
        }
    }
    readable
}
