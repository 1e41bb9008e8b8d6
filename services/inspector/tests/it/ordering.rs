//! Tests ordering keys without a worker: the setting, its preview, replays, and what a waiting
//! delivery says.

use crate::support::ordering::{SUBSCRIPTIONS, subscribe, with_events};
use crate::support::test_app::{As, TestApp};
use serde_json::{Value, json};

/// Asserts that the subscription at `path` accepts neither a malformed key nor `ordered` with a
/// key.
async fn assert_invalid_keys_are_rejected(app: &TestApp, admin: &str, path: &str) {
    let keys = json!([
        "",
        "a=b",
        "a b",
        "a,b",
        "a..b",
        "a\0",
        7,
        [],
        ["a", "b", "c", "d", "e"]
    ]);
    let changes = keys
        .as_array()
        .expect("a list")
        .iter()
        .map(|key| json!({"ordering_key": key}));

    for change in changes.chain([json!({"ordered": true})]) {
        let response = app
            .call(As::Token(admin), "PATCH", path, change.clone())
            .await;
        assert!((400..500).contains(&response.status), "{change}");
        assert!(response.text().contains("ordering_key"), "{change}");
    }
}

#[tokio::test]
async fn key_is_checked_and_tried_on_recent_events() {
    let with_key = [
        r#"{"a": 7}"#,
        r#"{"a": "", "b": "7"}"#,
        r#"[{"a": 7}, {"a": "7"}]"#,
        r#"{"a": 7.0, "b": 7}"#,
    ];
    let without = [
        r#"[{"a": 1, "b": 3}, {"a": 2, "b": 3}]"#,
        r#"{"a": null, "b": true}"#,
        r#"{"a": {}}"#,
        "text",
    ];
    let (app, admin) = with_events(&[with_key, without].concat()).await;

    let created = subscribe(&app, &admin, json!(["a", "b", "typo"])).await;
    assert_eq!(
        created["key_preview"],
        json!({"checked": 8, "with_key": 4, "different": 2, "missing": ["typo"]})
    );
    assert!(
        created["warnings"].to_string().contains("`typo`"),
        "{created}"
    );

    let id = created["id"].as_str().expect("an id");
    let path = format!("{SUBSCRIPTIONS}/{id}");
    let dry_run = format!("{path}?dry_run=true");
    let tried = app
        .call(
            As::Token(&admin),
            "PATCH",
            &dry_run,
            json!({"ordering_key": "a"}),
        )
        .await
        .json();
    assert_eq!(tried["key_preview"]["with_key"], 3, "{tried}");

    assert_invalid_keys_are_rejected(&app, &admin, &path).await;

    let ada = app.user("admin", "ada@example.com", &[]).await;
    for (action, text, says, stored) in [
        (
            "try",
            "a",
            "3 of the last 8 events have a key (2 different ones).",
            json!(["a", "b", "typo"]),
        ),
        ("try", "a=b", "is not a field", json!(["a", "b", "typo"])),
        (
            "change",
            "a, b",
            "4 of the last 8 events have a key",
            json!(["a", "b"]),
        ),
        ("change", " ", "", Value::Null),
    ] {
        let mut response = app
            .form(
                Some(&ada),
                &format!("/subscriptions/{id}/{action}"),
                &[("ordering_key", text)],
            )
            .await;
        if let Some(settings) = response.header("location") {
            response = app.get(As::Browser(&ada), settings).await;
        }

        let page = response.text();
        assert!(page.contains(says), "{page}");
        assert_eq!(
            app.get(As::Token(&admin), &path).await.json()["ordering_key"],
            stored
        );
    }

    let new = [
        ("source", "alpha"),
        ("url", "http://127.0.0.1:9/"),
        ("name", "second"),
        ("ordering_key", "typo"),
    ];
    let page = app.form(Some(&ada), "/subscriptions", &new).await.text();
    assert!(
        page.contains("no recent event has a key") && page.contains("check the field"),
        "{page}"
    );
}
