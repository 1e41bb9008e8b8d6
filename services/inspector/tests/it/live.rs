//! Tests the live streams of events.

use crate::support::live::{listen, message};
use crate::support::test_app::{Stored, TestApp};
use std::time::Duration;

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
