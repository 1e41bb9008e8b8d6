//! Failing receivers, rate limits, system events and metrics.

use crate::support::rig::{Rig, SOURCE, claim_up_to, release};
use hooks_inspector_domain::push::subscriptions;
use hooks_push_api::settings::NewSubscription;
use hooks_testkit::gate::Gate;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

#[tokio::test]
async fn late_attempts_do_not_change_the_health_of_the_receiver() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let gate = Gate::closed();
    receiver.respond("/", Script::close().after(gate.clone()));
    let subscription = rig.subscribe("one", &receiver.url("/")).await;
    rig.many_events(8).await;
    let worker = rig.worker("").await;
    until(TIMEOUT, "eight requests to be under way", async || {
        gate.waiting() == 8
    })
    .await;

    rig.db
        .execute("update deliveries set claim_token = gen_random_uuid()", &[])
        .await;
    let operator = rig.operator().await;
    let before = subscriptions::show(&operator, &subscription)
        .await
        .expect("there");

    gate.open();
    until(TIMEOUT, "eight late attempts", async || {
        let late = "select count(*) from attempts where late and outcome = 'network_error'";
        rig.db.query_one(late, &[]).await.get::<_, i64>(0) == 8
    })
    .await;

    // A stopping worker first writes all changes to the health of receivers.
    worker.stop().await;

    let mut after = subscriptions::show(&operator, &subscription)
        .await
        .expect("there");
    after.lag.oldest_seconds = before.lag.oldest_seconds;
    assert_eq!(after, before);
}

#[tokio::test]
async fn delivery_of_a_deleted_event_fails_without_a_request() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let subscription = rig.subscribe("one", &receiver.url("/")).await;
    rig.events(1).await;
    let connection = rig.connection().await;
    let claims = claim_up_to(&connection, 1).await;
    release(&connection, &claims).await;
    rig.db
        .execute("delete from events where source = $1", &[&SOURCE])
        .await;

    let worker = rig.worker("").await;
    let (id, row) = rig.settled(&subscription, "failed", 0).await;

    assert_eq!(row.failure.as_deref(), Some("expired"));
    assert_eq!(rig.history(&id).await.len(), 0);

    worker.stop().await;
    assert!(receiver.requests().is_empty());
}

#[tokio::test]
async fn failures_are_reported_once_per_minute_with_a_count() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(500));
    let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
    new.settings.retry = Some(json!({"schedule": []}));
    rig.subscribe_with(new).await;
    let mut own = NewSubscription::new("own", "hooks.system", &receiver.url("/"));
    own.settings.retry = Some(json!({"schedule": []}));
    rig.subscribe_with(own).await;
    rig.many_events(30).await;

    let worker = rig.worker("").await;
    until(
        TIMEOUT,
        "30 deliveries and the report about them to fail",
        async || {
            let failed = rig.count("failed").await;
            if failed == 31 { Ok(()) } else { Err(failed) }
        },
    )
    .await;
    worker.stop().await;

    let reports: i64 = rig
        .db
        .query_one(
            "select count(*) from events where source = 'hooks.system'",
            &[],
        )
        .await
        .get(0);
    let suppressed: i32 = rig
        .db
        .query_one("select sum(suppressed)::int from system_notices", &[])
        .await
        .get(0);
    let reported_failures: i64 = rig
        .db
        .query_one(
            "select (convert_from(body, 'UTF8')::json->>'count')::bigint from events
            where source = 'hooks.system'",
            &[],
        )
        .await
        .get(0);
    assert_eq!(reports, 1);
    assert_eq!(reported_failures + i64::from(suppressed), 30);
}
