//! Tests how the workspace splits the failures of a status by their errors.

use crate::delivery_pages::count_failures;
use crate::event_pages::{assert_order, deliver, open, page_text, subscribe};
use crate::test_app::{As, Browser, TestApp};
use serde_json::json;

/// The key of an error, and its response.
type Bug = (Option<i64>, &'static str);

const SHIPPING: Bug = (Some(-1), "KeyError: shipping");
const COUPON: Bug = (Some(2), "KeyError: coupon");
const AMOUNT: Bug = (Some(3), "TypeError: amount");
const WITHOUT_KEY: Bug = (None, "recorded by an older worker");

const SHIPPING_GROUP: &str = "500.ffffffffffffffff";

/// A subscription whose deliveries have failed with 500.
struct Incident {
    app: TestApp,
    ada: Browser,
    id: String,
}

impl Incident {
    /// Creates a delivery for each bug. Every second one still waits for a retry.
    async fn with(bugs: &[Bug]) -> Self {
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

    fn address(&self, path: &str, cause: &str) -> String {
        format!("{path}?subscription={}&push=failed&cause={cause}", self.id)
    }

    async fn page(&self, path: &str, cause: &str) -> String {
        let address = self.address(path, cause);
        page_text(&self.app.get(As::Browser(&self.ada), &address).await)
    }

    async fn html(&self, path: &str, cause: &str) -> String {
        let address = self.address(path, cause);
        self.app.get(As::Browser(&self.ada), &address).await.text()
    }

    /// Confirms a bulk action, and returns the status of the response.
    async fn confirm(&self, path: &str, cause: &str) -> u16 {
        let form = [
            ("all", "1"),
            ("subscription", self.id.as_str()),
            ("cause", cause),
        ];
        self.app.form(Some(&self.ada), path, &form).await.status
    }

    async fn retried(&self) -> Vec<i64> {
        let sql = "select array(
            select sequence from deliveries where due_reason = 'replay' order by sequence)";
        self.app.db.query_one(sql, &[]).await.get(0)
    }
}

#[tokio::test]
async fn three_bugs_form_three_groups() {
    let incident = Incident::with(&[AMOUNT, COUPON, COUPON, SHIPPING, SHIPPING, SHIPPING]).await;

    let all = incident.page("/events", "500").await;
    assert_order(
        &all,
        &[
            "KeyError: shipping 3",
            "KeyError: coupon 2",
            "TypeError: amount 1",
        ],
    );
    assert!(!all.contains("Other responses"), "{all}");

    let one = incident.page("/events", SHIPPING_GROUP).await;
    assert!(one.contains("Cause 500 · KeyError: shipping"), "{one}");
    assert_eq!(count_failures(&one), 3, "{one}");
}

#[tokio::test]
async fn retrying_one_group_touches_no_other() {
    let incident =
        Incident::with(&[SHIPPING, SHIPPING, COUPON, COUPON, WITHOUT_KEY, WITHOUT_KEY]).await;

    let plan = incident.page("/deliveries/retry", SHIPPING_GROUP).await;
    assert_order(
        &plan,
        &["Retry 2 deliveries", "Newest example KeyError: shipping"],
    );
    let form = incident.html("/deliveries/retry", SHIPPING_GROUP).await;
    assert!(form.contains(&format!("value=\"{SHIPPING_GROUP}\"")));

    incident.confirm("/deliveries/retry", SHIPPING_GROUP).await;

    assert_eq!(incident.retried().await, [1, 2]);
    let sql = "select count(*) from audit where audit::text like '%ffffffffffffffff%'";
    let audited_keys: i64 = incident.app.db.query_one(sql, &[]).await.get(0);
    assert_eq!(audited_keys, 0);
}

#[tokio::test]
async fn other_responses_are_the_smaller_groups_and_those_without_a_key() {
    let mut bugs = vec![SHIPPING, WITHOUT_KEY, WITHOUT_KEY];
    let mut others = "500.not".to_owned();
    for key in 1..=5_i64 {
        bugs.extend([(Some(key), "a frequent bug"); 2]);
        others += &format!(".{key:016x}");
    }
    let incident = Incident::with(&bugs).await;

    let all = incident.html("/events", "500").await;
    assert!(all.contains(&others) && !all.contains(SHIPPING_GROUP));

    let list = incident.page("/events", &others).await;
    assert_order(&list, &["Cause 500 · Other responses", "Other responses 3"]);
    assert_eq!(count_failures(&list), 3, "{list}");

    let plan = incident.page("/deliveries/retry", &others).await;
    assert_order(
        &plan,
        &["Retry 3 deliveries", "Errors left out a frequent bug"],
    );

    incident.confirm("/deliveries/retry", &others).await;
    assert_eq!(incident.retried().await, [1, 2, 3]);
}

#[tokio::test]
async fn confirmation_quotes_no_error_of_another_source() {
    let incident = Incident::with(&[SHIPPING]).await;
    let app = &incident.app;
    let bob = app.user("operator", "bob@example.com", &["beta"]).await;

    let address = incident.address("/deliveries/retry", SHIPPING_GROUP);
    let plan = app.get(As::Browser(&bob), &address).await.text();

    assert!(!plan.contains("KeyError"), "{plan}");
}

#[tokio::test]
async fn cancel_and_the_api_refuse_groups() {
    let incident = Incident::with(&[SHIPPING, COUPON]).await;

    for cause in [SHIPPING_GROUP, "500.not.ffffffffffffffff"] {
        assert_eq!(incident.confirm("/deliveries/cancel", cause).await, 400);
    }

    for field in ["cause", "status"] {
        let mut input = json!({"subscription": incident.id});
        input[field] = json!(SHIPPING_GROUP);
        let caller = As::Browser(&incident.ada);
        let response = incident
            .app
            .call(caller, "POST", "/api/deliveries/retry", input)
            .await;
        assert_eq!(response.status, 400, "{field}");
    }
}

#[tokio::test]
async fn malformed_group_retries_nothing() {
    let incident = Incident::with(&[SHIPPING]).await;
    let too_many = format!("500.not{}", ".0000000000000002".repeat(6));

    for cause in [
        "500.",
        "500.ff",
        "500.+fffffffffffffff",
        "500.ffffffffffffffff.0000000000000002",
        "500.not",
        "500.not.",
        ".ffffffffffffffff",
        "timeout.ffffffffffffffff",
        too_many.as_str(),
    ] {
        let status = incident.confirm("/deliveries/retry", cause).await;
        assert_eq!(status, 400, "{cause}");
    }
    assert!(incident.retried().await.is_empty());
}

#[tokio::test]
async fn erasure_clears_the_key() {
    let incident = Incident::with(&[SHIPPING, COUPON]).await;
    let db = &incident.app.db;

    db.execute("select erase_events('{alpha}', '{1}')", &[])
        .await;

    let sql = "select array_agg(error_key order by delivery_id) from attempts";
    let keys: Vec<Option<i64>> = db.query_one(sql, &[]).await.get(0);
    assert_eq!(keys, [None, COUPON.0]);
}
