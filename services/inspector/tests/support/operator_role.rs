//! An administrator and an operator, with subscriptions inside and outside the operator's sources.

use super::push::deliveries;
use super::test_app::{As, Browser, Stored, TestApp};
use actix_web::http::Method;
use hooks_inspector::http::route::Route;
use hooks_testkit::http::RawResponse;
use serde_json::{Value, json};

pub const DELIVERY: &str = "dlv_00000000000000000000000001";

/// A subscription of `alpha` with failed deliveries and a failed test, and an operator of `alpha`.
pub struct Team {
    pub app: TestApp,
    pub admin: String,
    pub operator: Browser,
    pub id: String,
}

pub async fn subscribe(app: &TestApp, admin: &str, source: &str) -> String {
    let input = json!({"source": source, "url": "http://127.0.0.1:9/s3cret"});
    let created = app
        .call(As::Token(admin), "POST", "/api/subscriptions", input)
        .await;
    created.json()["id"].as_str().expect("an id").to_owned()
}

pub async fn store(app: &TestApp, source: &str, events: usize) {
    app.store(source, "1 hour", &vec![Stored::with_body(b"{}"); events])
        .await;
}

impl Team {
    pub async fn open(failed: usize) -> Self {
        let app = TestApp::open_with("push: {allow_destinations: [loopback]}").await;
        let admin = app.admin_token().await;

        store(&app, "alpha", failed).await;
        let id = subscribe(&app, &admin, "alpha").await;
        deliveries(&app, &id, "failed", failed as i64).await;
        let test = "insert into subscription_tests (id, subscription_id, outcome, error,
                 admin_error, response)
            values ('t1', $1, 'unsendable', 'no token', 'no token: s3cret', 'no /s3cret')";
        app.db.execute(test, &[&id]).await;

        let operator = app.user("operator", "op@example.com", &["alpha"]).await;
        Self {
            app,
            admin,
            operator,
            id,
        }
    }

    pub async fn post(&self, path: &str, body: Value) -> RawResponse {
        self.app
            .call(As::Browser(&self.operator), "POST", path, body)
            .await
    }

    pub async fn post_as_admin(&self, path: &str, body: Value) -> RawResponse {
        let response = self
            .app
            .call(As::Token(&self.admin), "POST", path, body)
            .await;
        assert!(response.status < 300, "{}", response.text());
        response
    }

    pub async fn page(&self, path: &str) -> String {
        let response = self.app.visit(As::Browser(&self.operator), path).await;
        assert_eq!(response.status, 200, "{path}");
        assert_eq!(response.header("x-hooks-role"), Some("operator"), "{path}");
        response.text()
    }

    pub async fn count(&self, rows: &str) -> i64 {
        self.app
            .db
            .query_one(&format!("select count(*) from {rows}"), &[])
            .await
            .get(0)
    }

    /// Uses a route on `alpha`. Returns the response, and whether anything was changed.
    pub async fn visit(
        &self,
        route: &Route,
        user: &Browser,
        form: (&str, &str),
    ) -> (RawResponse, bool) {
        for reset in [
            "update subscription_cursors set state = 'active'",
            "update deliveries set state = 'pending', failure = null, completed_at = null,
                 next_attempt_at = now() + interval '1 hour'",
        ] {
            self.app.db.execute(reset, &[]).await;
        }

        let id = if route.path.contains("/deliveries") {
            DELIVERY
        } else {
            self.id.as_str()
        };
        let path = route
            .path
            .replace("{id}", id)
            .replace("{test}", "t1")
            .replace("{name}", "alpha");
        let body = if path == route.path {
            json!({"subscription": self.id})
        } else {
            json!({})
        };

        let before = self.count("audit where affected > 0").await;
        let response = match route.method {
            Method::GET => self.app.get(As::Browser(user), &path).await,
            _ if route.is_page() => self.app.form(Some(user), &path, &[form]).await,
            _ => self.app.call(As::Browser(user), "POST", &path, body).await,
        };

        let has_changed = self.count("audit where affected > 0").await > before;
        (response, has_changed)
    }
}
