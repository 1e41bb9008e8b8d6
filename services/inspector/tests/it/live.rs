//! Tests the live streams of events.

use crate::support::live::{between, listen, listen_with_headers, message, read_until};
use crate::support::test_app::{As, Browser, Stored, TestApp};
use std::time::Duration;

/// The position at which the stream of this page starts.
async fn start_position(app: &TestApp, browser: &Browser, path: &str) -> String {
    let page = app.get(As::Browser(browser), path).await.text();
    between(&page, "data-live-after=\"", '"')
        .unwrap_or_else(|| panic!("no position in {page}"))
        .to_owned()
}

#[tokio::test]
async fn live_stream_applies_the_filter_and_reports_delivery_changes() {
    let app = TestApp::open_with("push: {allow_destinations: [loopback]}").await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let fields = [
        ("source", "alpha"),
        ("url", "http://127.0.0.1:9/"),
        ("name", "p"),
        ("start", "latest"),
    ];
    app.store("alpha", "2 minutes", &[Stored::with_body(b"{}")])
        .await;
    app.form(Some(&ada), "/subscriptions", &fields).await;
    let mut open = listen(
        &app,
        &ada,
        "/events/live?source=alpha&q=data.kind%20%3D%20wanted",
    )
    .await;

    let other = Stored {
        kind: Some("other"),
        body: br#"{"data":{"kind":"other"}}"#,
        ..Stored::default()
    };
    let wanted = Stored {
        kind: Some("wanted"),
        body: br#"{"data":{"kind":"wanted"}}"#,
        ..other
    };
    app.store("alpha", "1 minute", &[other, wanted, other])
        .await;

    let received = message(&mut open, Duration::from_secs(20))
        .await
        .expect("an event");
    assert!(
        received.starts_with("event: received\n") && received.contains(">wanted<"),
        "{received}"
    );

    let sequence = received
        .split("/events/alpha/")
        .nth(1)
        .and_then(|rest| rest.split(|c: char| !c.is_ascii_digit()).next());
    let path = format!("/events/alpha/{}/replay", sequence.expect("a sequence"));
    let again = app.form(Some(&ada), &path, &[("to", "all")]).await;
    assert_eq!(again.status, 303, "{}", again.text());

    let mut seen = Vec::new();
    while let Some(text) = message(&mut open, Duration::from_secs(20)).await {
        assert!(!text.contains(">other<"), "{text}");
        if text.starts_with("event: changed\n") {
            assert!(text.contains("Waiting: "), "{text}");
            return;
        }
        seen.push(text);
    }
    panic!("no change was reported: {seen:?}");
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

#[tokio::test]
async fn live_filter_does_not_reveal_credentials() {
    let app = TestApp::open().await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    app.store("alpha", "2 minutes", &[Stored::default()]).await;
    let mut open = listen(&app, &member, "/events/live?q=headers.authorization!=guess").await;

    let right = Stored {
        kind: Some("right"),
        headers: &[("Authorization", "guess")],
        ..Stored::default()
    };
    let wrong = Stored {
        kind: Some("wrong"),
        headers: &[("Authorization", "other")],
        ..right
    };
    app.store("alpha", "1 minute", &[right, wrong]).await;

    let received = message(&mut open, Duration::from_secs(20))
        .await
        .expect("an event");
    assert!(received.contains(">right<"), "{received}");
}
