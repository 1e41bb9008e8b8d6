//! Tests how the workspace splits the failures of a status by their errors.

use crate::support::delivery_pages::count_failures;
use crate::support::error_groups::{Bug, COUPON, Incident, SHIPPING, SHIPPING_GROUP, WITHOUT_KEY};
use crate::support::event_pages::assert_order;

const AMOUNT: Bug = (Some(3), "TypeError: amount");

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
