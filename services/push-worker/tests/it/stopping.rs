//! A subscription is disabled together with the failure that demands it, and never stops others.

use crate::support::rig::{claim_one, claim_up_to, record, success};
use crate::support::stopping::{gone, state, stopping, ten_claims};

#[tokio::test]
async fn late_attempts_neither_count_as_gone_nor_reset_the_count() {
    let (rig, connection, superseded) = ten_claims().await;
    rig.advance(1000.0).await;
    let current = claim_up_to(&connection, 10).await;

    for claim in &current[..4] {
        record(&connection, gone(claim)).await;
    }
    record(&connection, gone(&superseded[8])).await;
    record(&connection, success(&superseded[9])).await;
    assert_eq!(state(&rig).await, "active");

    record(&connection, gone(&current[4])).await;
    assert_eq!(state(&rig).await, "disabled");
}

#[tokio::test]
async fn first_gone_event_stops_a_subscription_that_stops_on_failure() {
    let rig = stopping().await;
    let connection = rig.connection().await;

    record(&connection, gone(&claim_one(&connection).await)).await;

    assert_eq!(state(&rig).await, "disabled");
}
