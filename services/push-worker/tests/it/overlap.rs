//! What a worker does at the same time: a claim beside a result or a change of health.

use crate::support::credentials::subscribe;
use crate::support::keyed::sequence_and_attempt;
use crate::support::overlap::{proxy_for, start_behind};
use crate::support::rig::Rig;
use hooks_testkit::gate::Gate;
use hooks_testkit::proxy::At;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

#[tokio::test]
async fn claim_that_begins_before_the_result_sends_nothing_without_it() {
    for settings in [json!({"ordered": true}), json!({"ordering_key": "key"})] {
        let rig = Rig::new().await;
        let receiver = Receiver::start().await;
        subscribe(&rig, "one", &receiver.url("/"), settings.clone()).await;
        for _ in 0..5 {
            rig.event(br#"{"key":1}"#, &[]).await;
        }

        let proxy = proxy_for(&rig).await;
        let gate = Gate::closed();
        let recording = proxy.pause_when(At::statement("store::RECORD_OWNED"), gate.clone());
        let claims = proxy.count(At::statement("store::CONFIRM"));
        let worker = start_behind(&rig, &proxy, "").await;

        recording.wait(TIMEOUT).await;
        until(TIMEOUT, "a second claim", async || claims.fired() >= 2).await;
        assert_eq!(rig.count("processing").await, 1, "{settings}");
        assert_eq!(receiver.requests().len(), 1, "{settings}");

        gate.open();
        let requests = receiver.wait_for(5, TIMEOUT).await;
        worker.stop().await;
        let sent: Vec<_> = requests.iter().map(sequence_and_attempt).collect();
        assert_eq!(sent, [(1, 1), (2, 1), (3, 1), (4, 1), (5, 1)], "{settings}");
    }
}

#[tokio::test]
async fn success_ends_a_failure_whose_health_was_not_stored_at_its_claim() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let settings = json!({"retry": {"schedule": ["1h"]}});
    subscribe(&rig, "one", &receiver.url("/"), settings).await;
    let proxy = proxy_for(&rig).await;
    let worker = start_behind(&rig, &proxy, "").await;
    let is_healthy = "select last_attempt_succeeded and failing_since is null
        from subscription_cursors";
    rig.events(1).await;
    rig.db.wait_for(is_healthy, "true").await;

    let gate = Gate::closed();
    let storing = proxy.pause_when(At::statement("store::LOCK_CURSORS"), gate.clone());
    receiver.respond("/", Script::status(400));
    rig.events(1).await;
    storing.wait(TIMEOUT).await;

    receiver.respond("/", Script::status(200));
    rig.events(1).await;
    until(TIMEOUT, "a success", async || {
        rig.count("delivered").await == 2
    })
    .await;
    gate.open();
    worker.stop().await;

    assert!(rig.db.query_one(is_healthy, &[]).await.get::<_, bool>(0));
}
