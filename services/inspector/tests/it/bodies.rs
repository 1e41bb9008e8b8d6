//! How the API rejects request bodies that are invalid or slow.

use crate::support::test_app::{As, TestApp};
use hooks_inspector::app::Dependencies;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawConnection, request};
use serde_json::json;
use std::time::Duration;

#[tokio::test]
async fn slow_body_gets_408_and_closes_the_connection() {
    let dependencies = Dependencies {
        body_time: Duration::from_millis(300),
        ..Dependencies::default()
    };
    let app = TestApp::with(TestDb::create().await, "", dependencies).await;

    let host = app.address().to_string();
    let head = [
        ("Host", host.as_str()),
        ("Content-Type", "application/json"),
    ];
    let whole = request(
        "POST",
        "/api/auth/device/poll",
        &head,
        b"{\"device_code\": \"a\"}",
    );

    let mut connection = RawConnection::connect(app.address()).await;
    connection
        .send(&whole[..whole.len() - 1])
        .await
        .expect("all but one byte are sent");
    let response = connection.recv().await.expect("a response");

    assert_eq!(response.status, 408, "{}", response.text());
    assert_eq!(
        response.json()["error"]["code"],
        "slow_body",
        "{}",
        response.text()
    );
    assert!(
        connection.closed_within(Duration::from_secs(20)).await,
        "the connection is closed because the rest of the body is not read"
    );
}

#[tokio::test]
async fn error_names_the_member_with_the_wrong_type() {
    let app = TestApp::open().await;
    let admin = app.user("admin", "ada@example.com", &[]).await;

    for (path, body, named) in [
        (
            "/api/subscriptions",
            json!({"source": 5, "url": "https://example.com/"}),
            "source: ",
        ),
        (
            "/api/subscriptions",
            json!({"source": "alpha", "url": ["x"]}),
            "url: ",
        ),
        (
            "/api/subscriptions",
            json!({"source": "alpha", "url": "https://example.com/", "max_in_flight": 1.5}),
            "max_in_flight: ",
        ),
        (
            "/api/tokens",
            json!({"name": "a", "scopes": "alpha"}),
            "scopes: ",
        ),
    ] {
        let response = app.call(As::Browser(&admin), "POST", path, body).await;

        let message = response.json()["error"]["message"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        assert!(
            response.status == 400 && message.starts_with(named),
            "{path}: {} {message}",
            response.status
        );
    }
}
