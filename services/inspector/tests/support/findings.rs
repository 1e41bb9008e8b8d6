//! A subscription whose failed events have something in common.

use super::event_pages::{open, subscribe};
use super::test_app::{As, Browser, Stored, TestApp};
use serde_json::{Value, json};

/// Every fifth event fails.
const EVERY: usize = 5;

/// A subscription of `alpha` with failures.
pub struct Outage {
    pub app: TestApp,
    pub ada: Browser,
    pub id: String,
}

impl Outage {
    /// Stores 60 events, whose bodies follow from their number and whether they fail.
    pub async fn of(status: i32, body: impl Fn(usize, bool) -> Value) -> Self {
        let bytes = |n, fails| body(n, fails).to_string().into_bytes();
        Self::with(60, status, &[], bytes).await
    }

    pub async fn with(
        count: usize,
        status: i32,
        headers: &[(&str, &str)],
        body: impl Fn(usize, bool) -> Vec<u8>,
    ) -> Self {
        let (app, ada) = open(&[]).await;
        let id = subscribe(&app, &ada, "ledger", "latest").await;

        let bodies: Vec<_> = (1..=count)
            .map(|n| body(n, n.is_multiple_of(EVERY)))
            .collect();
        let event = |body| Stored {
            kind: Some("invoice.paid"),
            headers,
            ..Stored::with_body(body)
        };
        let events: Vec<_> = bodies.iter().map(|body| event(body)).collect();
        app.store("alpha", "10 minutes", &events).await;

        let deliver = "with delivery as (
                insert into deliveries (id, subscription_id, source, sequence, received_at, state,
                    completed_at, failure, attempts, cycle_attempts)
                select 'dlv_' || (10000 + sequence), $1, source, sequence, received_at,
                    case when fails then 'failed' else 'delivered' end, now(),
                    case when fails then 'exhausted' end, 1, 1
                from events, lateral (select sequence % $3::int = 0 as fails) as result
                where source = 'alpha'
                returning id, state)
            insert into attempts (delivery_id, number, claim_token, started_at, duration_ms, outcome,
                status, url, worker, late)
            select id, 1, gen_random_uuid(), now(), 3, 'http_error', $2, '', 'w', false
            from delivery where state = 'failed'";
        app.db
            .execute(deliver, &[&id, &status, &(EVERY as i32)])
            .await;
        app.db
            .execute(
                "update subscription_cursors set cursor = $1",
                &[&(count as i64)],
            )
            .await;
        Self { app, ada, id }
    }

    pub fn path(&self) -> String {
        format!("/api/subscriptions/{}/findings", self.id)
    }

    pub async fn findings(&self) -> Vec<Value> {
        let response = self.app.get(As::Browser(&self.ada), &self.path()).await;
        assert_eq!(response.status, 200, "{}", response.text());
        response.json()["items"].as_array().expect("a list").clone()
    }

    /// Both sentences of the only finding. Empty if there is none.
    pub async fn text(&self) -> String {
        let findings = self.findings().await;
        let sentence = |name: &str| findings[0][name].as_str().expect("a text").to_owned();
        if findings.is_empty() {
            return String::new();
        }
        format!("{} {}", sentence("message"), sentence("comparison"))
    }

    /// The sequences that the API finds with a search.
    pub async fn search(&self, search: &str) -> Vec<Value> {
        let query: String = url::form_urlencoded::byte_serialize(search.as_bytes()).collect();
        let path = format!("/api/events?source=alpha&q={query}");
        let page = self.app.get(As::Browser(&self.ada), &path).await.json();
        let items = page["items"].as_array().unwrap_or_else(|| panic!("{page}"));
        items
            .iter()
            .rev()
            .map(|event| event["sequence"].clone())
            .collect()
    }
}

/// Lets 40 of 200 events fail with 500. Of every ten failures, each has the bugs that its letters name.
pub async fn with_bugs(bugs: [&str; 10]) -> Outage {
    let body = |n: usize, fails: bool| {
        let has = |bug: char| fails && bugs[n / EVERY % 10].contains(bug);
        let body = json!({
            "currency": if has('c') { "jpy" } else { "eur" },
            "disputed": has('d'),
            "shipping": if has('s') { None } else { Some("post") },
        });
        body.to_string().into_bytes()
    };
    Outage::with(200, 500, &[], body).await
}
