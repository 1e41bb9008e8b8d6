//! Tests that a form which is shown again keeps what was typed and chosen, including its secrets.

use crate::support::event_pages::{open, subscribe};
use crate::support::open_form::OpenForm;
use crate::support::source_pages::assert_has;
use crate::support::test_app::{As, Browser, TestApp};
use serde_json::{Value, json};

/// The names of the settings that differ from these. A dry run compares secrets too.
async fn differing(app: &TestApp, ada: &Browser, id: &str, settings: Value) -> Value {
    let path = format!("/api/subscriptions/{id}?dry_run=true");
    let response = app.call(As::Browser(ada), "PATCH", &path, settings).await;
    response.json()["changed"].take()
}

#[tokio::test]
async fn typed_secrets_survive_rejections_and_previews() {
    let (app, ada) = open(&["a"]).await;
    let id = subscribe(&app, &ada, "shop", "latest").await;
    let page = format!("/subscriptions/{id}/settings");
    let form = OpenForm::open(&app, &ada, &page, &format!("/subscriptions/{id}/change"))
        .await
        .with("basic_auth.username", "relay")
        .with("basic_auth.password", "hunter2")
        .with("headers", "X-A: hunter2-a\r\nX-B: hunter2-b\r\nhunter2-c")
        .with("timeout", "10");

    let rejected = form.submit(400).await;
    assert_eq!(form.again(&rejected).value("timeout"), "10");
    let preview = format!("/subscriptions/{id}/try");
    let previewed = form.again(&rejected).submit_to(&preview, 200).await;
    for page in [rejected.text(), previewed.text()] {
        assert!(!page.contains("hunter2"), "{page}");
    }

    let form = form.again(&previewed).with("timeout", "10s");
    assert_eq!(form.value("headers"), "X-A: ***\r\nX-B: ***\r\n***\r\n");
    let form = form.with("headers", "X-C: c\r\nX-B: ***");
    form.submit(303).await;

    let expected = json!({
        "basic_auth": {"username": "relay", "password": "hunter2"},
        "headers": {"X-B": "hunter2-b", "X-C": "c"},
    });
    assert_eq!(differing(&app, &ada, &id, expected).await, json!([]));
}

#[tokio::test]
async fn new_subscription_keeps_its_password_for_its_own_session_only() {
    let (app, ada) = open(&["a"]).await;
    let form = OpenForm::open(&app, &ada, "/subscriptions/new", "/subscriptions")
        .await
        .with("url", "ftp://127.0.0.1:9/")
        .with("basic_auth.username", "relay")
        .with("basic_auth.password", "hunter2")
        .with("renew_signatures", "");
    let form = form.again(&form.submit(400).await);

    let bob = app.user("admin", "bob@example.com", &[]).await;
    let kept = "kept.basic_auth.password";
    let copied = [(kept, form.value(kept))];
    let refused = app.form(Some(&bob), "/subscriptions", &copied).await;
    assert_has(&refused.text(), &["this form is outdated"]);

    form.with("url", "http://127.0.0.1:9/").submit(200).await;
    let row = app.db.query_one("select id from subscriptions", &[]).await;
    let expected = json!({
        "basic_auth": {"username": "relay", "password": "hunter2"},
        "renew_signatures": false,
    });
    assert_eq!(differing(&app, &ada, row.get(0), expected).await, json!([]));
}
