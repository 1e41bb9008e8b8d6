//! Alerts in the situations that could fake a recovery, repeat a message or reveal a secret.

use crate::support::incidents::{AGE_PAUSES, FAIL_FOR_SIX_MINUTES, assert_only, broken_shop, run};
use crate::support::problem_steps::Step::{self, *};
use crate::support::receiver_outage::{arrivals, assert_text, system_events};
use crate::support::remedies::submit;
use crate::support::shop_relay;
use hooks_testkit::TIMEOUT;
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::Program;

#[tokio::test]
async fn pause_is_no_recovery() {
    let mut relay = broken_shop().await;
    run(&mut relay, FAIL_FOR_SIX_MINUTES).await;
    system_events(&relay, "failing.opened").await;

    run(
        &mut relay,
        &[Run("subscriptions pause NAME --reason PRIVATE"), AGE_PAUSES],
    )
    .await;
    assert_only(&relay, "failing.opened paused.opened").await;

    run(&mut relay, &[Run("subscriptions resume NAME")]).await;
    assert_only(&relay, "failing.opened paused.opened paused.ended").await;
}

#[tokio::test]
async fn cancelling_ends_the_incident_and_the_next_outage_alerts() {
    let mut relay = broken_shop().await;
    run(&mut relay, FAIL_FOR_SIX_MINUTES).await;
    system_events(&relay, "failing.opened").await;

    run(
        &mut relay,
        &[Run("deliveries cancel --subscription NAME --yes")],
    )
    .await;
    let ended = "failing.opened failing.ended";
    let alerts = system_events(&relay, ended).await;
    assert!(
        alerts[1]["text"].to_string().contains("were cancelled"),
        "{alerts:?}"
    );

    run(&mut relay, FAIL_FOR_SIX_MINUTES).await;
    system_events(&relay, &format!("{ended} failing.opened")).await;
}

#[tokio::test]
async fn retry_in_the_middle_of_a_backlog_keeps_its_incident() {
    let mut relay = broken_shop().await;
    run(&mut relay, &FAIL_FOR_SIX_MINUTES[..3]).await;
    let others_succeed = "update subscription_cursors set failing_since = null;
        update attempts set started_at = now() - interval '6 minutes'";
    run(&mut relay, &[Sql(others_succeed)]).await;
    system_events(&relay, "retrying.opened").await;

    let backlog = "insert into deliveries
            (id, subscription_id, source, sequence, received_at, state, next_attempt_at)
        select 'dlv_' || n, subscription_id, source, 1 + n,
            received_at + (n - 500) * interval '1 ms', state, next_attempt_at + interval '1 hour'
        from deliveries, generate_series(1, 1000) n";
    run(&mut relay, &[Sql(backlog)]).await;
    assert_only(&relay, "retrying.opened").await;
}

#[tokio::test]
async fn second_inspector_repeats_and_blocks_nothing() {
    let mut relay = broken_shop().await;
    let second = relay.launch(Program::Inspector).start_ready(TIMEOUT).await;
    run(&mut relay, FAIL_FOR_SIX_MINUTES).await;

    for signal in [Signal::Stop, Signal::Cont, Signal::Kill] {
        second.signal(signal);
        assert_only(&relay, "failing.opened").await;
    }
}

#[tokio::test]
async fn broken_chats_do_not_feed_each_other() {
    let mut relay = broken_shop().await;
    run(
        &mut relay,
        &[
            Respond(400),
            Run("subscriptions add hooks.system URL --name one --retry none"),
            Run("subscriptions add hooks.system URL --name two --retry 1h"),
            Run("subscriptions pause NAME"),
            Store(1, "PRIVATE"),
            AGE_PAUSES,
        ],
    )
    .await;
    system_events(&relay, "paused.opened").await;

    run(
        &mut relay,
        &[
            Await("select count(failing_since) = 2 from subscription_cursors"),
            Sql("update subscription_cursors set failing_since = failing_since - interval '1h'"),
        ],
    )
    .await;
    assert_only(
        &relay,
        "paused.opened alerts_undelivered.opened alerts_undelivered.opened",
    )
    .await;
}

const NINE_MINUTES_LATER: Step = Elapse(
    "update alert_evaluation set missed_for = '9 minutes', missed_at = now() - interval '1 minute'",
);
/// Does what a worker does every few seconds.
const WATCH: Step = Sql("select report_stopped_evaluation('evt_1', null)");

#[tokio::test]
async fn workers_report_only_that_the_inspector_is_dead() {
    let mut relay = broken_shop().await;
    let database_was_away = "update alert_evaluation set evaluated_at = now() - interval '1 day'";
    let steps = [
        Stop(Program::Inspector),
        Sql(database_was_away),
        Await("select missed_for = '1 minute' and not is_stop_announced from alert_evaluation"),
        NINE_MINUTES_LATER,
    ];
    run(&mut relay, &steps).await;
    run(&mut relay, FAIL_FOR_SIX_MINUTES).await;
    system_events(&relay, "evaluation.stopped").await;

    run(&mut relay, &[NINE_MINUTES_LATER, WATCH]).await;
    let alerts = system_events(&relay, "evaluation.stopped").await;
    assert!(
        alerts[0]["text"]
            .to_string()
            .contains("no alert if a receiver fails")
    );

    run(&mut relay, &[Start(Program::Inspector)]).await;
    assert_only(&relay, "evaluation.stopped failing.opened").await;
}

#[tokio::test]
async fn workers_report_an_inspector_that_has_never_run() {
    let mut relay = shop_relay().start(&[Program::PushWorker]).await;
    let is_watched = Await("select missed_at is not null from alert_evaluation");
    run(&mut relay, &[is_watched, NINE_MINUTES_LATER]).await;

    let alerts = system_events(&relay, "evaluation.stopped").await;
    assert_text(
        &alerts[0],
        "No inspector has checked for problems for 10 minutes",
    );
}

/// While the chat is down, the end of an incident waits, but another subject's alert does not.
#[tokio::test]
async fn chat_of_the_form_gets_an_end_only_after_its_beginning() {
    let mut relay = broken_shop().await;
    relay.receiver.respond("/chat", Script::status(200));
    let form = format!("url={}&format=json", relay.receiver.url("/chat"));
    submit(&relay, "/subscriptions?alerts", &form).await;
    arrivals(&relay, "/chat", 1).await;

    relay.receiver.respond("/chat", Script::status(500));
    let announce = Sql("select store_system_event(id, type, type, '{}', 1, null)
        from subscriptions, unnest('{problem.opened, problem.ended}'::text[]) type
        where name = 'shop';
        select store_system_event('shop', 'problem.opened', 'other', '{\"source\": \"shop\"}', 1, null)");
    let tries = "select string_agg(sequence || ':' || (attempts > 0), ' ' order by sequence)
        = '1:true 2:false 3:true' from deliveries";
    run(&mut relay, &[announce, Await(tries)]).await;
}
