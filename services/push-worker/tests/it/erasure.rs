//! Conformance: erased events (services/push-worker/README.md, invariant
//! "erased events stay erased").

use crate::support::credentials::{delivered, subscribe};
use crate::support::erasure::{count, erase, received};
use crate::support::rig::Rig;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

#[tokio::test]
async fn erased_events_leave_the_backlog_and_get_no_delivery() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    subscribe(
        &rig,
        "all",
        &receiver.url("/all"),
        json!({"ordered": true, "on_failure": "stop"}),
    )
    .await;
    subscribe(
        &rig,
        "some",
        &receiver.url("/some"),
        json!({"where": {"method": "POST"}}),
    )
    .await;
    rig.events(5).await;

    for sequence in [1, 3, 5] {
        erase(&rig, sequence).await;
    }
    assert_eq!(
        count(&rig, "select max(behind) from subscription_lag()").await,
        2
    );

    let _worker = rig.worker("").await;
    delivered(&rig, 4).await;
    let passed = "select count(*) from subscription_cursors where cursor = 5 and state = 'active'";
    until(TIMEOUT, passed, async || count(&rig, passed).await == 2).await;

    assert_eq!(count(&rig, "select count(*) from deliveries").await, 4);
    assert_eq!(received(&receiver, "/all"), vec![1, 3]);
    assert_eq!(received(&receiver, "/some").len(), 2);
}
