//! An open alert must not hide worse trouble.

use crate::support::incidents::{FAIL_FOR_SIX_MINUTES, assert_only, broken_shop, run};
use crate::support::problem_steps::Step::{self, *};
use crate::support::receiver_outage::{assert_text, system_events};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::Relay;

const AN_HOUR_LATER: Step = Elapse(
    "update incidents
    set announced_at = announced_at - interval '1 hour', opened_at = opened_at - interval '1 hour',
        since = since - interval '1 hour';
    update attempts set started_at = started_at - interval '1 hour';
    update subscription_cursors set outage_ended_at = outage_ended_at - interval '1 hour'",
);
const UNTIL_GROWN: Step = AwaitEvaluation("select count(grown_since) = 1 from incidents");
const FIVE_MINUTES_OF_GROWTH: Step =
    Elapse("update incidents set grown_since = grown_since - interval '5 minutes'");
const UNTIL_HEALTHY: Step = Await("select failing_since is null from subscription_cursors");
const SIX_MINUTES_LATER: Step = Elapse(
    "update subscription_cursors
    set failing_since = failing_since - interval '6 minutes',
        recovered_at = recovered_at - interval '6 minutes';
    update attempts set started_at = started_at - interval '6 minutes';
    update incidents set announced_at = announced_at - interval '6 minutes'",
);
const RETRY_IS_DUE: Step =
    Elapse("update deliveries set next_attempt_at = now() where state = 'pending'");

/// Lets the receiver respond to the customer `PRIVATE` with this status, and accept all others.
fn reject_one_customer(relay: &Relay, status: u16) {
    relay
        .receiver
        .respond_with("/shop/PRIVATE", move |request| {
            let is_private = request.json()["customer"] == "PRIVATE";
            Script::status(if is_private { status } else { 200 })
        });
}

/// One event has raised the alert `failing`, and is still being retried while others arrive.
async fn shop_with_a_bad_event() -> Relay {
    let mut relay = broken_shop().await;
    reject_one_customer(&relay, 500);
    run(&mut relay, FAIL_FOR_SIX_MINUTES).await;
    system_events(&relay, "failing.opened").await;

    let is_retried = Await("select attempts = 2 from deliveries where sequence = 1");
    run(
        &mut relay,
        &[Store(1, "cus_fine"), is_retried, AN_HOUR_LATER],
    )
    .await;
    assert_only(&relay, "failing.opened").await;
    relay
}

/// One event was reported as being retried, and since then nothing but its retry has been sent.
async fn quiet_shop_with_a_reported_event() -> Relay {
    let mut relay = broken_shop().await;
    reject_one_customer(&relay, 500);
    run(
        &mut relay,
        &[Run("subscriptions update NAME --retry 1h,1h,1h")],
    )
    .await;
    run(&mut relay, &FAIL_FOR_SIX_MINUTES[..3]).await;

    let another_succeeds = [Store(1, "cus_fine"), UNTIL_HEALTHY, SIX_MINUTES_LATER];
    run(&mut relay, &another_succeeds).await;
    system_events(&relay, "retrying.opened").await;

    let has_failed = Await("select consecutive_failures = 1 from subscription_cursors");
    run(&mut relay, &[RETRY_IS_DUE, has_failed, SIX_MINUTES_LATER]).await;
    assert_only(&relay, "retrying.opened").await;
    relay
}

#[tokio::test]
async fn retries_of_a_reported_event_are_no_outage_and_end_once() {
    let mut relay = quiet_shop_with_a_reported_event().await;

    reject_one_customer(&relay, 200);
    run(&mut relay, &[RETRY_IS_DUE, UNTIL_HEALTHY]).await;

    assert_only(&relay, "retrying.opened retrying.ended").await;
}

#[tokio::test]
async fn new_event_or_new_response_shows_an_outage_among_reported_retries() {
    for (status, request) in [(500, Store(1, "cus_fine")), (401, RETRY_IS_DUE)] {
        let mut relay = quiet_shop_with_a_reported_event().await;

        let response = Script::status(status);
        relay.receiver.respond("/shop/PRIVATE", response);
        let has_failed = Await("select consecutive_failures = 2 from subscription_cursors");
        run(&mut relay, &[request, has_failed]).await;
        assert_only(&relay, "retrying.opened").await;

        run(&mut relay, &[SIX_MINUTES_LATER]).await;
        assert_only(&relay, "retrying.opened failing.opened").await;
    }
}

#[tokio::test]
async fn new_outage_is_announced_again_and_ends_once() {
    let mut relay = shop_with_a_bad_event().await;

    relay.receiver.respond("/shop/PRIVATE", Script::status(502));
    let outage = [
        Store(3, "cus_fine"),
        Await("select consecutive_failures = 3 from subscription_cursors"),
    ];
    run(&mut relay, &outage).await;
    assert_only(&relay, "failing.opened").await;

    run(&mut relay, &FAIL_FOR_SIX_MINUTES[3..]).await;
    let twice = "failing.opened failing.opened";
    assert_only(&relay, twice).await;
    assert_text(
        &system_events(&relay, twice).await[1],
        "There is a new outage. 4 events fail mostly with 502 at subscription shop. No request has \
         succeeded for 6 minutes.",
    );

    relay.receiver.respond("/shop/PRIVATE", Script::status(200));
    run(&mut relay, &[Store(1, "cus_fine")]).await;
    assert_only(&relay, &format!("{twice} failing.ended")).await;
}

#[tokio::test]
async fn tenfold_failures_are_announced_again_although_other_events_arrive() {
    let mut relay = shop_with_a_bad_event().await;

    reject_one_customer(&relay, 422);
    let many_fail = [
        Store(11, "PRIVATE"),
        Await("select count(*) = 12 from deliveries where state = 'pending' and attempts > 0"),
        Await("select consecutive_failures = 11 from subscription_cursors"),
        Store(1, "cus_fine"),
        UNTIL_HEALTHY,
        UNTIL_GROWN,
    ];
    run(&mut relay, &many_fail).await;
    assert_only(&relay, "failing.opened").await;

    run(&mut relay, &[FIVE_MINUTES_OF_GROWTH]).await;
    let twice = "failing.opened failing.opened";
    assert_only(&relay, twice).await;

    let repeated = &system_events(&relay, twice).await[1];
    assert_text(
        repeated,
        "This is getting worse. 12 events fail mostly with 422 at subscription shop",
    );
    assert_eq!(repeated["data"]["repeat_reason"], "grown");
    assert_eq!(repeated["data"]["cause"], "422");
    assert_eq!(repeated["data"]["size"], 12);
}

#[tokio::test]
async fn rejections_are_announced_again_when_they_grow_or_become_an_outage() {
    let mut relay = broken_shop().await;
    reject_one_customer(&relay, 500);
    let some_are_rejected = [
        WrongKey(2),
        Store(1, "cus_fine"),
        WrongKey(1),
        Await("select sum(provider_requests) = 3 from source_rejections"),
        Elapse("update source_rejections set provider_first_at = now() - interval '30 minutes'"),
    ];
    run(&mut relay, &some_are_rejected).await;
    assert_only(&relay, "rejecting.opened").await;

    run(
        &mut relay,
        &[WrongKey(27), UNTIL_GROWN, FIVE_MINUTES_OF_GROWTH],
    )
    .await;
    let alerts = system_events(&relay, "rejecting.opened rejecting.opened").await;
    assert_text(
        &alerts[1],
        "This is getting worse. Source shop has rejected 30 requests in 30 minutes, apparently",
    );

    let none_is_accepted = Elapse(
        "update incidents set announced_at = now() - interval '20 minutes';
        update source_heads set last_received_at = now() - interval '7 minutes' where source = 'NAME';
        update source_rejections set first_at = now() - interval '6 minutes'",
    );
    run(&mut relay, &[none_is_accepted]).await;
    let alerts = system_events(&relay, "rejecting.opened rejecting.opened rejecting.opened").await;
    assert_eq!(alerts[2]["data"]["repeat_reason"], "new_outage");
}

#[tokio::test]
async fn end_of_an_outage_is_announced_although_an_older_event_still_fails() {
    let mut relay = shop_with_a_bad_event().await;
    relay.receiver.respond("/shop/PRIVATE", Script::status(502));
    let outage = [
        Store(3, "cus_fine"),
        Await("select consecutive_failures = 3 from subscription_cursors"),
    ];
    run(&mut relay, &outage).await;
    run(&mut relay, &FAIL_FOR_SIX_MINUTES[3..]).await;
    let twice = "failing.opened failing.opened";
    assert_only(&relay, twice).await;

    reject_one_customer(&relay, 500);
    let repair = [
        Store(1, "cus_fine"),
        Await("select count(*) = 1 from deliveries where completed_at is null"),
        UNTIL_HEALTHY,
    ];
    run(&mut relay, &repair).await;

    let all = format!("{twice} failing.ended retrying.opened");
    assert_only(&relay, &all).await;

    let alerts = system_events(&relay, &all).await;
    let end = alerts[2]["text"].to_string();
    assert!(end.contains("The problem lasted 6 minutes"), "{end}");
    assert_text(
        &alerts[3],
        "1 event fails with 500 at subscription shop. Event shop/1 has been failing",
    );
}

#[tokio::test]
async fn single_rejections_after_a_burst_do_not_raise_and_end_an_alert_each() {
    let mut relay = broken_shop().await;
    reject_one_customer(&relay, 500);
    let nine_minutes_later = || {
        Elapse(
            "update source_rejections
            set provider_first_at = provider_first_at - interval '9 minutes',
                provider_last_at = provider_last_at - interval '9 minutes'",
        )
    };

    let steps = [
        WrongKey(30),
        Await("select sum(provider_requests) = 30 from source_rejections"),
        Store(1, "cus_fine"),
        nine_minutes_later(),
        WrongKey(1),
        Await("select sum(provider_requests) = 31 from source_rejections"),
    ];
    run(&mut relay, &steps).await;
    assert_only(&relay, "rejecting.opened").await;

    run(&mut relay, &[Store(1, "cus_fine"), nine_minutes_later()]).await;
    assert_only(&relay, "rejecting.opened").await;
}
