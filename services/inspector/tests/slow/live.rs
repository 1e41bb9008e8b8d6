//! Tests the live streams of events.

use crate::support::live::{between, listen, listen_with_headers, message, read_until};
use crate::support::test_app::{As, Browser, Stored, TestApp};
use hooks_core::service::RunningService as _;
use hooks_testkit::http::RawConnection;
use std::time::Duration;

/// Reads the rest of a stream, and returns whether its end came in time.
async fn ends_within(connection: &mut RawConnection, time_limit: Duration) -> bool {
    let end = async {
        loop {
            let chunk = connection.recv_chunk().await.expect("a chunk or the end");
            if chunk.is_empty() {
                return;
            }
        }
    };
    tokio::time::timeout(time_limit, end).await.is_ok()
}

#[tokio::test]
async fn too_many_events_at_once_are_reported_as_missed() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let event = Stored::with_body(b"{}");
    app.store("alpha", "9 minutes", &[event; 101]).await;

    let mut fits = listen(&app, &ada, "/events/live?after=alpha:1").await;
    assert_eq!(read_until(&mut fits, 101).await.0.len(), 100);

    let mut over = listen(&app, &ada, "/events/live?after=alpha:0").await;
    app.store("alpha", "8 minutes", &[event]).await;
    assert_eq!(
        read_until(&mut over, 102).await.0,
        ["missed", "received alpha/102"]
    );

    // Events older than two days are not sent one by one.
    app.store("beta", "3 days", &[event]).await;
    app.store("beta", "7 minutes", &[event]).await;
    let mut older = listen(&app, &ada, "/events/live?source=beta&after=beta:0").await;
    app.store("beta", "6 minutes", &[event]).await;
    assert_eq!(
        read_until(&mut older, 3).await.0,
        ["missed", "received beta/3"]
    );
}

#[tokio::test]
async fn live_stream_continues_after_the_log_lost_events_in_a_failover() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let event = Stored::with_body(b"{}");
    app.store("alpha", "9 minutes", &[event; 5]).await;
    let mut open = listen(&app, &ada, "/events/live").await;

    app.db
        .execute("delete from events where sequence > 2", &[])
        .await;
    app.db
        .execute(
            "update source_heads set last_sequence = 2 where source = 'alpha'",
            &[],
        )
        .await;

    let mut behind = listen(&app, &ada, "/events/live?after=alpha:5").await;
    assert_eq!(
        message(&mut open, Duration::from_secs(20)).await.as_deref(),
        Some("event: missed\nid: alpha:2\ndata: {}\n\n")
    );

    app.store("alpha", "8 minutes", &[event, event]).await;
    assert_eq!(
        read_until(&mut open, 4).await.0,
        ["received alpha/3", "received alpha/4"]
    );
    assert_eq!(
        read_until(&mut behind, 4).await.0,
        ["missed", "received alpha/3", "received alpha/4"]
    );
}

#[tokio::test]
async fn invalid_position_is_rejected() {
    let app = TestApp::open().await;
    let token = app.admin_token().await;

    let response = app
        .get(As::Token(&token), "/api/events/live?after=17")
        .await;

    assert_eq!(response.status, 400);
    assert!(
        response.text().contains("after: must be a position"),
        "{}",
        response.text()
    );
}

#[tokio::test]
async fn invalid_live_filter_is_rejected() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;

    let response = app.get(As::Browser(&ada), "/events/live?q=a+or+b").await;
    assert_eq!(response.status, 400, "{}", response.text());

    let unknown = app
        .get(
            As::Token(&app.admin_token().await),
            "/api/events/live?state=failed",
        )
        .await;
    assert_eq!(unknown.status, 400, "{}", unknown.text());
}

#[tokio::test]
async fn live_stream_ends_when_its_reader_loses_access() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    for change in ["scopes", "session", "nothing"] {
        let member = app
            .user("member", &format!("{change}@example.com"), &["alpha"])
            .await;
        let mut open = listen(&app, &member, "/events/live").await;
        let sql = "select id::text from users where email = $1";
        let user = app
            .db
            .query_one(sql, &[&format!("{change}@example.com")])
            .await;
        let path = format!("/api/users/{}", user.get::<_, String>(0));

        let done = match change {
            "scopes" => {
                let input = serde_json::json!({"sources": ["beta"]});
                app.call(As::Token(&admin), "PATCH", &path, input).await
            }
            "session" => app.form(Some(&member), "/logout", &[]).await,
            _ => app.get(As::Token(&admin), &path).await,
        };
        assert!(done.status < 400, "{change}: {}", done.text());

        let time_limit = Duration::from_secs(if change == "nothing" { 5 } else { 60 });
        let ended = ends_within(&mut open, time_limit).await;
        assert_eq!(ended, change != "nothing", "{change}");
    }
}

#[tokio::test]
async fn only_the_stream_of_a_page_ends_when_the_database_does_not_respond() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let mut of_api = listen(&app, &ada, "/api/events/live").await;
    let mut of_page = listen(&app, &ada, "/events/live").await;

    let blocker = app.db.client().await;
    let lock = "begin; lock table hooks_relay.users";
    blocker.batch_execute(lock).await.expect("a lock");
    assert!(ends_within(&mut of_page, Duration::from_secs(60)).await);
    blocker.batch_execute("rollback").await.expect("no lock");

    app.store("alpha", "1 minute", &[Stored::default()]).await;
    let received = message(&mut of_api, Duration::from_secs(60)).await;
    assert!(received.expect("an event").starts_with("event: received"));
}

#[tokio::test]
async fn shutdown_ends_live_streams_cleanly() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let mut open = listen(&app, &ada, "/events/live").await;
    assert!(open.recv_chunk().await.expect("a chunk").starts_with(b":"));

    let TestApp {
        db: _db, running, ..
    } = app;
    // A stream that is cut at the end of the drain period would return an error.
    let ((), end) = tokio::join!(running.stop(), open.recv_chunk());

    assert_eq!(end.expect("a clean end"), b"");
}

/// The position at which the stream of this page starts.
async fn start_position(app: &TestApp, browser: &Browser, path: &str) -> String {
    let page = app.get(As::Browser(browser), path).await.text();
    between(&page, "data-live-after=\"", '"')
        .unwrap_or_else(|| panic!("no position in {page}"))
        .to_owned()
}

#[tokio::test]
async fn events_between_page_and_stream_or_two_streams_arrive_once() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let bob = app.user("member", "bob@example.com", &["alpha"]).await;
    let event = Stored::with_body(b"{}");
    app.store("alpha", "9 minutes", &[event, event]).await;
    app.store("beta", "8 minutes", &[event]).await;

    let seen = start_position(&app, &ada, "/events").await;
    assert_eq!(seen, "alpha:2,beta:1,hooks.system:0");
    assert_eq!(start_position(&app, &bob, "/events").await, "alpha:2");

    // This includes the first event of a new source.
    app.store("gamma", "7 minutes", &[event]).await;
    app.store("alpha", "6 minutes", &[event, event]).await;
    let path = format!("/events/live?after={seen}");
    let mut open = listen(&app, &ada, &path).await;
    let (all, id) = read_until(&mut open, 4).await;
    assert_eq!(
        all,
        ["received gamma/1", "received alpha/3", "received alpha/4"]
    );
    assert_eq!(id, "alpha:4,beta:1,gamma:1");

    let mut bobs = listen(&app, &bob, &path).await;
    assert_eq!(
        read_until(&mut bobs, 4).await.0,
        ["received alpha/3", "received alpha/4"]
    );

    // Events are sent as soon as the response has begun, without any waiting.
    let mut without = listen(&app, &ada, "/events/live").await;
    app.store("alpha", "5 minutes", &[event]).await;
    for stream in [&mut open, &mut bobs, &mut without] {
        assert_eq!(read_until(stream, 5).await.0, ["received alpha/5"]);
    }

    drop((open, bobs, without));
    app.store("alpha", "4 minutes", &[event]).await;
    // The header takes precedence over the URL, because it is newer.
    let mut again = listen_with_headers(
        &app,
        &ada,
        &path,
        &[("Last-Event-ID", "alpha:5,beta:1,gamma:1")],
    )
    .await;
    assert_eq!(read_until(&mut again, 6).await.0, ["received alpha/6"]);
}
