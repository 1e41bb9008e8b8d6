//! Alerts in the situations that could fake a recovery, repeat a message or reveal a secret.

use super::steps::Step::{self, *};
use crate::receiver_outage::system_events;
use crate::support::whole_relay;
use hooks_testkit::TIMEOUT;
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::{Certificate, Script};
use hooks_testkit::relay::{Program, Relay};

pub const FAIL_FOR_SIX_MINUTES: &[Step] = &[
    Store(1, "PRIVATE"),
    Await("select count(*) = 1 from deliveries where state = 'pending' and attempts = 1"),
    Await("select failing_since is not null from subscription_cursors"),
    Sql("update subscription_cursors set failing_since = now() - interval '6 minutes'"),
];
pub const AGE_PAUSES: Step =
    Sql("update subscription_cursors set state_at = now() - interval '2h'");

pub async fn run(relay: &mut Relay, steps: &[Step]) {
    for step in steps {
        step.run(relay, "shop").await;
    }
}

/// A relay whose inspector evaluates, with a subscription whose receiver rejects everything.
pub async fn broken_shop() -> Relay {
    let mut relay = whole_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    relay
        .receiver
        .respond("/shop/PRIVATE", Script::status(400).body("PRIVATE"));
    run(
        &mut relay,
        &[Run("push add NAME URL/PRIVATE --name NAME --retry 1h")],
    )
    .await;
    relay.db.evaluate_alerts(1).await;
    relay
}

/// Checks that there are these alerts, and that further evaluations add none.
pub async fn assert_only(relay: &Relay, types: &str) {
    system_events(relay, types).await;
    relay.db.evaluate_alerts(2).await;
    for alert in system_events(relay, types).await {
        assert!(!alert.to_string().contains("PRIVATE"), "{alert}");
    }
}

#[tokio::test]
async fn pause_is_no_recovery() {
    let mut relay = broken_shop().await;
    run(&mut relay, FAIL_FOR_SIX_MINUTES).await;
    system_events(&relay, "subscription.failing").await;

    run(
        &mut relay,
        &[Run("push pause NAME --reason PRIVATE"), AGE_PAUSES],
    )
    .await;
    assert_only(&relay, "subscription.failing problem.opened").await;

    run(&mut relay, &[Run("push resume NAME")]).await;
    assert_only(&relay, "subscription.failing problem.opened problem.ended").await;
}

#[tokio::test]
async fn alerts_have_counts_and_dates() {
    let mut relay = broken_shop().await;
    let pause = [Run("push pause NAME"), Store(3, "PRIVATE"), AGE_PAUSES];
    run(&mut relay, &pause).await;
    let alerts = system_events(&relay, "problem.opened").await;
    assert_eq!(
        alerts[0]["text"],
        "Subscription shop, warning: It is paused. 3 deliveries are pending."
    );

    let certificate = Certificate::expired(&["localhost"]);
    relay.config.add_file("expired.pem", certificate.pem());
    let add = Run("push add NAME https://localhost:9 --name tls --cacert DIR/expired.pem");
    run(&mut relay, &[add]).await;
    let alerts = system_events(&relay, "problem.opened problem.opened").await;
    let text = alerts[1]["text"].to_string();
    assert!(text.contains("A CA certificate expired on 20"), "{text}");
}

#[tokio::test]
async fn cancelling_ends_the_incident_and_the_next_outage_alerts() {
    let mut relay = broken_shop().await;
    run(&mut relay, FAIL_FOR_SIX_MINUTES).await;
    system_events(&relay, "subscription.failing").await;

    run(
        &mut relay,
        &[Run("deliveries cancel --subscription NAME --yes")],
    )
    .await;
    let ended = "subscription.failing subscription.recovered";
    let alerts = system_events(&relay, ended).await;
    assert!(
        alerts[1]["text"].to_string().contains("were cancelled"),
        "{alerts:?}"
    );

    run(&mut relay, FAIL_FOR_SIX_MINUTES).await;
    system_events(&relay, &format!("{ended} subscription.failing")).await;
}

#[tokio::test]
async fn retry_in_the_middle_of_a_backlog_keeps_its_incident() {
    let mut relay = broken_shop().await;
    run(&mut relay, &FAIL_FOR_SIX_MINUTES[..3]).await;
    let others_succeed = "update subscription_cursors set failing_since = null;
        update attempts set started_at = now() - interval '6 minutes'";
    run(&mut relay, &[Sql(others_succeed)]).await;
    system_events(&relay, "problem.opened").await;

    let backlog = "insert into deliveries
            (id, subscription_id, source, sequence, received_at, state, next_attempt_at)
        select 'dlv_' || n, subscription_id, source, 1 + n,
            received_at + (n - 500) * interval '1 ms', state, next_attempt_at + interval '1 hour'
        from deliveries, generate_series(1, 1000) n";
    run(&mut relay, &[Sql(backlog)]).await;
    assert_only(&relay, "problem.opened").await;
}

#[tokio::test]
async fn second_inspector_repeats_and_blocks_nothing() {
    let mut relay = broken_shop().await;
    let second = relay.launch(Program::Inspector).start_ready(TIMEOUT).await;
    run(&mut relay, FAIL_FOR_SIX_MINUTES).await;

    for signal in [Signal::Stop, Signal::Cont, Signal::Kill] {
        second.signal(signal);
        assert_only(&relay, "subscription.failing").await;
    }
}

#[tokio::test]
async fn broken_chats_do_not_feed_each_other() {
    let mut relay = broken_shop().await;
    run(
        &mut relay,
        &[
            Respond(400),
            Run("push add hooks.system URL --name one --retry none"),
            Run("push add hooks.system URL --name two --retry 1h"),
            Run("push pause NAME"),
            Store(1, "PRIVATE"),
            AGE_PAUSES,
        ],
    )
    .await;
    system_events(&relay, "problem.opened").await;

    run(
        &mut relay,
        &[
            Await("select count(failing_since) = 2 from subscription_cursors"),
            Sql("update subscription_cursors set failing_since = failing_since - interval '1h'"),
        ],
    )
    .await;
    assert_only(&relay, "problem.opened problem.opened problem.opened").await;
}

#[tokio::test]
async fn workers_take_over_from_a_dead_inspector() {
    let mut relay = broken_shop().await;
    let database_was_away = "update alert_evaluation set evaluated_at = now() - interval '1 day'";
    let nine_minutes_later = "update alert_evaluation
        set missed_for = '9 minutes', missed_at = now() - interval '1 minute'";
    run(
        &mut relay,
        &[
            Stop(Program::Inspector),
            Sql(database_was_away),
            Await("select missed_for = '1 minute' and not uses_fallback from alert_evaluation"),
            Sql(nine_minutes_later),
        ],
    )
    .await;
    run(&mut relay, FAIL_FOR_SIX_MINUTES).await;
    system_events(&relay, "evaluation.stopped subscription.failing").await;

    run(&mut relay, &[Start(Program::Inspector)]).await;
    assert_only(&relay, "evaluation.stopped subscription.failing").await;
}
