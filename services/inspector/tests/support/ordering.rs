//! Events and subscriptions with ordering keys.

use super::test_app::{As, Stored, TestApp};
use serde_json::{Value, json};

const LOOPBACK: &str = "push: {allow_destinations: [loopback]}";
pub const SUBSCRIPTIONS: &str = "/api/subscriptions";

/// Starts an inspector with an event of `alpha` for each body. Also returns an administrator's
/// token.
pub async fn with_events(bodies: &[&str]) -> (TestApp, String) {
    let app = TestApp::open_with(LOOPBACK).await;
    let headers = &[
        ("X-Api-Key", "hunter2"),
        ("X-Original-Uri", "/?token=hunter2"),
        ("X-Tenant", "acme"),
    ];
    for body in bodies {
        app.store(
            "alpha",
            "1 hour",
            &[Stored {
                body: body.as_bytes(),
                headers,
                ..Stored::default()
            }],
        )
        .await;
    }

    let admin = app.admin_token().await;
    (app, admin)
}

pub async fn subscribe(app: &TestApp, admin: &str, key: Value) -> Value {
    let new = json!({"source": "alpha", "url": "http://127.0.0.1:9/", "ordering_key": key});
    app.call(As::Token(admin), "POST", SUBSCRIPTIONS, new)
        .await
        .json()
}
