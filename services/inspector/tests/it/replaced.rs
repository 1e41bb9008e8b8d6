//! Tests how replaced and waiting deliveries appear, and what operators can do to them. No
//! worker runs.

use crate::test_app::{As, Stored, TestApp};
use hooks_push_api::LatestOnly;
use serde_json::{Value, json};

/// An inspector in which `dlv_2` has replaced `dlv_1`, and waits for its period.
struct Burst {
    app: TestApp,
    admin: String,
    subscription: String,
}

impl Burst {
    async fn start() -> Self {
        let app = TestApp::open_with("push: {allow_destinations: [loopback]}").await;
        for _ in 0..2 {
            app.store("alpha", "1 hour", &[Stored::with_body(b"{}")])
                .await;
        }

        let admin = app.admin_token().await;
        let new = json!({"source": "alpha", "url": "http://127.0.0.1:9/", "latest_only": "1h"});
        let created = app
            .call(As::Token(&admin), "POST", "/api/push-subscriptions", new)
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

    async fn get(&self, path: &str) -> Value {
        self.app.get(As::Token(&self.admin), path).await.json()
    }

    /// Sends a request that must succeed, and returns the text of its response.
    async fn post(&self, path: &str, body: Value) -> String {
        let response = self
            .app
            .call(As::Token(&self.admin), "POST", path, body)
            .await;
        assert!(response.status < 300, "{path}: {}", response.text());
        response.text()
    }

    async fn is_in_period(&self) -> bool {
        self.get("/api/deliveries/dlv_2").await["waits_for_period"] == true
    }
}

#[tokio::test]
async fn replaced_event_links_to_the_newer_one_and_is_neither_missing_nor_delivered() {
    let burst = Burst::start().await;
    let delivery = burst.get("/api/deliveries/dlv_1").await;
    assert_eq!(delivery["replaced_by"], 2);
    assert_eq!(delivery["status_message"], "Replaced by alpha/2.");

    let ada = burst.app.user("admin", "ada@example.com", &[]).await;
    let link = r#"Replaced by <a href="/events/alpha/2">alpha/2</a>"#;
    for path in ["/deliveries/dlv_1", "/events/alpha/1"] {
        let page = burst.app.visit(As::Browser(&ada), path).await.text();
        assert!(page.contains(link), "{path}");
    }

    for (path, is_shown) in [
        ("/events", true),
        ("/events?push=cancelled", true),
        ("/events?push=undelivered", false),
        ("/events?push=delivered", false),
        ("/events?push=none", false),
    ] {
        let response = burst.app.visit(As::Browser(&ada), path).await;
        assert_eq!(response.status, 200, "{path}");
        assert_eq!(
            response.text().contains("replaced by alpha/2"),
            is_shown,
            "{path}"
        );
    }

    let to = json!({"push": [burst.subscription]});
    burst.post("/api/events/alpha/1/replay", to).await;
    let delivery = burst.get("/api/deliveries/dlv_1").await;
    assert_eq!(delivery["state"], "pending");
    assert_eq!(delivery["replaced_by"], Value::Null);
}

#[tokio::test]
async fn only_a_retry_of_the_delivery_itself_ends_its_period() {
    let burst = Burst::start().await;

    let all = json!({"subscription": burst.subscription});
    let result = burst.post("/api/deliveries/retry", all).await;
    assert!(result.contains(r#""count":0"#), "{result}");

    for action in ["pause", "resume"] {
        let path = format!("/api/push-subscriptions/{}/{action}", burst.subscription);
        burst.post(&path, json!({})).await;
    }
    assert!(burst.is_in_period().await);

    burst.post("/api/deliveries/dlv_2/retry", json!({})).await;
    assert!(!burst.is_in_period().await);
}

#[tokio::test]
async fn retry_behind_another_delivery_ends_the_period_and_keeps_the_order() {
    let burst = Burst::start().await;
    for pass_turn in [
        "update deliveries set next_attempt_at = null where id = 'dlv_2'",
        "update deliveries
         set state = 'pending', completed_at = null, next_attempt_at = now(), replayed = true
         where id = 'dlv_1'",
    ] {
        burst.app.db.execute(pass_turn, &[]).await;
    }

    burst.post("/api/deliveries/dlv_2/retry", json!({})).await;

    let delivery = burst.get("/api/deliveries/dlv_2").await;
    assert_eq!(
        delivery["status_message"],
        "Waiting for alpha/1, which is sent first."
    );
    let has_ended = "select period_ends_at <= now() from deliveries where id = 'dlv_2'";
    assert!(
        burst
            .app
            .db
            .query_one(has_ended, &[])
            .await
            .get::<_, bool>(0)
    );
}

#[tokio::test]
async fn offers_to_send_a_failed_delivery_again_warn_only_with_latest_only() {
    let burst = Burst::start().await;
    let ada = burst.app.user("admin", "ada@example.com", &[]).await;
    let fail = "update deliveries set state = 'failed', failure = 'exhausted', replaced_by = null
        where id = 'dlv_1'";
    burst.app.db.execute(fail, &[]).await;
    let has_warning = async |path: &str| {
        let response = burst.app.visit(As::Browser(&ada), path).await;
        assert_eq!(response.status, 200, "{path}");
        response.text().contains(LatestOnly::RESEND_WARNING)
    };

    let offers = [
        "/events?push=failed",
        "/deliveries/dlv_1",
        "/events/alpha/2/replay",
        "/events/replay?id=alpha/1",
        "/events/replay-all?source=alpha",
    ];
    for path in offers {
        assert!(has_warning(path).await, "{path}");
    }
    assert!(!has_warning("/events?push=pending").await);

    let plan_has_note = async || {
        let plan = burst
            .app
            .get(As::Browser(&ada), "/deliveries/retry?state=failed")
            .await;
        plan.text().contains(LatestOnly::BULK_RETRY_NOTE)
    };
    assert!(plan_has_note().await);

    let problems = burst.get("/api/problems").await.to_string();
    assert!(problems.contains(LatestOnly::BULK_RETRY_NOTE), "{problems}");

    burst.post("/api/deliveries/dlv_2/cancel", json!({})).await;
    let page = burst.app.visit(As::Browser(&ada), "/events/alpha/2").await;
    assert!(page.text().contains("/events/replay?id=alpha/2"));

    let remove = "update push_subscriptions set latest_only = null";
    burst.app.db.execute(remove, &[]).await;
    assert!(!plan_has_note().await);
    for path in offers {
        assert!(!has_warning(path).await, "{path}");
    }
}

#[tokio::test]
async fn page_says_what_a_bulk_retry_has_replaced() {
    let burst = Burst::start().await;
    let ada = burst.app.user("admin", "ada@example.com", &[]).await;
    let fail = "update deliveries set state = 'failed', failure = 'exhausted', replaced_by = null,
            matched_filter_id = (select filter_id from subscription_cursors)
        where id = 'dlv_1'";
    burst.app.db.execute(fail, &[]).await;

    let done = burst
        .app
        .form(Some(&ada), "/deliveries/retry", &[("all", "1")])
        .await;

    let path = done.header("location").expect("a redirect");
    let page = burst.app.get(As::Browser(&ada), path).await.text();
    assert!(page.contains("and not sent: 1 delivery."), "{page}");
}

#[tokio::test]
async fn tab_cancelled_lists_a_replaced_event_and_offers_no_replay_of_all() {
    let burst = Burst::start().await;
    let ada = burst.app.user("admin", "ada@example.com", &[]).await;

    let page = burst
        .app
        .get(As::Browser(&ada), "/events?push=cancelled")
        .await
        .text();
    assert!(
        page.contains("replaced by alpha/2") && !page.contains("Replay all"),
        "{page}"
    );
    assert_eq!(
        burst.get("/api/events?push=cancelled").await["items"],
        json!([])
    );
}
