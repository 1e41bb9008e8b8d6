//! The permission check lets in exactly the callers that the table of routes names.

use crate::support::access::{Credential, assert_gates};
use crate::support::test_app::{As, TestApp};
use hooks_inspector::http::route::Route;
use hooks_inspector::routes::table;

#[tokio::test]
async fn each_kind_of_route_accepts_exactly_its_callers() {
    let kind = |route: &Route| (route.access, route.is_page(), route.changes());

    let mut examples: Vec<&Route> = Vec::new();
    for route in table() {
        if examples.iter().all(|example| kind(example) != kind(route)) {
            examples.push(route);
        }
    }
    assert_gates(examples, &Credential::ALL).await;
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
