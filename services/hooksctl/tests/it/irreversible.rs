//! Deleting a subscription says what it costs.

use crate::support::relay::{
    add_subscription, as_admin, assert_says, store_demo, wait_for_deliveries, whole_relay,
};
use hooks_testkit::port;

#[tokio::test]
async fn deletion_counts_given_up_deliveries_and_the_backlog() {
    let relay = whole_relay("").await;
    let nowhere = format!("http://127.0.0.1:{}/", port::free());
    add_subscription(&relay, "a", &nowhere, &["--retry", "none"]).await;
    store_demo(&relay, "1", b"{}").await;
    wait_for_deliveries(&relay, "a", "failed", 1, 1).await;

    let admin = as_admin(&relay);
    admin
        .run(&["subscriptions", "pause", "a"])
        .await
        .expect_success();
    store_demo(&relay, "2", b"{}").await;
    store_demo(&relay, "3", b"{}").await;

    let output = admin.run(&["subscriptions", "rm", "a"]).await;
    assert_says(&output, 2, &["2 in the backlog and 1 given up", "--yes"]);
}
