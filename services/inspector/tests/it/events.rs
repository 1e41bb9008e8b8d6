//! Tests the API for events.

use crate::test_app::{As, Stored, TestApp};
use hooks_testkit::http::{RawConnection, request};
use serde_json::{Value, json};
use std::time::Duration;

/// The source and sequence of each event in a page of the API's list.
fn sequences(list: &Value) -> Vec<(String, i64)> {
    let events = list["items"].as_array().expect("a list").iter();
    events
        .map(|e| {
            (
                e["source"].as_str().unwrap_or_default().to_owned(),
                e["sequence"].as_i64().unwrap_or(0),
            )
        })
        .collect()
}

/// Returns the source and sequence of every listed event, following `next` to the end.
pub async fn all(app: &TestApp, token: &str, path: &str) -> Vec<(String, i64)> {
    let mut path = path.to_owned();
    let mut seen = Vec::new();
    for _ in 0..200 {
        let page = app.get(As::Token(token), &path).await;
        assert_eq!(page.status, 200, "{path}: {}", page.text());

        let page = page.json();
        seen.extend(sequences(&page));
        match page["next"].as_str() {
            Some(next) => path = next.to_owned(),
            None => return seen,
        }
    }
    panic!("the pages do not end");
}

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
async fn member_sees_only_their_sources() {
    let app = TestApp::open().await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    let stored = Stored::with_body(b"{}");
    app.store("alpha", "1 hour", &[stored]).await;
    app.store("beta", "1 hour", &[stored]).await;

    let list = app.get(As::Browser(&member), "/api/events").await.json();
    assert_eq!(sequences(&list), [("alpha".to_owned(), 1)]);

    for path in [
        "/api/events/beta/1",
        "/api/events/beta/1/body",
        "/api/sources/beta",
        "/api/events/alpha/2",
    ] {
        assert_eq!(
            app.get(As::Browser(&member), path).await.status,
            404,
            "{path}"
        );
    }

    let foreign = app
        .get(As::Browser(&member), "/api/events?source=beta")
        .await;
    assert_eq!(sequences(&foreign.json()), []);

    let again = app
        .call(
            As::Browser(&member),
            "POST",
            "/api/events/beta/1/replay",
            json!({"listeners": true}),
        )
        .await;
    assert_eq!(again.status, 404);

    let sources = app.get(As::Browser(&member), "/api/sources").await.json();
    assert_eq!(sources["items"].as_array().map(Vec::len), Some(1));
}

#[tokio::test]
async fn event_is_shown_completely_with_masked_credentials() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let headers = [
        ("X-One", "1"),
        ("authorization", "Basic c2VjcmV0"),
        ("X-One", "2"),
        ("X-Gitlab-Token", "gitlab.secret"),
    ];
    app.store(
        "alpha",
        "1 hour",
        &[Stored {
            id: Some("d-1"),
            kind: Some("push"),
            headers: &headers,
            body: b"{\"a\":1}",
        }],
    )
    .await;

    let event = app.get(As::Token(&admin), "/api/events/alpha/1").await;

    let json = event.json();
    assert_eq!(json["delivery_id"], "d-1");
    assert_eq!(json["event_type"], "push");
    assert_eq!(json["body"], "eyJhIjoxfQ==");
    let names: Vec<_> = json["headers"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|h| h["name"].as_str().unwrap_or_default())
        .collect();
    assert_eq!(names, ["X-One", "authorization", "X-One", "X-Gitlab-Token"]);
    for secret in ["c2VjcmV0", "gitlab.secret", "s3cret"] {
        assert!(
            !event.text().contains(secret),
            "{secret} in {}",
            event.text()
        );
    }

    let body = app.get(As::Token(&admin), "/api/events/alpha/1/body").await;
    assert_eq!(body.text().as_str(), "{\"a\":1}");
    assert_eq!(
        body.header("content-type"),
        Some("application/octet-stream")
    );
    assert!(
        body.header("content-disposition")
            .is_some_and(|text| text.starts_with("attachment"))
    );
    assert!(
        body.header("content-security-policy")
            .is_some_and(|text| text.contains("sandbox"))
    );

    for path in [
        "/api/events/alpha/0",
        "/api/events/alpha/-1",
        "/api/events/alpha/x",
        "/api/events/alpha/99999999999999999999",
        "/api/events/%00/1",
    ] {
        assert_eq!(app.get(As::Token(&admin), path).await.status, 404, "{path}");
    }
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
        ("delivery_id=provider-7", 1),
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

async fn next_chunk(connection: &mut RawConnection) -> String {
    let chunk = tokio::time::timeout(Duration::from_secs(20), connection.recv_chunk()).await;
    String::from_utf8(chunk.expect("in time").expect("a chunk")).expect("text")
}

#[tokio::test]
async fn new_events_appear_in_the_live_stream() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let stored = Stored {
        kind: Some("first"),
        body: b"{}",
        ..Stored::default()
    };
    app.store("alpha", "2 minutes", &[stored]).await;

    let mut connection = RawConnection::connect(app.address()).await;
    let bearer = format!("Bearer {admin}");
    let host = app.address().to_string();
    let get = request(
        "GET",
        "/api/events/live?source=alpha",
        &[("Authorization", &bearer), ("Host", &host)],
        b"",
    );
    connection.send(&get).await.expect("sent");
    let head = connection
        .recv_head(Duration::from_secs(10))
        .await
        .expect("a head");
    assert_eq!(head.header("content-type"), Some("text/event-stream"));

    let greeting = next_chunk(&mut connection).await;
    assert_eq!(greeting, ": live\nid: alpha:1\nretry: 1000\n\n");

    app.store("beta", "1 minute", &[stored]).await;
    app.store(
        "alpha",
        "1 minute",
        &[Stored {
            kind: Some("second"),
            ..stored
        }],
    )
    .await;

    let received = next_chunk(&mut connection).await;
    assert!(
        received.starts_with("event: received\nid: alpha:2\ndata: {\"source\":\"alpha\""),
        "{received}"
    );
    assert!(received.contains("\"event_type\":\"second\""), "{received}");
}

#[tokio::test]
async fn event_is_replayed_to_listeners() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    app.store("alpha", "2 days", &[Stored::with_body(b"{}")])
        .await;
    let replay = "/api/events/alpha/1/replay";

    let response = app.call(As::Token(&admin), "POST", replay, json!({})).await;
    assert_eq!(response.status, 400);

    let done = app
        .call(
            As::Token(&admin),
            "POST",
            replay,
            json!({"listeners": true}),
        )
        .await;
    assert_eq!(done.status, 200, "{}", done.text());
    assert_eq!(done.json()["listeners"], true, "{}", done.text());

    let row = app
        .db
        .query_one(
            "select number, source, sequence, requested_by from replay_requests",
            &[],
        )
        .await;
    assert_eq!(row.get::<_, String>(1), "alpha".to_owned());
    assert_eq!(row.get::<_, i64>(2), 1);

    let sql = "select host(address), request_id, token_id from audit
        where action = 'event.replay_to_listeners'";
    let audit = app.db.query_one(sql, &[]).await;
    assert_eq!(
        audit.get::<_, Option<String>>(0).as_deref(),
        Some("127.0.0.1")
    );
    assert!(
        audit.get::<_, Option<String>>(1).is_some()
            && audit.get::<_, Option<uuid::Uuid>>(2).is_some()
    );

    let response = app
        .call(
            As::Token(&admin),
            "POST",
            "/api/events/alpha/99/replay",
            json!({"listeners": true}),
        )
        .await;
    assert_eq!(response.status, 404);
}

#[tokio::test]
async fn sources_listeners_and_overview_are_reported() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    app.store("alpha", "1 minute", &[Stored::with_body(b"{}")])
        .await;
    app.store("gone", "1 minute", &[Stored::with_body(b"{}")])
        .await;
    app.db
        .execute(
            "insert into listeners (id, instance, token_id, source, since, cursor, seen_at)
             select gen_random_uuid(), gen_random_uuid(), id, 'alpha', now(), 0, now() from tokens",
            &[],
        )
        .await;

    let sources = app.get(As::Token(&admin), "/api/sources").await.json();
    let names: Vec<_> = sources["items"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|s| {
            (
                s["name"].as_str().unwrap_or_default().to_owned(),
                s["configured"].as_bool().unwrap_or(false),
            )
        })
        .collect();
    assert_eq!(
        names,
        [
            ("alpha".into(), true),
            ("beta".into(), true),
            ("gone".into(), false),
            ("hooks.system".into(), true)
        ]
    );

    let alpha = app
        .get(As::Token(&admin), "/api/sources/alpha")
        .await
        .json();
    assert_eq!(alpha["verifier"], "github");
    assert_eq!(alpha["listeners"], 1);
    assert_eq!(alpha["last_sequence"], 1);

    let listeners = app.get(As::Token(&admin), "/api/listeners").await.json();
    assert_eq!(listeners["items"][0]["token_name"], "pat admin");
    assert_eq!(listeners["items"][0]["behind"], 1);

    let overview = app
        .get(As::Token(&admin), "/api/overview?span=day")
        .await
        .json();
    assert_eq!(overview["sources"], 3);
    assert_eq!(overview["pending"], 0);
}

#[tokio::test]
async fn search_does_not_reveal_credentials() {
    let app = TestApp::open().await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    let headers = [("X-One", "shown"), ("Authorization", "Basic c2VjcmV0")];
    app.store(
        "alpha",
        "1 hour",
        &[Stored {
            headers: &headers,
            ..Stored::default()
        }],
    )
    .await;

    for (search, found) in [
        ("query.n*=0", 1),
        ("query.token*=s3", 0),
        ("headers.x-one*=sh", 1),
        ("headers.authorization*=c2", 0),
    ] {
        let list = app
            .get(As::Browser(&member), &format!("/api/events?q={search}"))
            .await;
        assert_eq!(sequences(&list.json()).len(), found, "{search}");
    }
}

#[tokio::test]
async fn comparison_finds_a_field_after_a_long_list() {
    let app = TestApp::open().await;
    let body = json!({"lines": (0..500).collect::<Vec<_>>(), "total": 7}).to_string();
    app.store("alpha", "1 hour", &[Stored::with_body(body.as_bytes())])
        .await;

    let events = all(&app, &app.admin_token().await, "/api/events?q=total%3E5").await;

    assert_eq!(events.len(), 1);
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
