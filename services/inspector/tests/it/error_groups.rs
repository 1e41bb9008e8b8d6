//! Tests how the workspace splits the failures of a status by their errors.

use crate::support::delivery_pages::count_failures;
use crate::support::error_groups::{Bug, COUPON, Incident, SHIPPING, SHIPPING_GROUP};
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
