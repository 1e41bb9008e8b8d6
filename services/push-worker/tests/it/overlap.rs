//! What a worker does at the same time: a claim beside a result or a change of health.

use crate::support::credentials::subscribe;
use crate::support::keyed::sequence_and_attempt;
use crate::support::overlap::{proxy_for, start_behind};
use crate::support::rig::Rig;
use hooks_testkit::gate::Gate;
use hooks_testkit::proxy::At;
use hooks_testkit::receiver::Receiver;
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
