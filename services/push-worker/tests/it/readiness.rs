//! The readiness of a worker that has set subscriptions aside (invariant
//! "subscriptions are isolated").

use crate::rig::*;
use hooks_testkit::events::NewEvent;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, until};
use time::{Duration, OffsetDateTime};

const SET_ASIDE: &str =
    "select count(*) from subscription_cursors where set_aside_error is not null";
const DELIVERED: &str = "select count(*) from deliveries where state = 'delivered'";

fn is_ready(worker: &Worker) -> bool {
    worker.0.skeleton.readiness.is_ready()
}

async fn until_ready(worker: &Worker) {
    until(TIMEOUT, "a ready worker", async || is_ready(worker)).await;
}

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
    rig.db.wait_for(SET_ASIDE, "2").await;
    assert!(!is_ready(&worker));

    rig.run("grant insert on deliveries to hooks_push_worker")
        .await;
    rig.db.wait_for(DELIVERED, "2").await;
    until_ready(&worker).await;
}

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
    rig.db.wait_for(SET_ASIDE, "1").await;
    until_ready(&worker).await;

    // The report is renewed after three seconds, in which more trials fail.
    let expiry = "select max(set_aside_expires_at)::text from subscription_cursors";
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
    rig.db.wait_for(SET_ASIDE, "1").await;
    until_ready(&worker).await;
}
