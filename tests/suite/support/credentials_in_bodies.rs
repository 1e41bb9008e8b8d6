//! A source of Microsoft Graph, whose credential is in the body.

use super::reusable_credentials::DOOR;
use super::{KEY, whole_relay};
use hooks_testkit::http::{RawResponse, get};
use hooks_testkit::relay::{Program, Relay};
use serde_json::json;

pub const GRAPH: &str = "  graph: {verifier: microsoft_graph, secret: KEY}";
/// `body.value.clientState^=key`, which is true.
pub const GUESS: &str = "body.value.clientState%5E%3Dkey";

pub fn notification() -> String {
    json!({"value": [{"clientState": KEY, "changeType": "created", "id": "mail-1"}]}).to_string()
}

pub async fn graph_relay() -> Relay {
    let relay = whole_relay(&format!("{DOOR}\n{GRAPH}")).await;
    let headers = [("Content-Type", "application/json")];
    let response = relay
        .post("graph", &headers, notification().as_bytes())
        .await;
    assert_eq!(response.status, 202);
    relay
}

pub async fn from_subscribe(relay: &Relay, token: &str, path: &str) -> RawResponse {
    let bearer = format!("Bearer {token}");
    let headers = [("Authorization", bearer.as_str())];
    get(
        relay.address(Program::Subscribe),
        &format!("/subscribe{path}"),
        &headers,
    )
    .await
}

#[track_caller]
pub fn assert_needs_scope(response: &RawResponse, path: &str) {
    let text = response.text();
    assert_eq!(response.status, 403, "{path}: {text}");
    assert!(text.contains("credential in the body"), "{path}: {text}");
}
