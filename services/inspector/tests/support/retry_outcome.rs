//! A subscription with failed deliveries to retry.

use super::event_pages::page_text;
use super::replay_results::start;
use super::test_app::{As, Browser, TestApp};

pub const FAILURES: &str = "/events?state=failures";

/// The subscription `shop`, which has given up on all of its events.
pub struct Incident {
    pub app: TestApp,
    pub ada: Browser,
    pub id: String,
}

impl Incident {
    pub async fn start(events: usize) -> Self {
        let (app, ada, id) = start(events).await;
        crate::support::push::deliveries(&app, &id, "failed", events as i64).await;
        Self { app, ada, id }
    }

    /// Submits a retry, and returns the address of its outcome.
    pub async fn retry(&self, form: &[(&str, &str)]) -> String {
        let done = self
            .app
            .form(Some(&self.ada), "/deliveries/retry", form)
            .await;
        done.header("location").expect("a redirect").to_owned()
    }

    pub async fn retry_all(&self) -> String {
        self.retry(&[("all", "1")]).await
    }

    pub async fn text(&self, path: &str) -> String {
        page_text(&self.app.get(As::Browser(&self.ada), path).await)
    }

    pub async fn sql(&self, statement: &str) {
        self.app.db.execute(statement, &[]).await;
    }
}

pub fn assert_no_success(text: &str) {
    for claim in [
        "No subscription has failures",
        "has no failures",
        "delivered to shop",
    ] {
        assert!(!text.contains(claim), "{claim}: {text}");
    }
}
