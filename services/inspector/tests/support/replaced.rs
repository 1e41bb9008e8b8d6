//! Events with the same key, of which newer ones replace older ones.

use super::test_app::{As, Stored, TestApp};
use serde_json::{Value, json};

/// An inspector in which `dlv_2` has replaced `dlv_1`, and waits for its period.
pub struct Burst {
    pub app: TestApp,
    admin: String,
    pub subscription: String,
}

impl Burst {
    pub async fn start() -> Self {
        let app = TestApp::open_with("push: {allow_destinations: [loopback]}").await;
        for _ in 0..2 {
            app.store("alpha", "1 hour", &[Stored::with_body(b"{}")])
                .await;
        }

        let admin = app.admin_token().await;
        let new = json!({"source": "alpha", "url": "http://127.0.0.1:9/", "debounce": "1h"});
        let created = app
            .call(As::Token(&admin), "POST", "/api/subscriptions", new)
            .await
            .json();
        let subscription = created["id"].as_str().expect("an id").to_owned();

        let insert = "insert into deliveries (id, subscription_id, source, sequence, received_at,
                state, next_attempt_at, period_ends_at, key_hash)
            select 'dlv_' || sequence, $1::text, source, sequence, received_at,
                'pending', now(), now() + interval '1 hour', md5('key')::uuid
            from events where source = 'alpha' order by sequence";
        app.db.execute(insert, &[&subscription]).await;

        Self {
            app,
            admin,
            subscription,
        }
    }

    pub async fn get(&self, path: &str) -> Value {
        self.app.get(As::Token(&self.admin), path).await.json()
    }

    /// Sends a request that must succeed, and returns the text of its response.
    pub async fn post(&self, path: &str, body: Value) -> String {
        let response = self
            .app
            .call(As::Token(&self.admin), "POST", path, body)
            .await;
        assert!(response.status < 300, "{path}: {}", response.text());
        response.text()
    }

    pub async fn is_in_period(&self) -> bool {
        self.get("/api/deliveries/dlv_2").await["waits_for_period"] == true
    }
}
