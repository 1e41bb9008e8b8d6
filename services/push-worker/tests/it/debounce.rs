//! Conformance: `debounce` (services/push-worker/README.md, invariant "the newest event wins").

use crate::support::again;
use crate::support::credentials::delivered;
use crate::support::debounce::{
    EARLY_RETRY, LATE_RETRY, PERIOD, claim_after, claim_first, debounce, fail, received,
    replacements, start_receiver, wait_for_replaced,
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
async fn event_waits_for_an_open_request_and_for_its_own_period() {
    let keyed = debounce(4, "7").await;
    let first = claim_first(&keyed).await;

    // The request ends before the period.
    keyed.create(2).await;
    keyed.claims([]).await;
    record(&keyed.worker, success(&first)).await;
    let third = claim_after(&keyed, PERIOD, 3).await;

    // The period ends before the request. `advance` would also end the lease.
    keyed.create(1).await;
    keyed
        .run("update deliveries set period_ends_at = now() where sequence = 4")
        .await;
    keyed.claims([]).await;
    record(&keyed.worker, success(&third)).await;
    keyed.claims([4]).await;

    assert_eq!(replacements(&keyed).await, [(2, 3)]);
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

#[tokio::test]
async fn waiting_event_replaces_a_request_that_fails() {
    for retry in [EARLY_RETRY, LATE_RETRY] {
        let keyed = debounce(2, "7").await;
        let first = claim_first(&keyed).await;
        keyed.create(1).await;
        keyed.claims([]).await;

        fail(&keyed, &first, retry).await;

        claim_after(&keyed, retry.min(PERIOD), 2).await;
        assert_eq!(replacements(&keyed).await, [(1, 2)]);
    }
}
