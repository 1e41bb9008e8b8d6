//! The readiness of a worker that has quarantined subscriptions (invariant
//! "subscriptions are isolated").

use crate::support::readiness::{DELIVERED, QUARANTINED, is_ready, until_ready};
use crate::support::rig::Rig;
use hooks_testkit::receiver::Receiver;

#[tokio::test]
async fn worker_is_not_ready_while_no_claim_succeeds() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    rig.subscribe("one", &receiver.url("/")).await;
    rig.subscribe("two", &receiver.url("/")).await;
    let worker = rig.worker("").await;
    until_ready(&worker).await;

    rig.run("revoke insert on deliveries from hooks_push_worker")
        .await;
    rig.events(1).await;
    // The worker stores this after an empty claim has succeeded.
    rig.db.wait_for(QUARANTINED, "2").await;
    assert!(!is_ready(&worker));

    rig.run("grant insert on deliveries to hooks_push_worker")
        .await;
    rig.db.wait_for(DELIVERED, "2").await;
    until_ready(&worker).await;
}
