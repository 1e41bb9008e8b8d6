//! The readiness of a worker that has quarantined subscriptions (invariant
//! "subscriptions are isolated").

use crate::support::readiness::{DELIVERED, QUARANTINED, is_ready, until_ready};
use crate::support::rig::{Rig, SOURCE};
use hooks_testkit::events::NewEvent;
use hooks_testkit::receiver::Receiver;
use time::{Duration, OffsetDateTime};

#[tokio::test]
async fn worker_is_ready_while_one_subscription_fails_and_another_works() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let bad = rig.subscribe("bad", &receiver.url("/")).await;
    rig.subscribe("good", &receiver.url("/")).await;
    let reject = format!("alter table deliveries add check (subscription_id <> '{bad}')");
    rig.run(&reject).await;
    rig.events(1).await;

    let worker = rig.worker("").await;
    rig.db.wait_for(DELIVERED, "1").await;
    rig.db.wait_for(QUARANTINED, "1").await;
    until_ready(&worker).await;

    // The report is renewed after three seconds, in which more isolated batches fail.
    let expiry = "select max(quarantine_expires_at)::text from subscription_cursors";
    let first: String = rig.db.query_one(expiry, &[]).await.get(0);
    let is_renewed = format!("select ({expiry}) <> '{first}'");
    rig.db.wait_for(&is_renewed, "true").await;
    assert!(is_ready(&worker));
}

#[tokio::test]
async fn worker_is_ready_while_its_only_subscription_waits_for_a_lock() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    rig.subscribe("locked", &receiver.url("/")).await;
    let old_event = NewEvent {
        received_at: Some(OffsetDateTime::now_utc() - Duration::days(2)),
        ..NewEvent::of(SOURCE)
    };
    rig.db.append_copies(&old_event, 1).await;

    let name = "select tableoid::regclass::text from events";
    let partition: String = rig.db.query_one(name, &[]).await.get(0);
    let vacuum = rig.db.client().await;
    let lock = format!("begin; lock table {partition} in access exclusive mode");
    vacuum.batch_execute(&lock).await.expect("the lock");

    let worker = rig.worker("").await;
    rig.db.wait_for(QUARANTINED, "1").await;
    until_ready(&worker).await;
}
