//! Conformance: `debounce` (services/push-worker/README.md, invariant "the newest event wins").

use crate::support::again;
use crate::support::credentials::delivered;
use crate::support::debounce::{
    EARLY_RETRY, PERIOD, claim_after, debounce, fail, received, replacements, start_receiver,
    wait_for_replaced,
};
use crate::support::rig::{LONG_WAIT, SOURCE, record, success};
use hooks_inspector_api::events::ReplayTargets;

#[tokio::test]
async fn burst_causes_one_request_for_each_key() {
    let keyed = debounce(1_000, "sequence % 10").await;
    let receiver = start_receiver(&keyed).await;

    let worker = keyed.rig.worker(LONG_WAIT).await;
    wait_for_replaced(&keyed, &worker, 990).await;
    assert!(receiver.requests().is_empty());

    keyed.rig.advance(PERIOD).await;
    delivered(&keyed.rig, 10).await;

    let mut sequences = received(&receiver);
    sequences.sort_unstable();
    assert_eq!(sequences, (991..=1_000).collect::<Vec<u64>>());
}

#[tokio::test]
async fn replay_of_a_replaced_event_neither_waits_nor_is_replaced() {
    let keyed = debounce(4, "7").await;
    keyed.create(2).await;

    again::replay(&keyed.operator, SOURCE, 1, ReplayTargets::All)
        .await
        .expect("replayed");
    let [replay] = keyed.claims([1]).await;
    fail(&keyed, &replay, EARLY_RETRY).await;
    keyed.create(2).await;

    let replay = claim_after(&keyed, EARLY_RETRY, 1).await;
    record(&keyed.worker, success(&replay)).await;
    claim_after(&keyed, PERIOD - EARLY_RETRY, 4).await;
    assert_eq!(replacements(&keyed).await, [(2, 4), (3, 4)]);
}
