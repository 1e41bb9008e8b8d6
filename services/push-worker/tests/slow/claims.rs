//! Conformance: claiming (services/push-worker/README.md, "Conformance").

use crate::support::claims::claim_concurrently;
use crate::support::rig::{Rig, claim, claim_request, claim_up_to, record, release, success};
use hooks_core::event::delivery::DeliveryId;
use std::collections::BTreeSet;

#[tokio::test]
async fn concurrent_claims_get_as_many_as_they_request() {
    let rig = Rig::new().await;
    rig.due(40).await;

    let claims = claim_concurrently(&rig, 4, 5).await;

    assert_eq!(
        claims.iter().map(Vec::len).collect::<Vec<_>>(),
        [5, 5, 5, 5]
    );
    assert_eq!(
        claims.concat().into_iter().collect::<BTreeSet<_>>().len(),
        20
    );
}

/// A worker's statement can begin before another worker commits, and get the cursor's lock after.
#[tokio::test]
async fn measuring_sees_a_claim_that_is_newer_than_its_statement() {
    let rig = Rig::new().await;
    let id = rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.events(1).await;
    let holder = rig.db.client().await;
    let hold = "begin; select pg_advisory_xact_lock(1)";
    holder.batch_execute(hold).await.expect("a lock");

    let measure = "select in_flight
        from measure_subscriptions((select array[$1::text] from pg_advisory_xact_lock(1)), 1, 1, 1)";
    let claim_meanwhile = async {
        let waiting = "select count(*) from pg_stat_activity
            where wait_event = 'advisory' and datname = current_database()";
        rig.db.wait_for(waiting, "1").await;
        claim_up_to(&rig.connection().await, 1).await;
        holder.batch_execute("commit").await.expect("commit");
    };
    let measuring = rig.db.client().await;
    let (row, ()) = tokio::join!(
        async { measuring.query_one(measure, &[&id]).await },
        claim_meanwhile
    );

    assert_eq!(row.expect("the facts").get::<_, i32>(0), 1);
}

/// After a second loss, one of the deliveries may be the reason why the workers die.
#[tokio::test]
async fn lost_claims_are_taken_over_together_once_and_then_one_at_a_time() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let all: BTreeSet<DeliveryId> = rig
        .due(30)
        .await
        .into_iter()
        .map(|claim| claim.id)
        .collect();
    assert_eq!(claim_up_to(&connection, 30).await.len(), 30);

    rig.advance(61.0).await;
    let first = claim_up_to(&connection, 30).await;
    assert_eq!(
        first
            .iter()
            .map(|claim| claim.id.clone())
            .collect::<BTreeSet<_>>(),
        all
    );
    assert!(
        first
            .iter()
            .all(|claim| claim.lost_claims == 1 && !claim.is_alone()),
        "{first:?}"
    );

    rig.advance(61.0).await;
    let second = claim_up_to(&connection, 30).await;
    assert!(second.len() == 1 && second[0].is_alone(), "{second:?}");

    let mut busy = claim_request(30);
    busy.capacity.may_reclaim = false;
    let batch = claim(&connection, &busy).await.expect("a claim");
    assert!(
        batch.claims.is_empty(),
        "a worker holds only one at a time: {:?}",
        batch.claims
    );

    record(&connection, success(&second[0])).await;
    release(&connection, &claim_up_to(&connection, 30).await).await;
    let healed = rig
        .db
        .query_one("select count(*) from deliveries where lost_claims = 0", &[])
        .await;
    assert_eq!(
        healed.get::<_, i64>(0),
        2,
        "a result and a returned claim both reset the count"
    );
}
