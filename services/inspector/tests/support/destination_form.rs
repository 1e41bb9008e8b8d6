//! Creates a subscription with credentials.

use super::test_app::{Browser, TestApp};

const NEW: [(&str, &str); 3] = [
    ("source", "alpha"),
    ("url", "http://127.0.0.1:9/MY.T0K3N-path"),
    ("name", "shop"),
];
const CREDENTIALS: [(&str, &str); 4] = [
    ("headers", "X-Api-Key: hunter2\r\nX-Tenant: hunter2:eu\r\n"),
    ("basic_auth.username", "relay"),
    ("basic_auth.password", "hunter2"),
    ("preserve_path", "true"),
];

pub async fn create(app: &TestApp, ada: &Browser) -> String {
    let created = app
        .form(
            Some(ada),
            "/subscriptions",
            &[&NEW[..], &CREDENTIALS].concat(),
        )
        .await;
    assert!(
        created.status == 200 && !created.text().contains("hunter2"),
        "{}",
        created.text()
    );

    app.db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0)
}
