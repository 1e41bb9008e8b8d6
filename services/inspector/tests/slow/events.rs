//! Tests the API for events.

use crate::support::events::all;
use crate::support::test_app::{As, Stored, TestApp};
use serde_json::json;

/// A past time, encoded for a query string.
fn hours_ago(hours: i64) -> String {
    let at = time::OffsetDateTime::now_utc() - time::Duration::hours(hours);
    let text = at
        .format(&time::format_description::well_known::Rfc3339)
        .expect("a time");
    text.replace('+', "%2B")
}

#[tokio::test]
async fn events_of_all_sources_are_listed_once_newest_first() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let stored = Stored::with_body(b"{}");
    app.store("alpha", "40 days", &[stored; 3]).await;
    app.store("beta", "2 days", &[stored; 4]).await;
    app.store("alpha", "1 hour", &[stored; 5]).await;
    app.store("beta", "1 hour", &[stored; 5]).await;

    let whole = all(&app, &admin, "/api/events").await;
    assert_eq!(whole.len(), 17);
    for limit in [1, 2, 3, 5, 7] {
        assert_eq!(
            all(&app, &admin, &format!("/api/events?limit={limit}")).await,
            whole,
            "limit {limit}"
        );
    }

    // In the last hour, two events arrived at the same time each. Those are sorted by source.
    assert_eq!(
        whole[..4],
        [
            ("alpha".into(), 8),
            ("beta".into(), 9),
            ("alpha".into(), 7),
            ("beta".into(), 8)
        ]
    );

    let alpha = all(&app, &admin, "/api/events?source=alpha&limit=3").await;
    assert_eq!(
        alpha.iter().map(|(_, n)| *n).collect::<Vec<_>>(),
        [8, 7, 6, 5, 4, 3, 2, 1]
    );

    let between = format!("/api/events?from={}&until={}", hours_ago(72), hours_ago(24));
    assert_eq!(all(&app, &admin, &between).await.len(), 4);
}

#[tokio::test]
async fn list_can_begin_in_the_middle_of_a_day() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let stored = Stored::with_body(b"{}");
    app.store("alpha", "1 hour", &[stored; 50]).await;

    let row = app
        .db
        .query_one("select received_at from events where sequence = 31", &[])
        .await;
    let at: time::OffsetDateTime = row.get(0);
    let text = at
        .format(&time::format_description::well_known::Rfc3339)
        .expect("a time");

    let before = all(&app, &admin, &format!("/api/events?until={text}&limit=7")).await;
    assert_eq!(
        before.iter().map(|(_, n)| *n).collect::<Vec<_>>(),
        (1..=30).rev().collect::<Vec<_>>()
    );

    let since = all(&app, &admin, &format!("/api/events?from={text}&limit=7")).await;
    assert_eq!(
        since.iter().map(|(_, n)| *n).collect::<Vec<_>>(),
        (31..=50).rev().collect::<Vec<_>>()
    );
}

#[tokio::test]
async fn duplicates_are_listed_with_their_event() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    app.store("alpha", "1 minute", &[Stored::default()]).await;
    let page = async || app.get(As::Token(&admin), "/events/alpha/1").await.text();

    let none = app
        .get(As::Token(&admin), "/api/events/alpha/1")
        .await
        .json();
    assert_eq!(
        none["duplicates"],
        json!({"count": 0, "latest": [], "redelivered_at": []})
    );
    assert!(!page().await.contains("Duplicate received"));

    for provider in ["null", "'github'"] {
        app.db
            .query(
                &format!("select record_duplicate('alpha', 1, {provider})"),
                &[],
            )
            .await;
    }

    let duplicates = app
        .get(As::Token(&admin), "/api/events/alpha/1")
        .await
        .json()["duplicates"]
        .take();
    let lengths =
        ["latest", "redelivered_at"].map(|name| duplicates[name].as_array().map(Vec::len));
    assert_eq!(duplicates["count"], 2, "{duplicates}");
    assert_eq!(lengths, [Some(2), Some(1)], "{duplicates}");

    let page = page().await;
    assert!(page.contains("Duplicate received"), "{page}");
    let details = app
        .get(As::Token(&admin), "/events/alpha/1?tab=headers")
        .await
        .text();
    assert!(details.contains("Redelivered"), "{details}");
}

/// A JSON body whose fields follow from `n`.
fn numbered_body(n: usize) -> String {
    format!(
        "{{\"data\":{{\"id\":\"evt-{n}\",\"even\":{},\"tags\":[{{\"k\":{}}}]}}}}",
        n.is_multiple_of(2),
        n % 3
    )
}

#[tokio::test]
async fn events_are_found_by_headers_body_id_and_type() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;

    let bodies: Vec<String> = (0..30).map(numbered_body).collect();
    let push = [("X-GitHub-Event", "push")];
    let other = [("X-GitHub-Event", "issues")];
    let stored: Vec<Stored<'_>> = bodies
        .iter()
        .enumerate()
        .map(|(n, body)| Stored {
            id: (n == 7).then_some("provider-7"),
            kind: (n == 8).then_some("rare.type"),
            headers: if n.is_multiple_of(5) { &push } else { &other },
            body: body.as_bytes(),
        })
        .collect();
    app.store("alpha", "3 days", &stored[..15]).await;
    app.store("beta", "1 hour", &stored[15..]).await;
    app.store("beta", "10 minutes", &[Stored::with_body(b"not json")])
        .await;
    app.indexed().await;

    for (query, count) in [
        ("q=data.id%20=%20evt-7", 1),
        ("q=data.id=evt-777", 0),
        ("q=data.even=true", 15),
        ("q=data.tags[0].k=2%20and%20header.x-github-event=push", 2),
        (
            "q=body.data.id=evt-7%20and%20headers.x-github-event=issues",
            1,
        ),
        ("q=data.id?&last=1h", 0),
        ("q=data.id?&last=2h", 15),
        ("q=provider-7", 1),
        ("provider_id=provider-7", 1),
        ("type=rare.type", 1),
        ("q=header.x-github-event?", 30),
        ("q=data.id?&source=beta", 15),
    ] {
        for limit in [3, 100] {
            let found = all(&app, &admin, &format!("/api/events?{query}&limit={limit}")).await;
            assert_eq!(found.len(), count, "{query}: {found:?}");
        }
    }

    let bad = app.get(As::Token(&admin), "/api/events?q=a+or+b").await;
    assert_eq!(bad.status, 400);
    assert_eq!(bad.json()["error"]["code"], "invalid");
    assert_eq!(
        app.get(As::Token(&admin), "/api/events?q=%00").await.status,
        400
    );
}

#[tokio::test]
async fn search_finds_events_on_both_sides_of_a_failover() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let stored = Stored::with_body(br#"{"n":5}"#);
    app.store("alpha", "0 minutes", &[stored, stored]).await;
    app.db
        .execute(
            "update source_heads set last_sequence = 1000002 where source = 'alpha'",
            &[],
        )
        .await;
    app.store("alpha", "0 minutes", &[stored]).await;
    app.indexed().await;

    for search in ["body.n=5", "body.n%3E=1"] {
        let response = app
            .get(As::Token(&admin), &format!("/api/events?q={search}"))
            .await;
        assert_eq!(
            response.json()["items"].as_array().map(Vec::len),
            Some(3),
            "{search}: {}",
            response.text()
        );
    }
}
