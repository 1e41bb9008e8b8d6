//! When failures and rejected requests begin to need attention.

use crate::support::problem_steps::Step::{self, *};
use crate::support::receiver_outage::system_events;
use crate::support::severity::{EVENT, SHOP, UNTIL_THREE_ARE_REJECTED, run};
use crate::support::{KEY, push_relay, shop_relay, whole_relay};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, http, until};
use serde_json::Value;

const UNTIL_FAILING: Step = Await("select failing_since is not null from subscription_cursors");
const AGE_FAILURE: Step =
    Sql("update subscription_cursors set failing_since = now() - interval '5 minutes'");

/// Waits until `hooksctl status` prints all these texts in one line, and exits with this code.
async fn expect_status(relay: &Relay, code: i32, texts: &[&str]) {
    until(TIMEOUT, "the status", async || {
        let output = relay.hooksctl(ADMIN).run(&["status"]).await;
        let has_texts = |line: &str| texts.iter().all(|text| line.contains(text));
        if output.code() == code && output.stdout.lines().any(has_texts) {
            Ok(())
        } else {
            Err(output)
        }
    })
    .await;
}

#[tokio::test]
async fn brief_failure_is_shown_but_is_neither_an_outage_nor_a_recovery() {
    let mut relay = whole_relay(SHOP).await;
    let subscribe = Subscribe("--retry 1h --ordering-key customer");
    run(&mut relay, &[Respond(500), subscribe, EVENT]).await;
    expect_status(&relay, 0, &["shop", "1 event fails with 500."]).await;

    let overview = relay.get(ADMIN, "/").await.text();
    assert!(overview.contains("1 event fails with 500."), "{overview}");

    run(&mut relay, &[EVENT]).await;
    expect_status(
        &relay,
        0,
        &[
            "shop",
            "1 event fails with 500, and 1 more waits behind it.",
        ],
    )
    .await;

    relay.db.evaluate_alerts(1).await;
    run(&mut relay, &[AGE_FAILURE]).await;
    expect_status(
        &relay,
        1,
        &[
            "shop",
            "1 event fails with 500, and 1 more waits behind it.",
        ],
    )
    .await;
    system_events(&relay, "failing.opened").await;

    let relapse = [
        Respond(200),
        Run("deliveries retry --subscription NAME --yes"),
        Await("select bool_and(state = 'delivered') from deliveries"),
        Await("select failing_since is null from subscription_cursors"),
        Respond(500),
        EVENT,
        UNTIL_FAILING,
    ];
    run(&mut relay, &relapse).await;
    relay.db.evaluate_alerts(3).await;
    system_events(&relay, "failing.opened").await;
}

#[tokio::test]
async fn server_error_of_a_chat_needs_attention_only_if_it_lasts() {
    let mut relay = whole_relay(SHOP).await;
    let first_alert_fails = [
        Respond(500),
        Run("subscriptions add hooks.system URL --name chat --retry 1h"),
        Sql("select store_system_event('shop', 'problem.ended', 'evt_1',
                '{\"source\": \"shop\"}', 1, null)"),
    ];
    run(&mut relay, &first_alert_fails).await;
    expect_status(&relay, 0, &["chat", "Alerts do not arrive"]).await;

    run(&mut relay, &[AGE_FAILURE]).await;
    expect_status(&relay, 1, &["chat", "Alerts do not arrive"]).await;
}

#[tokio::test]
async fn fewer_than_three_rejections_need_attention_only_until_the_next_event() {
    let mut relay = whole_relay(SHOP).await;
    run(&mut relay, &[EVENT, WrongKey(1)]).await;
    expect_status(&relay, 1, &["1 request was rejected: "]).await;

    run(&mut relay, &[EVENT]).await;
    expect_status(&relay, 0, &[]).await;

    run(&mut relay, &[WrongKey(2), UNTIL_THREE_ARE_REJECTED, EVENT]).await;
    expect_status(&relay, 1, &[]).await;
}

#[tokio::test]
async fn get_with_a_credential_is_not_the_providers() {
    let mut relay = shop_relay().start(&[Program::Ingest]).await;
    let ingest = relay.address(Program::Ingest);
    let response = http::get(ingest, "/ingest/shop", &[("X-Api-Key", "guess")]).await;
    assert_eq!(response.status, 405);

    // Once this one is counted, so is the GET.
    run(&mut relay, &[WrongKey(1)]).await;
    let counts = "select max(total || ' ' || provider_requests) from source_rejections
        where provider_last_status = 401";
    relay.db.wait_for(counts, "2 1").await;
}

/// The problems without the age of the last request, which changes by itself.
async fn timeless_problems(relay: &Relay) -> Value {
    let mut problems = relay.get(ADMIN, "/api/problems").await.json()["items"].take();
    for problem in problems.as_array_mut().expect("a list") {
        let message = problem["message"].as_str().expect("a message");
        problem["message"] = message.split("The last rejection was").next().into();
    }
    problems
}

#[tokio::test]
async fn stray_request_changes_nothing_about_a_rejecting_source() {
    let source = "  shop: {verifier: {type: token, from: 'query:key'}, secret: KEY}";

    // Without any key, the source cannot tell that the sender is its provider.
    for rejected_target in ["shop", "shop?key=outdated"] {
        let mut relay = push_relay(source).await;
        relay.db.evaluate_alerts(1).await;
        relay.post(&format!("shop?key={KEY}"), &[], b"{}").await;
        for _ in 0..3 {
            assert_eq!(relay.post(rejected_target, &[], b"{}").await.status, 401);
        }
        let recorded = [
            Await("select sum(requests) = 3 from source_rejections"),
            Await("select count(*) > 0 from rejected_requests"),
        ];
        run(&mut relay, &recorded).await;
        let before = until(TIMEOUT, "the problem", async || {
            let problems = timeless_problems(&relay).await;
            let is_providers = problems.to_string().contains("to be the provider");
            if is_providers == rejected_target.contains("key") {
                Ok(problems)
            } else {
                Err(problems)
            }
        })
        .await;
        assert_eq!(before[0]["kind"], "rejecting");

        let browser = http::get(relay.address(Program::Ingest), "/ingest/shop", &[]).await;
        assert_eq!(browser.status, 405);
        let stray_recorded = [
            Await("select total = 4 from source_rejections"),
            Await("select count(*) = 1 from rejected_requests where status = 405"),
        ];
        run(&mut relay, &stray_recorded).await;
        assert_eq!(timeless_problems(&relay).await, before);

        let five_minutes_later = Elapse(
            "update source_heads set last_received_at = last_received_at - interval '5 minutes'
            where source = 'NAME';
            update source_rejections
            set first_at = first_at - interval '5 minutes',
                provider_first_at = provider_first_at - interval '5 minutes'",
        );
        run(&mut relay, &[five_minutes_later]).await;
        system_events(&relay, "rejecting.opened").await;
    }
}
