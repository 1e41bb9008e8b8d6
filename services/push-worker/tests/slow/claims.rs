//! Conformance: claiming (services/push-worker/README.md, "Conformance").

use crate::support::claims::claim_concurrently;
use crate::support::rig::{Rig, claim, claim_request, claim_up_to, give_back, record, success};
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
    give_back(&connection, &claim_up_to(&connection, 30).await).await;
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
