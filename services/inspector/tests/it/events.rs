//! Tests the API for events.

use crate::support::events::{all, sequences};
use crate::support::test_app::{As, Stored, TestApp};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{RawConnection, request};
use serde_json::{Value, json};
use std::time::Duration;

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
            "/api/events/beta/1/replay-to-listeners",
            Value::Null,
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
    assert_eq!(json["provider_id"], "d-1");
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

async fn next_chunk(connection: &mut RawConnection) -> String {
    let chunk = tokio::time::timeout(TIMEOUT, connection.recv_chunk()).await;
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
    let replay = async |sequence: i64| {
        let path = format!("/api/events/alpha/{sequence}/replay-to-listeners");
        app.call(As::Token(&admin), "POST", &path, Value::Null)
            .await
            .status
    };

    assert_eq!(replay(1).await, 204);

    let row = app
        .db
        .query_one("select number, source, sequence from replay_requests", &[])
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

    assert_eq!(replay(99).await, 404);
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
