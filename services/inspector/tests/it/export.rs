//! The download of the list of events.

use crate::support::test_app::{As, Browser, Stored, TestApp};
use serde_json::{Value, json};

/// Exports the events that match a query, and parses each line.
async fn download(app: &TestApp, browser: &Browser, query: &str) -> Vec<Value> {
    let response = app
        .get(As::Browser(browser), &format!("/events/export?{query}"))
        .await;
    assert!(
        response.status == 200 && response.complete,
        "{}",
        response.text()
    );

    response
        .text()
        .lines()
        .map(|line| serde_json::from_str(line).expect(line))
        .collect()
}

#[tokio::test]
async fn download_has_the_events_of_the_list_with_credentials_masked() {
    let app = TestApp::open().await;
    let headers = [
        ("X-Twice", "a"),
        ("Authorization", "Bearer hunter2"),
        ("x-twice", "b"),
    ];
    let event = Stored {
        headers: &headers,
        body: b"{\"to\": \"ada\"}\n",
        ..Stored::default()
    };

    // More than one page, on two days.
    app.store("alpha", "2 days", &[event; 205]).await;
    app.store(
        "alpha",
        "1 minute",
        &[
            event,
            Stored {
                body: b"\xff",
                ..event
            },
        ],
    )
    .await;
    app.store("beta", "1 minute", &[event]).await;
    app.db
        .execute(
            "select erase_events(array['alpha'], array[1]::bigint[])",
            &[],
        )
        .await;
    let member = app.user("member", "ada@example.com", &["alpha"]).await;

    let lines = download(&app, &member, "").await;

    let positions: Vec<Value> = lines
        .iter()
        .map(|line| json!([line["source"], line["sequence"], line["last"]]))
        .collect();
    assert_eq!(
        positions,
        (2..=207)
            .rev()
            .map(|n| json!(["alpha", n, n == 2]))
            .collect::<Vec<_>>()
    );
    assert_eq!(lines[0]["body"], Value::Null);
    assert_eq!(lines[0]["body_base64"], "/w==");
    assert_eq!(lines[1]["body"], "{\"to\": \"ada\"}\n");
    assert_eq!(
        lines[1]["headers"],
        json!([["X-Twice", "a"], ["Authorization", "***"], ["x-twice", "b"]])
    );
    assert_eq!(lines[1]["path"], "/ingest/alpha?token=***&n=0");

    assert_eq!(download(&app, &member, "q=ada&last=1h").await.len(), 1);
    assert!(download(&app, &member, "source=beta").await.is_empty());

    let audited = "select count(*) from audit
        where action = 'event.export' and actor = 'ada@example.com'
            and details::text not like '%ada%'";
    app.db.wait_for(audited, "3").await;

    let response = app
        .get(As::Browser(&member), "/events/export?q=a+or+b")
        .await;
    assert_eq!(response.status, 400);
}
