//! Conformance: claiming (services/push-worker/README.md, "Conformance").

use crate::support::claims::claim_concurrently;
use crate::support::rig::{
    Rig, SOURCE, claim, claim_request, claim_up_to, only_claim, record, record_all, release,
    success,
};
use hooks_core::db::PROTOCOL_VERSION;
use hooks_core::event::delivery::DeliveryId;
use hooks_push_api::settings::NewSubscription;
use hooks_push_worker::claim::plan::Revisit;
use hooks_push_worker::store::STATEMENTS;
use std::collections::BTreeSet;
use std::time::Duration;

#[tokio::test]
async fn every_statement_prepares_for_its_role() {
    let rig = Rig::new().await;
    let worker = rig.connection().await;
    let operator = rig.operator().await;

    for sql in STATEMENTS {
        worker
            .statement(*sql)
            .await
            .unwrap_or_else(|error| panic!("{}: {error:?}", sql.name));
    }
    for sql in hooks_inspector_domain::push::STATEMENTS {
        operator
            .statement(*sql)
            .await
            .unwrap_or_else(|error| panic!("{}: {error:?}", sql.name));
    }

    rig.db
        .assert_new_columns_are_ignored(STATEMENTS.iter().map(|sql| sql.text))
        .await;
}

#[tokio::test]
async fn concurrent_claims_do_not_overlap() {
    let rig = Rig::new().await;
    let due: BTreeSet<DeliveryId> = rig.due(24).await.into_iter().map(|c| c.id).collect();

    let claims = claim_concurrently(&rig, 6, 24).await.concat();

    assert_eq!(claims.len(), 24);
    assert_eq!(claims.iter().cloned().collect::<BTreeSet<_>>(), due);

    for id in &due {
        let row = rig.delivery(id).await;
        let left = row.lease_left.expect("a lease");
        assert!(
            row.state == "processing" && left > 50.0 && left <= 60.0,
            "{row:?}"
        );
    }
}

#[tokio::test]
async fn claim_is_committed() {
    let rig = Rig::new().await;
    let claimed = rig.one_claimed(&rig.connection().await).await;
    let row = rig.delivery(&claimed.id).await;
    assert_eq!(row.counts(), ("processing", 0, 0));
    assert_eq!(row.token, Some(claimed.token));
}

#[tokio::test]
async fn delivery_is_not_claimed_during_its_lease() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    rig.one_claimed(&connection).await;
    rig.advance(30.0).await;

    assert_eq!(claim_up_to(&connection, 10).await, []);
}

#[tokio::test]
async fn delivery_is_claimed_with_a_new_token_after_its_lease() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let first = rig.one_claimed(&connection).await;
    rig.advance(61.0).await;

    let again = only_claim(
        claim(&connection, &claim_request(10))
            .await
            .expect("a claim"),
    );

    assert_eq!(again.id, first.id);
    assert_ne!(again.token, first.token);
    assert_eq!(again.lost_claims, 1);
    assert!(!again.is_alone());
}

#[tokio::test]
async fn lease_ends_at_exactly_its_time() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    rig.one_claimed(&connection).await;

    // The claim compares this with the start time of its own statement, which is later.
    rig.db
        .execute(
            "update deliveries set claim_expires_at = clock_timestamp()",
            &[],
        )
        .await;

    assert_eq!(claim_up_to(&connection, 10).await.len(), 1);
}

#[tokio::test]
async fn only_one_worker_takes_over_a_lost_claim() {
    let rig = Rig::new().await;
    rig.one_claimed(&rig.connection().await).await;
    rig.advance(61.0).await;

    let mut claim_counts: Vec<usize> = claim_concurrently(&rig, 2, 10)
        .await
        .iter()
        .map(Vec::len)
        .collect();
    claim_counts.sort_unstable();
    assert_eq!(claim_counts, [0, 1]);
}

#[tokio::test]
async fn lost_claims_are_taken_over_within_the_usual_limits() {
    let rig = Rig::new().await;
    let mut new = NewSubscription::new("one", SOURCE, "http://127.0.0.1:9/");
    new.settings.max_in_flight = 20;
    let id = rig.subscribe_with(new).await;
    rig.many_events(20).await;
    rig.db
        .execute("update subscription_cursors set window_size = 20", &[])
        .await;
    let connection = rig.connection().await;
    assert_eq!(claim_up_to(&connection, 20).await.len(), 20);

    rig.advance(61.0).await;
    rig.db
        .execute(
            "update subscriptions set max_in_flight = 5 where id = $1",
            &[&id],
        )
        .await;

    assert_eq!(claim_up_to(&connection, 20).await.len(), 5);
    assert_eq!(claim_up_to(&connection, 20).await, []);
}

#[tokio::test]
async fn delivered_delivery_is_never_claimed() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let claimed = rig.one_claimed(&connection).await;
    record(&connection, success(&claimed)).await;
    rig.db
        .execute(
            "update deliveries set next_attempt_at = next_attempt_at - interval '1 day',
                 completed_at = completed_at - interval '1 day'",
            &[],
        )
        .await;

    assert_eq!(claim_up_to(&connection, 10).await, []);
}

#[tokio::test]
async fn max_in_flight_is_exact_with_concurrent_claims() {
    let rig = Rig::new().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.many_events(200).await;

    let claimed: usize = claim_concurrently(&rig, 8, 50)
        .await
        .iter()
        .map(Vec::len)
        .sum();
    assert_eq!(claimed, 10);
    assert_eq!(claim_up_to(&rig.connection().await, 50).await, []);
}

#[tokio::test]
async fn worker_with_older_protocol_neither_claims_nor_records() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let claimed = rig.one_claimed(&connection).await;
    rig.events(1).await;
    rig.advance(61.0).await;
    rig.db
        .execute(
            "update claim_protocol set version = $1 + 1",
            &[&PROTOCOL_VERSION],
        )
        .await;

    assert_eq!(claim_up_to(&connection, 10).await, []);

    let recorded = record_all(&connection, 1, &[success(&claimed)]).await;
    assert_eq!(recorded, []);
    assert_eq!(
        rig.delivery(&claimed.id).await.counts(),
        ("processing", 0, 0)
    );
}

#[tokio::test]
async fn retries_that_left_room_for_a_new_event_are_looked_at_again_at_once() {
    let rig = Rig::new().await;
    let id = rig.subscribe("one", "http://127.0.0.1:9/").await;
    let connection = rig.connection().await;
    rig.events(9).await;
    release(&connection, &claim_up_to(&connection, 9).await).await;
    rig.db
        .execute(
            "update deliveries set attempts = 1, cycle_attempts = 1",
            &[],
        )
        .await;
    rig.events(1).await;

    let batch = claim(&connection, &claim_request(10))
        .await
        .expect("a claim");

    assert_eq!(
        batch.claims.len(),
        6,
        "half of the window, and the new event"
    );
    assert!(
        batch
            .unfinished
            .contains(&(id, Revisit::After(Duration::ZERO)))
    );
}
