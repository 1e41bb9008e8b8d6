//! Sources with reusable credentials, and readers who must not get them.

use super::KEY;
use hooks_testkit::http::{RawResponse, get};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::sign;
use serde_json::{Value, json};

pub const DOOR: &str = "  door: {verifier: generic_api_key, secret: KEY}";
pub const COOKIE: (&str, &str) = ("Cookie", "session=of-a-browser");

pub async fn listener(relay: &Relay, scopes: &[&str]) -> String {
    let created = relay
        .call(
            ADMIN,
            "POST",
            "/api/tokens",
            json!({"name": "a", "scopes": scopes}),
        )
        .await;
    plaintext(&created)
}

/// The token in the response to its creation.
pub fn plaintext(response: &RawResponse) -> String {
    response.json()["plaintext"]
        .as_str()
        .expect("a token")
        .to_owned()
}

pub async fn read(relay: &Relay, token: &str, path: &str) -> RawResponse {
    let path = format!("/subscribe/{path}");
    let bearer = format!("Bearer {token}");
    let response = get(
        relay.address(Program::Subscribe),
        &path,
        &[("Authorization", &bearer)],
    )
    .await;
    assert_eq!(response.status, 200, "{path}: {}", response.text());
    response
}

/// The key in the first event of `door`, as this token gets it.
pub async fn key_for(relay: &Relay, token: &str) -> Value {
    read(relay, token, "door/events/1").await.json()["headers"]["X-Api-Key"].clone()
}

/// Signs in, and returns the value for `Cookie`.
pub async fn cookie_of_ada(relay: &Relay) -> String {
    relay.sign_in("ada").await.cookies().join("; ")
}

pub fn assert_masked(text: &str) {
    assert!(
        text.contains("***") && !text.contains(KEY) && !text.contains("of-a-browser"),
        "{text}"
    );
}

/// The HMAC of a text with [`KEY`], in hexadecimal digits.
pub fn hmac_of(text: &str) -> String {
    let headers = sign::github(KEY, "1", "push", text.as_bytes());
    let signature = headers
        .iter()
        .find_map(|(_, value)| value.strip_prefix("sha256="));
    signature.expect("a signature").to_owned()
}
