//! An administrator who manages sources through the API.

use super::test_app::{As, TestApp};
use hooks_testkit::http::RawResponse;
use serde_json::{Value, json};

pub const SECRET: &str = "do-not-show-this-secret";

/// An inspector with an administrator's token. Paths are relative to `/api/`.
pub struct Admin {
    pub app: TestApp,
    token: String,
}

impl Admin {
    pub async fn open(extra: &str) -> Self {
        let app = TestApp::open_with(extra).await;
        Self {
            token: app.admin_token().await,
            app,
        }
    }

    pub async fn call(&self, method: &str, path: &str, body: Value) -> RawResponse {
        self.app
            .call(
                As::Token(&self.token),
                method,
                &format!("/api/{path}"),
                body,
            )
            .await
    }

    /// Sends a request that must succeed without showing the secret, and returns the response.
    pub async fn ok(&self, method: &str, path: &str, body: Value) -> Value {
        let response = self.call(method, path, body).await;
        assert!(
            response.status < 300 && !response.text().contains(SECRET),
            "{path}: {}",
            response.text()
        );
        response.json()
    }

    pub async fn create(&self, name: &str) -> Value {
        self.ok(
            "POST",
            "sources",
            json!({"name": name, "verifier": "github", "secret": SECRET}),
        )
        .await
    }

    pub async fn assert_conflict(&self, method: &str, path: &str, body: Value, code: &str) {
        let response = self.call(method, path, body).await;
        assert_eq!(response.status, 409, "{path}");
        assert_eq!(response.json()["error"]["code"], json!(code), "{path}");
    }

    pub async fn assert_invalid(
        &self,
        method: &str,
        path: &str,
        body: Value,
        field: &str,
        advice: &str,
    ) {
        let response = self.call(method, path, body).await;
        let text = response.text();
        assert_eq!(response.status, 400, "{field}: {text}");

        let message = response.json()["error"]["message"]
            .as_str()
            .expect("a message")
            .to_owned();
        assert!(
            message.starts_with(&format!("{field}:")) && message.contains(advice),
            "{field}: {text}"
        );
        assert!(!text.contains(SECRET), "{text}");
    }

    /// The result of an SQL query with one value, as text.
    pub async fn text(&self, sql: &str) -> String {
        self.app
            .db
            .query_one(&format!("select ({sql})::text"), &[])
            .await
            .get(0)
    }
}
