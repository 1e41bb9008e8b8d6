//! With a short retry schedule, no delivery fails for long, although the incident does.

use crate::support::incidents::{assert_only, broken_shop, run};
use crate::support::pages::assert_has;
use crate::support::problem_steps::Step::{self, *};
use crate::support::receiver_outage::{assert_text, system_events};
use crate::support::remedies::code;
use crate::support::report::ctl;
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{Program, Relay};
use serde_json::Value;

const ALL_WERE_TRIED: Step =
    Await("select bool_and(state <> 'processing' and cycle_attempts > 0) from deliveries");
const RETRIES_ARE_DUE: Step =
    Elapse("update deliveries set next_attempt_at = now() where state = 'pending'");
const NONE_IS_OPEN: Step = Await("select bool_and(completed_at is not null) from deliveries");
const UNTIL_HEALTHY: Step = Await("select failing_since is null from subscription_cursors");
const RETRY_GIVEN_UP: Step = Run("deliveries retry --subscription NAME --state given-up --yes");
const RETRY_FAILS: Step = RunAndFail("deliveries retry --subscription NAME --state given-up --yes");
const FOUR_MINUTES_LATER: Step = Elapse(
    "update attempts set started_at = started_at - interval '4 minutes';
    update deliveries set completed_at = completed_at - interval '4 minutes';
    update incidents
    set since = since - interval '4 minutes', opened_at = opened_at - interval '4 minutes',
        announced_at = announced_at - interval '4 minutes';
    update system_notices
    set announced_at = announced_at - interval '4 minutes',
        counted_at = counted_at - interval '4 minutes'",
);
const GROWTH_LASTS: &[Step] = &[
    AwaitEvaluation("select count(grown_since) = 1 from incidents"),
    Elapse("update incidents set grown_since = grown_since - interval '1 minute'"),
    AwaitEvaluation("select max(size) > 1 from incidents"),
];
const CORRECTED: &str = "delivery.failed delivery.failed";

/// Lets the receiver reject the events of these customers, and accept all others.
fn reject(relay: &Relay, customers: &'static [&str]) {
    relay
        .receiver
        .respond_with("/shop/PRIVATE", move |request| {
            let body = request.json();
            let is_rejected = customers.iter().any(|name| body["customer"] == *name);
            Script::status(if is_rejected { 500 } else { 200 })
        });
}

/// For eight minutes, some events have failed while others arrived. 30 were given up, of which the
/// only alert knows one, and another has just begun to fail.
async fn after_eight_minutes() -> Relay {
    let mut relay = broken_shop().await;
    reject(&relay, &["cus_many", "cus_few", "cus_last"]);
    let first_is_given_up = [
        Store(1, "cus_many"),
        ALL_WERE_TRIED,
        FOUR_MINUTES_LATER,
        RETRIES_ARE_DUE,
        NONE_IS_OPEN,
    ];
    run(&mut relay, &first_is_given_up).await;
    assert_only(&relay, "delivery.failed").await;

    let others_follow = [
        Store(27, "cus_many"),
        Store(2, "cus_few"),
        Await("select count(*) = 30 from deliveries"),
        ALL_WERE_TRIED,
        RETRIES_ARE_DUE,
        NONE_IS_OPEN,
        FOUR_MINUTES_LATER,
        Store(1, "cus_last"),
        Await("select count(*) = 1 from deliveries where state = 'pending' and attempts = 1"),
        Store(1, "cus_fine"),
        Await("select count(*) = 1 from deliveries where state = 'delivered'"),
        UNTIL_HEALTHY,
    ];
    run(&mut relay, &others_follow).await;
    relay
}

/// The same, after the last event was given up too, and the alert was corrected.
async fn with_corrected_alert() -> Relay {
    let mut relay = after_eight_minutes().await;
    run(&mut relay, GROWTH_LASTS).await;
    run(&mut relay, &[RETRIES_ARE_DUE, NONE_IS_OPEN]).await;
    assert_only(&relay, CORRECTED).await;
    relay
}

/// Checks that the incident ends once, as a repair, and that it began with its first failure.
async fn only_end(relay: &Relay) -> Value {
    let types = format!("{CORRECTED} failed_deliveries.ended");
    assert_only(relay, &types).await;
    let end = system_events(relay, &types).await.remove(2);
    assert_eq!(end["data"]["reason"], "repaired", "{end}");

    let is_first_failure = "select (min(started_at) - $1::text::timestamptz)
        between interval '-1 ms' and interval '1 ms' from attempts";
    let since = end["data"]["since"].as_str().expect("a time");
    let row = relay.db.query_one(is_first_failure, &[&since]).await;
    assert!(row.get::<_, bool>(0), "{end}");
    end
}

#[tokio::test]
async fn problem_lasts_from_the_first_failure_of_a_given_up_delivery() {
    let relay = after_eight_minutes().await;

    let status = relay.try_ctl_with(&["status"], &[]).await.stdout;
    let line = status.lines().find(|line| line.contains("1 event fails"));
    assert!(line.is_some_and(|line| line.contains(" 8 min")), "{status}");

    let shown = relay
        .try_ctl_with(&["subscriptions", "show", "shop"], &[])
        .await;
    let words = Vec::from_iter(shown.stdout.split_whitespace());
    let sentence = "The given-up events began to fail 8 min";
    assert!(words.join(" ").contains(sentence), "{words:?}");
}

#[tokio::test]
async fn alert_is_corrected_although_nothing_fails_any_more() {
    let mut relay = after_eight_minutes().await;
    run(&mut relay, GROWTH_LASTS).await;

    // A worker looks for unreported failures when it starts.
    let _worker = relay.launch(Program::PushWorker).start_ready(TIMEOUT).await;
    assert_only(&relay, CORRECTED).await;

    let correction = &system_events(&relay, CORRECTED).await[1];
    assert_text(
        correction,
        "hooks has given up on 29 more deliveries to subscription shop, 30 in all: ",
    );
    assert_eq!(correction["count"], 29);
}

#[tokio::test]
async fn retry_of_all_given_up_deliveries_ends_the_incident_once() {
    let mut relay = with_corrected_alert().await;

    reject(&relay, &[]);
    run(&mut relay, &[RETRY_GIVEN_UP, NONE_IS_OPEN]).await;

    let end = only_end(&relay).await;
    assert_text(
        &end,
        "Subscription shop has no given-up deliveries any more. The problem lasted",
    );

    let text = end["text"].as_str().expect("a text");
    assert_has(text, &["Of 32 events from", ": 1 delivered, 31 recovered."]);
    let report = ctl(
        &relay,
        code(text, "hooksctl report").trim_start_matches("hooksctl "),
    )
    .await;
    assert_has(&report.stdout, &["shop 32 1 31 0 0"]);
}

#[tokio::test]
async fn incident_ends_once_although_a_few_deliveries_fail_again() {
    let mut relay = with_corrected_alert().await;

    reject(&relay, &["cus_few"]);
    let retry = [
        RETRY_FAILS,
        ALL_WERE_TRIED,
        Store(1, "cus_fine"),
        Await("select count(*) = 31 from deliveries where state = 'delivered'"),
        UNTIL_HEALTHY,
    ];
    run(&mut relay, &retry).await;
    run(&mut relay, &[RETRIES_ARE_DUE, NONE_IS_OPEN]).await;
    assert_only(&relay, CORRECTED).await;

    run(&mut relay, &[FOUR_MINUTES_LATER]).await;
    assert_text(
        &only_end(&relay).await,
        "Most of the given-up deliveries to subscription shop have arrived. However, 2 deliveries \
         were given up.",
    );
}

#[tokio::test]
async fn retry_that_keeps_failing_is_no_repair_and_alerts_after_five_minutes() {
    let mut relay = with_corrected_alert().await;

    // The incident remembers the newest delivery, which is the only one that arrives.
    reject(&relay, &["cus_many", "cus_few"]);
    let retry = [
        RETRY_FAILS,
        ALL_WERE_TRIED,
        Store(1, "cus_fine"),
        Await("select count(*) = 3 from deliveries where state = 'delivered'"),
        UNTIL_HEALTHY,
    ];
    run(&mut relay, &retry).await;
    assert_only(&relay, CORRECTED).await;

    run(&mut relay, &[FOUR_MINUTES_LATER, FOUR_MINUTES_LATER]).await;
    assert_only(&relay, &format!("{CORRECTED} retrying.opened")).await;
}
