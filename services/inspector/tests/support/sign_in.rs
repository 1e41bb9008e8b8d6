//! Signs in from chosen addresses, and uses up the allowed attempts.

use super::test_app::{As, TestApp};
use hooks_testkit::http::RawResponse;
use serde_json::json;

pub async fn sign_in_with(app: &TestApp, cookie: &str, email: &str, password: &str) -> RawResponse {
    let headers = [("Content-Type", "application/json"), ("Cookie", cookie)];
    let body = json!({"email": email, "password": password}).to_string();
    app.send(
        As::Nobody,
        "POST",
        "/api/auth/login",
        &headers,
        body.as_bytes(),
    )
    .await
}

/// Empties every limit that was used so far, for longer than the test takes.
pub async fn exhaust_limits(app: &TestApp) {
    app.db
        .execute(
            "update rate_limits set full_at = now() + interval '1 day'",
            &[],
        )
        .await;
}
