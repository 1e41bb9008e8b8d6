//! Tries every route of the table with every kind of caller.

use crate::support::access::{Credential, assert_gates};
use crate::support::test_app::{As, TestApp};
use hooks_inspector::routes::table;

#[tokio::test]
async fn every_route_that_is_not_public_rejects_invalid_credentials() {
    assert_gates(table().iter().collect(), &[Credential::Invalid]).await;
}

#[tokio::test]
async fn every_route_accepts_exactly_the_listener_tokens_in_the_table() {
    assert_gates(table().iter().collect(), &[Credential::Listener]).await;
}

#[tokio::test]
async fn every_route_accepts_exactly_the_personal_tokens_in_the_table() {
    assert_gates(table().iter().collect(), &[Credential::Personal]).await;
}

#[tokio::test]
async fn every_route_accepts_exactly_the_sessions_in_the_table() {
    assert_gates(table().iter().collect(), &[Credential::Session]).await;
}

#[tokio::test]
async fn unknown_paths_and_methods_are_rejected() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;

    for path in [
        "/api",
        "/api/",
        "/api/nothing",
        "/api/tokens/",
        "/.git/config",
        "/assets/../Cargo.toml",
        "/%2e%2e/etc/passwd",
    ] {
        let response = app.get(As::Token(&admin), path).await;
        assert_eq!(response.status, 404, "{path}: {}", response.text());
    }

    let response = app
        .call(
            As::Token(&admin),
            "DELETE",
            "/api/tokens",
            serde_json::Value::Null,
        )
        .await;

    assert_eq!(response.status, 405, "{}", response.text());
    assert_eq!(
        response.header("allow"),
        Some("GET, HEAD, POST"),
        "{}",
        response.text()
    );
    assert_eq!(response.json()["error"]["code"], "method_not_allowed");
}
