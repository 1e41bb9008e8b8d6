//! An inspector with events and subscriptions for `debounce`.

use super::test_app::{As, Stored, TestApp};
use hooks_testkit::relay::replay_request;
use serde_json::{Value, json};

const SUBSCRIPTIONS: &str = "/api/subscriptions";
pub const RANGE: &str = "must be a duration from 1s to 1h";

/// An inspector with two events of different types, and a subscription that waits 30 seconds.
pub struct Site {
    pub app: TestApp,
    pub admin: String,
    pub id: String,
    pub created: Value,
}

impl Site {
    pub async fn open() -> Self {
        Self::with_verifier("github").await
    }

    pub async fn with_verifier(verifier: &str) -> Self {
        let yaml = format!(
            "push: {{allow_destinations: [loopback]}}\n\
             sources:\n  alpha: {{verifier: {verifier}}}\n"
        );
        let app = TestApp::open_with(&yaml).await;
        for (kind, body) in [
            ("saved", r#"{"id": 1, "site": 7, "password": "hunter2"}"#),
            ("moved`", r#"{"id": 2, "site": 7, "password": "hunter2"}"#),
        ] {
            let event = Stored {
                kind: Some(kind),
                ..Stored::with_body(body.as_bytes())
            };
            app.store("alpha", "1 hour", &[event]).await;
        }

        let admin = app.admin_token().await;
        let new = json!({"source": "alpha", "url": "http://127.0.0.1:9/", "debounce": "30s"});
        let created = app
            .call(As::Token(&admin), "POST", SUBSCRIPTIONS, new)
            .await
            .json();
        let id = created["id"].as_str().expect("an id").to_owned();
        Self {
            app,
            admin,
            id,
            created,
        }
    }

    pub async fn patch(&self, query: &str, change: Value) -> Value {
        let path = format!("{SUBSCRIPTIONS}/{}{query}", self.id);
        self.app
            .call(As::Token(&self.admin), "PATCH", &path, change)
            .await
            .json()
    }

    /// Makes a change that must succeed, and returns its warnings as one text.
    pub async fn warnings(&self, query: &str, change: &Value) -> String {
        let updated = self.patch(query, change.clone()).await;
        assert!(updated["warnings"].is_array(), "{change}: {updated}");
        updated["warnings"].to_string()
    }

    /// Returns whether the event was queued.
    pub async fn replay(&self, sequence: i64) -> bool {
        let request = replay_request(&format!("alpha/{sequence}"), json!([self.id]));
        let response = self
            .app
            .call(
                As::Token(&self.admin),
                "POST",
                "/api/events/replay",
                request,
            )
            .await;
        response.json()["subscriptions"][0]["queued"] == json!([sequence])
    }

    pub async fn count(&self, sql: &str) -> i64 {
        self.app.db.query_one(sql, &[]).await.get(0)
    }
}
