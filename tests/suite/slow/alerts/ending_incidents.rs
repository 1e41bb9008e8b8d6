//! Why incidents end. Only a repair may read as a recovery.

use crate::support::incidents::{AGE_PAUSES, assert_only, broken_shop, run};
use crate::support::problem_steps::Step::{self, *};
use crate::support::receiver_outage::system_events;
use crate::support::run_maintenance::maintain;
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, until};

const FAIL_TWICE_FOR_GOOD: &[Step] = &[
    Run("subscriptions update NAME --retry none"),
    Store(2, "PRIVATE"),
    Await("select count(*) = 2 from deliveries where state = 'failed'"),
];
const RETRY_FAILED: Step = Run("deliveries retry --subscription NAME --state given-up --yes");

/// Waits for these alerts, and checks the reason in the last one.
async fn assert_ends(relay: &Relay, types: &str, reason: &str) {
    let alerts = system_events(relay, types).await;
    let last = alerts.last().expect("an alert");
    assert_eq!(last["data"]["reason"], reason, "{last}");
}

/// Waits until the incident that `delivery.failed` has announced is open.
async fn with_failed_deliveries() -> Relay {
    let mut relay = broken_shop().await;
    run(&mut relay, FAIL_TWICE_FOR_GOOD).await;
    assert_only(&relay, "delivery.failed").await;
    relay
}

fn respond(relay: &Relay, status: u16) {
    relay
        .receiver
        .respond("/shop/PRIVATE", Script::status(status));
}

#[tokio::test]
async fn partly_cancelled_failures_are_not_repaired() {
    let mut relay = with_failed_deliveries().await;

    respond(&relay, 200);
    let cancel = Run("deliveries cancel NAME/1 --subscription NAME");
    run(&mut relay, &[cancel]).await;
    // The incident now remembers the delivery that will succeed.
    relay.db.evaluate_alerts(1).await;

    run(&mut relay, &[RETRY_FAILED]).await;
    assert_ends(
        &relay,
        "delivery.failed failed_deliveries.ended",
        "cancelled",
    )
    .await;
}

#[tokio::test]
async fn retry_is_no_repair_until_it_succeeds() {
    let mut relay = with_failed_deliveries().await;

    run(&mut relay, &[Run("subscriptions pause NAME"), RETRY_FAILED]).await;
    assert_only(&relay, "delivery.failed").await;

    respond(&relay, 200);
    run(&mut relay, &[Run("subscriptions resume NAME")]).await;
    assert_ends(
        &relay,
        "delivery.failed failed_deliveries.ended",
        "repaired",
    )
    .await;
}

/// An evaluation does not see a failure that was counted before it began, but committed later.
#[tokio::test]
async fn failure_with_a_slow_commit_is_announced_after_the_end_of_earlier_ones() {
    let mut relay = with_failed_deliveries().await;
    respond(&relay, 200);
    let unseen_failure = Sql("update system_notices set suppressed = 1");
    run(&mut relay, &[unseen_failure, RETRY_FAILED]).await;

    let db = &relay.db;
    until(TIMEOUT, "the end of the problem", async || {
        for sql in [
            "update system_notices set counted_at = now() - interval '5 seconds'",
            "with due as (update alert_evaluation set next_at = now() returning 1)
             update incidents set absent_since = absent_since - interval '5 minutes'
             where exists (select from due)",
        ] {
            db.execute(sql, &[]).await;
        }
        let ended = "select from events where event_type = 'problem.ended'";
        db.query(ended, &[]).await.pop()
    })
    .await;

    let waiting_or_announced = "select (select sum(suppressed) from system_notices)
        + (select count(*) from events where event_type = 'delivery.failed')";
    db.wait_for(waiting_or_announced, "2").await;
}

#[tokio::test]
async fn pausing_a_disabled_subscription_is_no_repair() {
    let mut relay = broken_shop().await;
    let disable = Sql("select disable_subscription(id, 'failing') from subscriptions");
    let announce = Sql(
        "select append_system_event(id, 'subscription.disabled', 'evt_1', null, 0)
        from subscriptions",
    );
    run(&mut relay, &[disable, announce]).await;
    assert_only(&relay, "subscription.disabled").await;

    run(&mut relay, &[Run("subscriptions pause NAME")]).await;
    assert_only(&relay, "subscription.disabled").await;

    run(&mut relay, &[Run("subscriptions resume NAME")]).await;
    assert_ends(&relay, "subscription.disabled disabled.ended", "repaired").await;
}

#[tokio::test]
async fn cancelling_the_backlog_of_a_pause_is_no_repair() {
    let mut relay = broken_shop().await;
    let pause = [
        Run("subscriptions pause NAME"),
        Store(1, "PRIVATE"),
        AGE_PAUSES,
    ];
    run(&mut relay, &pause).await;
    system_events(&relay, "paused.opened").await;

    let cancel = Run("deliveries cancel --subscription NAME --yes");
    run(&mut relay, &[cancel]).await;
    assert_ends(&relay, "paused.opened paused.ended", "cancelled").await;
}

/// Kills subscribe, and lets two hours and a run of maintenance pass.
async fn crash_subscribe(relay: &mut Relay) {
    let subscribe = relay.service(Program::Subscribe);
    subscribe.signal(Signal::Kill);
    subscribe.wait_exit(TIMEOUT).await;

    let steps = [
        Await(
            "select count(*) = 0 from pg_stat_activity
            where datname = current_database() and usename like '%subscribe'",
        ),
        Elapse(
            "update service_instances
            set started_at = now() - interval '3 hours', seen_at = now() - interval '2 hours'
            where service = 'subscribe'",
        ),
    ];
    run(relay, &steps).await;
    maintain(relay).await;
}

#[tokio::test]
async fn crashed_service_is_a_problem_until_it_runs_or_is_dismissed() {
    let mut relay = broken_shop().await;
    crash_subscribe(&mut relay).await;
    assert_only(&relay, "service_down.opened").await;

    run(&mut relay, &[Start(Program::Subscribe)]).await;
    let first_crash = "service_down.opened service_down.ended";
    assert_ends(&relay, first_crash, "repaired").await;

    crash_subscribe(&mut relay).await;
    system_events(&relay, &format!("{first_crash} service_down.opened")).await;

    run(&mut relay, &[Dismiss]).await;
    assert_ends(&relay, &format!("{first_crash} {first_crash}"), "expired").await;
}

#[tokio::test]
async fn forgotten_spare_process_is_no_repair() {
    let mut relay = broken_shop().await;
    let spare_has_crashed = Sql(
        "update service_instances set started_at = now() - interval '1 day';
        insert into service_instances (id, service, version, config_hash, started_at, seen_at)
        select gen_random_uuid(), service, version, config_hash, started_at,
            now() - interval '10 minutes'
        from service_instances where service = 'subscribe'",
    );
    run(&mut relay, &[spare_has_crashed]).await;
    system_events(&relay, "service_down.opened").await;

    maintain(&relay).await;
    assert_ends(&relay, "service_down.opened service_down.ended", "expired").await;
}
