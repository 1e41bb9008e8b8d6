//! Tests the sections of the subscription forms for headers, authorization and certificates, and
//! what members see.

use crate::support::destination_form::create;
use crate::support::event_pages::open;
use crate::support::test_app::{As, Browser, TestApp};
use serde_json::{Value, json};

async fn settings(app: &TestApp, ada: &Browser, id: &str) -> Value {
    app.get(As::Browser(ada), &format!("/api/subscriptions/{id}"))
        .await
        .json()
}

/// Submits the settings form, and returns the settings afterwards.
async fn change(app: &TestApp, ada: &Browser, id: &str, fields: &[(&str, &str)]) -> Value {
    let response = app
        .form(Some(ada), &format!("/subscriptions/{id}/change"), fields)
        .await;
    assert_eq!(response.status, 303, "{}", response.text());

    settings(app, ada, id).await
}

#[tokio::test]
async fn form_keeps_replaces_and_removes_credentials() {
    let (app, ada) = open(&["a"]).await;
    let id = create(&app, &ada).await;

    let page = app
        .get(As::Browser(&ada), &format!("/subscriptions/{id}/settings"))
        .await
        .text();
    assert!(
        page.contains("X-Api-Key: ***\nX-Tenant: ***") && !page.contains("hunter2"),
        "{page}"
    );

    let kept = change(
        &app,
        &ada,
        &id,
        &[
            ("headers", "X-Tenant: ***"),
            ("basic_auth.username", "other"),
            ("basic_auth.password", "***"),
        ],
    )
    .await;
    assert_eq!(kept["headers"], json!({"X-Tenant": "***"}));
    assert_eq!(
        kept["basic_auth"],
        json!({"username": "other", "password": "***"})
    );
    assert_eq!(kept["preserve_path"], true);

    let replaced = change(
        &app,
        &ada,
        &id,
        &[
            ("headers", ""),
            ("remove.basic_auth", "true"),
            ("oauth2.token_url", "http://127.0.0.1:9/token"),
            ("oauth2.client_id", "relay"),
            ("oauth2.client_secret", "hunter2"),
            ("oauth2.scopes", "read write"),
            ("oauth2.params", "audience=a=b"),
            ("oauth2.client_auth", ""),
        ],
    )
    .await;
    assert_eq!(replaced["encrypted_names"], json!(["oauth2"]));
    assert_eq!(replaced["oauth2"]["scopes"], json!(["read", "write"]));
    assert_eq!(replaced["oauth2"]["params"], json!({"audience": "***"}));

    let elsewhere = [
        ("url", "http://127.0.0.1:10/"),
        ("oauth2.client_secret", "***"),
    ];
    let rejected = app
        .form(
            Some(&ada),
            &format!("/subscriptions/{id}/change"),
            &elsewhere,
        )
        .await;
    assert_eq!(
        rejected.status,
        400,
        "a new origin requires the secret again: {}",
        rejected.text()
    );
}
