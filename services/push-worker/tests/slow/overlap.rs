//! What a worker does at the same time: a claim beside a commit, and two claims side by side.

use crate::support::credentials::subscribe;
use crate::support::overlap::{proxy_for, start_behind};
use crate::support::rig::{Rig, SOURCE, settings_context};
use hooks_inspector_domain::push::subscriptions;
use hooks_push_api::settings::NewSubscription;
use hooks_testkit::gate::Gate;
use hooks_testkit::proxy::{At, Cut};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;
use std::collections::BTreeSet;

/// More than two claims take.
const MANY: usize = 300;

/// Each subscription has a path of its own.
async fn subscribe_many(rig: &Rig, receiver: &Receiver) {
    let operator = rig.operator().await;
    let context = settings_context();

    for number in 0..MANY {
        let url = receiver.url(&format!("/{number}"));
        let new = NewSubscription::new(&format!("s{number}"), SOURCE, &url);
        let created = subscriptions::create(&operator, &context, &new).await;
        created.expect("a subscription");
    }
}

/// Sends one event to many subscriptions, each of which must get it once.
async fn fan_out(push: &str, cut: Option<Cut>) {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    subscribe_many(&rig, &receiver).await;
    rig.events(1).await;

    let proxy = proxy_for(&rig).await;
    let interrupted = cut.map(|cut| proxy.cut_when(At::statement("commit"), cut));
    let worker = start_behind(&rig, &proxy, push).await;
    until(TIMEOUT, "all deliveries", async || {
        rig.count("delivered").await == MANY as i64
    })
    .await;

    worker.stop().await;

    let requests = receiver.requests();
    let paths: BTreeSet<&str> = requests.iter().map(|request| request.path()).collect();
    assert_eq!((requests.len(), paths.len()), (MANY, MANY));
    assert!(interrupted.is_none_or(|trip| trip.fired() == 1));
}

#[tokio::test]
async fn worker_with_few_connections_serves_all_subscriptions() {
    fan_out("max_connections: 5", None).await;
}

#[tokio::test]
async fn claim_goes_on_when_the_commit_beside_it_is_interrupted() {
    for cut in [Cut::Before, Cut::AfterResponse] {
        fan_out("", Some(cut)).await;
    }
}

#[tokio::test]
async fn two_claims_run_side_by_side_within_the_capacity_of_the_worker() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let responses = Gate::closed();
    receiver.respond_elsewhere(Script::status(200).after(responses.clone()));
    subscribe_many(&rig, &receiver).await;
    rig.run("update subscription_cursors set last_attempt_succeeded = true")
        .await;
    rig.events(3).await;

    let proxy = proxy_for(&rig).await;
    let claims = Gate::closed();
    proxy.pause_when(At::statement("store::FAN_OUT").always(), claims.clone());
    let worker = start_behind(&rig, &proxy, "concurrency: 400").await;

    until(TIMEOUT, "two claims", async || claims.waiting() == 2).await;
    claims.open();

    receiver.wait_for(400, TIMEOUT).await;
    assert_eq!(rig.count("processing").await, 400);
    responses.open();
    until(TIMEOUT, "all deliveries", async || {
        rig.count("delivered").await == 3 * MANY as i64
    })
    .await;
    worker.stop().await;

    assert_eq!(receiver.requests().len(), 3 * MANY);
    assert!(receiver.peak_in_flight() <= 400);
}

#[tokio::test]
async fn new_worker_delivers_although_the_server_refuses_further_connections() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    subscribe_many(&rig, &receiver).await;
    let worker = rig.worker("").await;

    // The claims and the results have their sessions.
    let sessions = "select count(*) filter (where query ~ '^(rollback|/\\* store::LOCK )') > 0
            and count(*) filter (where query like '%set enable_seqscan = off%') > 0
        from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()";
    rig.db.wait_for(sessions, "true").await;
    let refuse = format!("alter database {} connection limit 0", rig.db.name());
    rig.run(&refuse).await;

    rig.events(1).await;
    until(TIMEOUT, "all results", async || {
        rig.count("delivered").await == MANY as i64
    })
    .await;
    worker.stop().await;
    assert_eq!(receiver.requests().len(), MANY);
}

#[tokio::test]
async fn success_ends_a_failure_whose_health_was_not_stored_at_its_claim() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let settings = json!({"retry": {"schedule": ["1h"]}});
    subscribe(&rig, "one", &receiver.url("/"), settings).await;
    let proxy = proxy_for(&rig).await;
    let worker = start_behind(&rig, &proxy, "").await;
    let is_healthy = "select last_attempt_succeeded and failing_since is null
        from subscription_cursors";
    rig.events(1).await;
    rig.db.wait_for(is_healthy, "true").await;

    let gate = Gate::closed();
    let storing = proxy.pause_when(At::statement("store::LOCK_CURSORS"), gate.clone());
    receiver.respond("/", Script::status(400));
    rig.events(1).await;
    storing.wait(TIMEOUT).await;

    receiver.respond("/", Script::status(200));
    rig.events(1).await;
    until(TIMEOUT, "a success", async || {
        rig.count("delivered").await == 2
    })
    .await;
    gate.open();
    worker.stop().await;

    assert!(rig.db.query_one(is_healthy, &[]).await.get::<_, bool>(0));
}
