//! Conformance: ordering keys (services/push-worker/README.md, invariant "one request per key").

use crate::support::again;
use crate::support::credentials::delivered;
use crate::support::keyed::{KeyedSubscription, number};
use crate::support::rig::{LONG_WAIT, claim_up_to, final_failure, record, retryable, success};
use hooks_postgres::Transaction;
use hooks_testkit::http::get;
use hooks_testkit::receiver::{Receiver, Script};
use serde_json::json;

#[tokio::test]
async fn next_delivery_starts_whenever_the_result_commits() {
    let keyed = KeyedSubscription::new(5, "7").await;
    let recorder = keyed.rig.connection().await;
    keyed.create(1).await;
    let [before] = keyed.claims([1]).await;
    record(&recorder, success(&before)).await;
    keyed.create(1).await;

    let [during] = keyed.claims([2]).await;
    let creation = Transaction::begin(&keyed.worker).await.expect("begun");
    keyed.create(1).await;
    record(&recorder, success(&during)).await;
    assert_eq!(claim_up_to(&recorder, 10).await, []);

    creation.commit().await.expect("committed");

    let [around] = keyed.claims([3]).await;
    let result = Transaction::begin(&recorder).await.expect("begun");
    record(&recorder, success(&around)).await;
    keyed.create(1).await;
    keyed.claims([]).await;
    result.commit().await.expect("committed");

    let [after] = keyed.claims([4]).await;
    keyed.create(1).await;
    keyed.claims([]).await;
    record(&recorder, success(&after)).await;
    keyed.claims([5]).await;
}

#[tokio::test]
async fn retried_earlier_event_goes_next() {
    let keyed = KeyedSubscription::new(3, "7").await;
    keyed.create(3).await;

    for is_being_sent in [true, false] {
        let [first] = keyed.claims([1]).await;
        record(&keyed.worker, final_failure(&first)).await;
        let [second] = keyed.claims([2]).await;
        let retry = async || again::retry(&keyed.operator, &first.id).await;
        if is_being_sent {
            retry().await;
            keyed.claims([]).await;
            record(&keyed.worker, retryable(&second)).await;
        } else {
            record(&keyed.worker, retryable(&second)).await;
            keyed.rig.advance(-3600.0).await;
            keyed.claims([]).await;
            retry().await;
        }
    }

    for sequence in 1..=3 {
        let [next] = keyed.claims([sequence]).await;
        record(&keyed.worker, success(&next)).await;
    }
}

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
