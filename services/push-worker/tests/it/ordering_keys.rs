//! Conformance: ordering keys (services/push-worker/README.md, invariant "one request per key").

use crate::support::credentials::delivered;
use crate::support::keyed::{KeyedSubscription, number};
use crate::support::rig::{LONG_WAIT, final_failure, record};
use hooks_testkit::http::get;
use hooks_testkit::receiver::{Receiver, Script};
use serde_json::json;

#[tokio::test]
async fn stuck_key_holds_up_neither_other_keys_nor_events_without_one() {
    let keyed = KeyedSubscription::new(
        1_210,
        "case when sequence <= 1200 then 1 when sequence > 1203 then 2 end",
    )
    .await;
    let receiver = Receiver::start().await;
    receiver.respond_with("/", |request| {
        let fails = [1, 1_201].contains(&number(request, "X-Hooks-Sequence"));
        Script::status(if fails { 500 } else { 200 })
    });
    keyed.change(json!({"url": receiver.url("/")})).await;

    let worker = keyed.rig.worker(LONG_WAIT).await;
    delivered(&keyed.rig, 9).await;

    assert_eq!(
        keyed
            .count("select count(*) from deliveries where next_attempt_at is null")
            .await,
        1_199
    );

    let metrics = get(worker.0.runtime.admin_address, "/metrics", &[])
        .await
        .text();
    assert!(
        metrics.contains("hooks_push_without_key_total{subscription=\"one\"} 3\n"),
        "{metrics}"
    );
}

#[tokio::test]
async fn final_failure_stops_the_subscription_if_it_should() {
    let keyed = KeyedSubscription::new(2, "7").await;
    keyed.change(json!({"on_failure": "stop"})).await;
    keyed.create(2).await;

    let [first] = keyed.claims([1]).await;
    record(&keyed.worker, final_failure(&first)).await;

    assert_eq!(
        keyed
            .count("select count(*) from subscription_cursors where state = 'disabled'")
            .await,
        1
    );
}
