//! Failing receivers, rate limits, system events and metrics.

use crate::support::rig::{
    ALERT_TEXTS, Rig, SOURCE, claim_one, claim_up_to, final_failure, record, retryable, tester,
};
use hooks_inspector_domain::push::{deliveries, subscriptions};
use hooks_push_api::RetrySchedule;
use hooks_push_api::settings::NewSubscription;
use hooks_push_worker::store::{self, HealthSummary};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use std::time::Duration;

#[tokio::test]
async fn subscription_that_fails_for_days_is_disabled_and_keeps_its_deliveries() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let claimed = rig.one_claimed(&connection).await;
    record(&connection, retryable(&claimed)).await;
    rig.db
        .execute(
            "update subscription_cursors set failing_since = now() - interval '6 days'",
            &[],
        )
        .await;

    let health_changes = [(
        claimed.subscription.clone(),
        HealthSummary {
            failures: 1,
            ..HealthSummary::default()
        },
    )];
    store::update_health(
        &connection,
        Duration::from_secs(5 * 86_400),
        &health_changes,
    )
    .await
    .expect("updated");

    let cursor = rig
        .db
        .query_one("select state, state_reason from subscription_cursors", &[])
        .await;
    assert_eq!((cursor.get(0), cursor.get(1)), ("disabled", "failing"));

    rig.advance(100.0).await;
    assert_eq!(claim_up_to(&connection, 1).await, []);
    assert_eq!(rig.delivery(&claimed.id).await.state, "pending");

    subscriptions::resume(&rig.operator().await, &tester(), &claimed.subscription)
        .await
        .expect("resumed");
    assert_eq!(claim_up_to(&connection, 1).await.len(), 1);
}

#[tokio::test]
async fn rate_limit_holds_across_workers() {
    let rig = Rig::new().await;
    let mut new = NewSubscription::new("one", SOURCE, "http://127.0.0.1:9/");
    new.settings.rate = Some(4.0);
    new.settings.max_in_flight = 1000;
    rig.subscribe_with(new).await;
    rig.many_events(100).await;
    let first = rig.connection().await;
    let second = rig.connection().await;

    // A burst is at most the limit of one second, also after the clock was set back.
    for (idle, saved) in [(0.6, 2.4_f64), (3600.0, 4.0), (-3600.0, 4.0)] {
        let began = std::time::Instant::now();
        let set = "update subscription_cursors set window_size = 100, rate_left = 0,
            rate_at = clock_timestamp() - make_interval(secs => $1)";
        rig.db.execute(set, &[&idle]).await;
        let claimed = claim_up_to(&first, 50).await.len() + claim_up_to(&second, 50).await.len();
        let allowed = saved.floor()..=saved + 4.0 * began.elapsed().as_secs_f64();
        assert!(
            allowed.contains(&(claimed as f64)),
            "after {idle} s: {claimed}, not in {allowed:?}"
        );
    }
}

#[tokio::test]
async fn claim_that_was_held_up_leaves_no_burst_to_the_next() {
    let rig = Rig::new().await;
    let mut new = NewSubscription::new("one", SOURCE, "http://127.0.0.1:9/");
    new.settings.rate = Some(1.0);
    rig.subscribe_with(new).await;
    rig.many_events(2).await;
    let worker = rig.connection().await;

    // With this lock, a claim can measure, but can't create a delivery.
    let blocker = rig.db.client().await;
    let lock = "begin; lock table deliveries in share mode";
    blocker.batch_execute(lock).await.expect("a lock");
    let release = async {
        let waiting = "select count(*) from pg_stat_activity
            where datname = current_database() and wait_event_type = 'Lock'
                and query_start < clock_timestamp() - interval '300 milliseconds'";
        rig.db.wait_for(waiting, "1").await;

        let now = blocker.query_one("select clock_timestamp()", &[]).await;
        blocker.batch_execute("commit").await.expect("a commit");
        now.expect("the time").get::<_, std::time::SystemTime>(0)
    };
    let (claims, released_at) = tokio::join!(claim_up_to(&worker, 50), release);
    assert_eq!(claims.len(), 1);

    let credit = "select extract(epoch from $1 - rate_at)::float8 from subscription_cursors";
    let seconds: f64 = rig.db.query_one(credit, &[&released_at]).await.get(0);
    assert!(seconds <= 0.05, "{seconds}");
}

#[tokio::test]
async fn large_body_is_sent_completely_and_response_is_recorded() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(200).body("y".repeat(5000)));
    let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
    new.settings.recorded_response_bytes = 1024;
    let subscription = rig.subscribe_with(new).await;
    let body: Vec<u8> = (0..3_000_000u32).map(|n| (n % 251) as u8).collect();
    rig.event(&body, &[]).await;

    let worker = rig.worker("").await;
    let (id, _) = rig.settled(&subscription, "delivered", 1).await;

    assert!(receiver.requests()[0].body == body);

    let shown = deliveries::show(
        &rig.operator().await,
        &id.as_str().into(),
        &RetrySchedule::default(),
        &Default::default(),
    )
    .await
    .expect("there");
    assert_eq!(
        shown.attempt_history[0]
            .response
            .as_ref()
            .map(|text| text.0.as_str()),
        Some("y".repeat(1024).as_str())
    );
    worker.stop().await;
}

/// Fails a delivery as a worker does that dies directly after its commit.
async fn fail_without_report() -> Rig {
    let rig = Rig::new().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.events(1).await;

    let connection = rig.claiming_session().await;
    let claim = claim_one(&connection).await;
    record(&connection, final_failure(&claim)).await;
    rig
}

#[tokio::test]
async fn failure_is_reported_by_another_worker_if_its_own_has_died() {
    let rig = fail_without_report().await;
    rig.run("update system_notices set counted_at = counted_at - interval '10 seconds'")
        .await;

    let worker = rig.worker("").await;

    let text = "hooks has given up on 1 delivery to subscription one: all attempts failed.";
    rig.db.wait_for(ALERT_TEXTS, text).await;
    worker.stop().await;
}

#[tokio::test]
async fn report_adds_the_error_to_a_failure_that_is_counted_already() {
    let rig = fail_without_report().await;

    rig.run(
        r#"select append_system_event(id, 'delivery.failed', 'evt_1', '{"error": "no"}', 0)
           from subscriptions"#,
    )
    .await;

    let text = "hooks has given up on 1 delivery to subscription one: no.";
    rig.db.wait_for(ALERT_TEXTS, text).await;
}

#[tokio::test]
async fn alert_that_waits_for_a_lock_holds_up_no_result() {
    let rig = fail_without_report().await;
    let holder = rig.db.client().await;
    let lock = "begin; select from source_heads where source = 'hooks.system' for update";
    holder.batch_execute(lock).await.expect("a lock");

    let reporter = rig.db.client().await;
    let report = "select append_system_event(id, 'delivery.failed', 'evt_1', null, 0)
        from subscriptions";
    let fail_another = async {
        let waiting = "select count(*) from pg_stat_activity
            where datname = current_database() and wait_event_type = 'Lock'";
        rig.db.wait_for(waiting, "1").await;

        rig.events(1).await;
        let connection = rig.claiming_session().await;
        let claim = claim_one(&connection).await;
        let recorded = tokio::time::timeout(TIMEOUT, record(&connection, final_failure(&claim)));
        recorded.await.expect("no wait for the alert");
        holder.batch_execute("commit").await.expect("a commit");
    };
    let (reported, ()) = tokio::join!(reporter.batch_execute(report), fail_another);

    reported.expect("an alert");
    let text = "hooks has given up on 2 deliveries to subscription one: all attempts failed.";
    rig.db.wait_for(ALERT_TEXTS, text).await;
}

#[tokio::test]
async fn delivery_is_counted_in_the_metrics() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let subscription = rig.subscribe("one", &receiver.url("/")).await;
    let worker = rig.worker("").await;
    until(TIMEOUT, "the worker to be ready", async || {
        worker.0.runtime.readiness.is_ready()
    })
    .await;

    rig.events(1).await;
    rig.db
        .execute("select pg_notify('hooks', $1)", &[&SOURCE])
        .await;
    rig.settled(&subscription, "delivered", 1).await;

    let get = hooks_testkit::http::request("GET", "/metrics", &[("Connection", "close")], b"");
    until(TIMEOUT, "the metrics to count the delivery", async || {
        let page = hooks_testkit::http::exchange(worker.0.runtime.admin_address, &get)
            .await
            .text();
        let expected = [
            "hooks_push_claims_total 1",
            "hooks_push_attempts_total{outcome=\"succeeded\"} 1",
        ];
        let is_counted = expected.iter().all(|line| page.contains(line))
            && page.contains("\nhooks_push_pending_events ");
        if is_counted { Ok(()) } else { Err(page) }
    })
    .await;
    worker.stop().await;
}
