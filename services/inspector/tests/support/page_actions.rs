//! Creates a subscription that has a backlog.

use super::test_app::{Browser, Stored, TestApp};

pub const LOOPBACK: &str = "push: {allow_destinations: [loopback]}";

/// Creates a subscription of `alpha` with this many due deliveries.
pub async fn subscribe_with_backlog(app: &TestApp, ada: &Browser, events: usize) -> String {
    app.store("alpha", "1 hour", &vec![Stored::with_body(b"{}"); events])
        .await;

    let fields = [
        ("source", "alpha"),
        ("url", "http://127.0.0.1:9/?key=s3cret"),
        ("name", "ci"),
    ];
    let created = app.form(Some(ada), "/subscriptions", &fields).await;
    assert_eq!(created.status, 200, "{}", created.text());

    for n in 1..=events {
        let again = app
            .form(
                Some(ada),
                &format!("/events/alpha/{n}/replay"),
                &[("to", "all")],
            )
            .await;
        assert_eq!(again.status, 303, "{}", again.text());
    }

    app.db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0)
}
