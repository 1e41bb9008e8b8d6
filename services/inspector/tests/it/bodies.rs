//! How the API rejects invalid request bodies.

use crate::support::test_app::{As, TestApp};
use serde_json::json;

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
