//! Tests how the workspace splits the failures of a status by their errors.

use crate::support::delivery_pages::count_failures;
use crate::support::error_groups::{COUPON, Incident, SHIPPING, SHIPPING_GROUP, WITHOUT_KEY};
use crate::support::event_pages::assert_order;
use crate::support::test_app::As;
use serde_json::json;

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
