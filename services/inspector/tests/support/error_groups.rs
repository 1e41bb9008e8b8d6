//! A subscription whose deliveries fail because of several bugs.

use super::event_pages::{deliver, open, page_text, subscribe};
use super::test_app::{As, Browser, TestApp};

/// The key of an error, and its response.
pub type Bug = (Option<i64>, &'static str);

pub const SHIPPING: Bug = (Some(-1), "KeyError: shipping");
pub const COUPON: Bug = (Some(2), "KeyError: coupon");
pub const WITHOUT_KEY: Bug = (None, "recorded by an older worker");

pub const SHIPPING_GROUP: &str = "500.ffffffffffffffff";

/// A subscription whose deliveries have failed with 500.
pub struct Incident {
    pub app: TestApp,
    pub ada: Browser,
    pub id: String,
}

impl Incident {
    /// Creates a delivery for each bug. Every second one still waits for a retry.
    pub async fn with(bugs: &[Bug]) -> Self {
        let (app, ada) = open(&vec!["a"; bugs.len()]).await;
        let id = subscribe(&app, &ada, "warehouse", "latest").await;

        for (sequence, (key, response)) in (1_i64..).zip(bugs) {
            let state = if sequence % 2 == 0 {
                "pending"
            } else {
                "failed"
            };
            let delivery = deliver(&app, &id, sequence, state, 500).await;
            let sql = "update attempts set error_key = $2, response = $3 where delivery_id = $1";
            app.db
                .execute(sql, &[&delivery, key, &response.as_bytes()])
                .await;
        }
        Self { app, ada, id }
    }

    pub fn address(&self, path: &str, cause: &str) -> String {
        format!(
            "{path}?subscription={}&state=failures&cause={cause}",
            self.id
        )
    }

    pub async fn page(&self, path: &str, cause: &str) -> String {
        let address = self.address(path, cause);
        page_text(&self.app.get(As::Browser(&self.ada), &address).await)
    }

    pub async fn html(&self, path: &str, cause: &str) -> String {
        let address = self.address(path, cause);
        self.app.get(As::Browser(&self.ada), &address).await.text()
    }

    /// Confirms a bulk action, and returns the status of the response.
    pub async fn confirm(&self, path: &str, cause: &str) -> u16 {
        let form = [
            ("all", "1"),
            ("subscription", self.id.as_str()),
            ("cause", cause),
        ];
        self.app.form(Some(&self.ada), path, &form).await.status
    }

    pub async fn retried(&self) -> Vec<i64> {
        let sql = "select array(
            select sequence from deliveries where due_reason = 'replay' order by sequence)";
        self.app.db.query_one(sql, &[]).await.get(0)
    }
}
