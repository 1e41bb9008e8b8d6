//! Tests previews of scripts, in the API and in the form.

use crate::support::event_pages::{open, subscribe};
use crate::support::script_preview::{SCRIPT, use_inspector_for_scripts};
use crate::support::test_app::{As, Stored};
use serde_json::{Value, json};

#[tokio::test]
async fn preview_shows_results_and_logs_of_matching_events_without_credentials() {
    use_inspector_for_scripts();
    let (app, ada) = open(&["old", "broken", "unwanted", "excluded"]).await;
    let headers = [
        ("Authorization", "hunter2"),
        ("X-Hub-Signature-256", "sha256=00"),
        ("X-Plain", "1"),
    ];
    let paid = Stored {
        kind: Some("paid"),
        headers: &headers,
        body: br#"{"id":7}"#,
        ..Stored::default()
    };
    app.store("alpha", "1 minute", &[paid]).await;

    let path = format!(
        "/api/subscriptions/{}",
        subscribe(&app, &ada, "shop", "latest").await
    );
    let settings = json!({
        "transform": SCRIPT, "where": "type!=excluded", "headers": {"X-Api-Key": "hunter2"},
        "forward_credentials": true, "preserve_path": true, "url": "http://127.0.0.1:9/hook",
    });
    let saved = app.call(As::Browser(&ada), "PATCH", &path, settings).await;
    assert_eq!(saved.status, 200, "{}", saved.text());

    let response = app
        .call(
            As::Browser(&ada),
            "POST",
            &format!("{path}/preview"),
            Value::Null,
        )
        .await;

    let text = response.text();
    let events = response.json()["events"].clone();
    assert!(
        !text.contains("hunter2") && !text.contains("s3cret"),
        "{text}"
    );
    let outcomes: Vec<_> = events
        .as_array()
        .expect("events")
        .iter()
        .map(|e| &e["result"]["outcome"])
        .collect();
    assert_eq!(outcomes, ["send", "cancel", "error"], "{text}");

    let sent = &events[0]["result"];
    assert_eq!(sent["url"], "http://127.0.0.1:9/hook?n=0");
    assert!(
        sent["body"]
            .as_str()
            .is_some_and(|body| body.starts_with(r#"{"id":7,"headers":{"#)),
        "{text}"
    );
    let headers = sent["headers"].to_string().to_lowercase();
    assert!(
        headers.contains("x-plain") && !headers.contains("signature"),
        "{text}"
    );

    assert!(
        events[2]["result"]["message"]
            .as_str()
            .is_some_and(|why| why.contains("line 3")),
        "{text}"
    );
    assert_eq!(events[2]["logs"], json!(["saw broken"]));

    let queued = "select (select count(*) from deliveries) + (select count(*) from attempts)";
    assert_eq!(app.db.query_one(queued, &[]).await.get::<_, i64>(0), 0);
}
