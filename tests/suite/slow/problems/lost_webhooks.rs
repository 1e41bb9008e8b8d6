//! Webhooks that are lost although their cause is over, or that the provider no longer sends.

use crate::support::incidents::{assert_only, run};
use crate::support::problem_steps::Step::{self, *};
use crate::support::receiver_outage::{assert_text, system_events};
use crate::support::{KEY, PUSHING, push_relay, with_sources};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, sign, until};
use serde_json::json;
use std::sync::atomic::{AtomicUsize, Ordering};

const GITHUB: &str = "  shop: {verifier: github, secret: KEY}";
const UNTIL_REJECTED: Step = Await("select sum(requests) = 4 from rejected_periods");
const HALF_A_MINUTE_LATER: Step = Elapse(
    "update source_rejections
    set provider_first_at = provider_first_at - interval '30 seconds',
        provider_last_at = provider_last_at - interval '30 seconds';
    update missing_periods
    set evidence = (select source || ' ' || extract(epoch from provider_first_at) from source_rejections)
    where cause = 'rejected'",
);
const FIVE_MINUTES_LATER: Step = Elapse(
    "update missing_periods
    set since = since - interval '5 minutes', until = until - interval '5 minutes'",
);

/// Sends webhooks as GitHub does, and expects this status.
async fn send(relay: &Relay, secret: &str, count: usize, status: u16) {
    static NEXT_ID: AtomicUsize = AtomicUsize::new(1);
    for _ in 0..count {
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed).to_string();
        let headers = sign::github(secret, &id, "push", id.as_bytes());
        let response = relay.post_signed("shop", &headers, id.as_bytes()).await;
        assert_eq!(response.status, status);
    }
}

/// The kinds of all problems.
async fn kinds(relay: &Relay) -> String {
    let list = relay.get(ADMIN, "/api/problems").await.json();
    let problems = list["items"].as_array().expect("items").iter();
    let kinds: Vec<&str> = problems.filter_map(|item| item["kind"].as_str()).collect();
    kinds.join(" ")
}

#[tokio::test]
async fn rejected_webhooks_of_github_are_announced_once_after_the_provider_is_corrected() {
    let mut relay = push_relay(GITHUB).await;
    send(&relay, "wrong", 4, 401).await;
    run(&mut relay, &[UNTIL_REJECTED]).await;
    assert_eq!(kinds(&relay).await, "rejecting");

    send(&relay, KEY, 1, 200).await;
    run(&mut relay, &[HALF_A_MINUTE_LATER]).await;
    assert_eq!(kinds(&relay).await, "webhooks_missing");
    relay.db.evaluate_alerts(2).await;
    relay.db.wait_for("select count(*) from events", "1").await;

    run(&mut relay, &[FIVE_MINUTES_LATER]).await;
    let alert = &system_events(&relay, "webhooks_missing.opened").await[0];
    assert_text(alert, "Source shop rejected 4 requests that looked like ");
    assert!(
        alert["text"]
            .to_string()
            .contains("under Recent Deliveries"),
        "{alert}"
    );
    assert_eq!(alert["source"], "shop");

    run(&mut relay, &[Dismiss]).await;
    assert_eq!(kinds(&relay).await, "");
    assert_only(&relay, "webhooks_missing.opened").await;

    // Further requests of that hour are listed again, but anybody may have sent them.
    send(&relay, "forged", 3, 401).await;
    run(
        &mut relay,
        &[Await("select sum(requests) = 7 from rejected_periods")],
    )
    .await;
    send(&relay, KEY, 1, 200).await;
    run(&mut relay, &[HALF_A_MINUTE_LATER]).await;
    assert_eq!(kinds(&relay).await, "webhooks_missing");
    assert_only(&relay, "webhooks_missing.opened").await;
}

#[tokio::test]
async fn new_secret_and_one_event_end_the_rejections_at_once() {
    let mut relay = push_relay("  shop: {verifier: github, secret: outdated}").await;
    send(&relay, KEY, 4, 401).await;

    let correct = [
        UNTIL_REJECTED,
        Edit("outdated", KEY),
        Reload(&PUSHING),
        Await("select secret_changed_at is not null from source_rejections"),
        Await("select count(distinct config_hash) = 1 from service_instances"),
    ];
    run(&mut relay, &correct).await;
    assert_eq!(kinds(&relay).await, "rejecting");

    send(&relay, KEY, 1, 200).await;
    assert_eq!(kinds(&relay).await, "webhooks_missing");
    let source = relay.get(ADMIN, "/api/sources/shop").await.json();
    assert_eq!(source["rejecting"], json!(null));
}

#[tokio::test]
async fn rejected_webhooks_of_a_provider_that_may_retry_are_only_listed() {
    let mut relay = push_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    let steps = [
        WrongKey(4),
        UNTIL_REJECTED,
        Store(1, "cus_1"),
        HALF_A_MINUTE_LATER,
        FIVE_MINUTES_LATER,
    ];
    run(&mut relay, &steps).await;

    assert_eq!(kinds(&relay).await, "webhooks_missing");
    relay.db.evaluate_alerts(2).await;
    relay.db.wait_for("select count(*) from events", "1").await;
}

#[tokio::test]
async fn long_stop_of_ingest_names_the_sources_that_lose_webhooks() {
    let stripe = "  pay: {verifier: stripe, secret: KEY}";
    let mut relay = push_relay(&format!("{GITHUB}\n{stripe}")).await;

    run(&mut relay, &[Stop(Program::Ingest), FIVE_MINUTES_LATER]).await;
    let alerts = system_events(&relay, "service_down.opened").await;
    assert_text(&alerts[0], "Ingest has been down for at least 5 minutes");

    run(&mut relay, &[Start(Program::Ingest)]).await;
    let all = "service_down.opened webhooks_missing.opened service_down.ended";
    let alerts = system_events(&relay, all).await;
    assert_text(&alerts[1], "Webhooks from ");
    assert_text(&alerts[2], "Ingest is running again, but");
    for alert in alerts {
        let advice = "GitHub doesn't retry, so resend what it sent to source shop in that time.";
        assert!(alert["text"].to_string().contains(advice), "{alert}");
    }
}

#[tokio::test]
async fn stop_of_ingest_is_no_loss_if_it_is_brief_or_another_process_runs() {
    let mut relay = push_relay(GITHUB).await;
    let no_period = Await("select count(*) = 0 from missing_periods");
    run(
        &mut relay,
        &[Stop(Program::Ingest), Start(Program::Ingest), no_period],
    )
    .await;

    let _second = relay.launch(Program::Ingest).start_ready(TIMEOUT).await;
    let both_run = Await("select count(*) = 2 from service_instances where service = 'ingest'");
    run(&mut relay, &[both_run, Stop(Program::Ingest), no_period]).await;
}

#[tokio::test]
async fn stop_of_ingest_is_no_loss_on_a_developers_machine() {
    let mut relay = Relay::builder(&with_sources(GITHUB))
        .with_admin()
        .start(&[Program::Ingest])
        .await;
    let folder = relay.config.dir().display().to_string();
    let launch = relay
        .launch(Program::Inspector)
        .env("HOOKS_DEV_FOLDER", &folder);
    relay
        .adopt(Program::Inspector, launch.start_ready(TIMEOUT).await)
        .await;

    let overnight = [
        Stop(Program::Ingest),
        FIVE_MINUTES_LATER,
        Start(Program::Ingest),
        Await("select count(*) = 1 from listed_missing_periods"),
    ];
    run(&mut relay, &overnight).await;
    assert_eq!(kinds(&relay).await, "");
}

#[tokio::test]
async fn inactive_webhook_at_github_is_a_problem_and_a_refused_read_is_none() {
    let mut relay = Relay::builder("").with_admin().start(&[]).await;
    let source = format!(
        "  shop: {{verifier: github, secret: KEY,
    recover: {{with: github, repository: a/b, hook: 7, token: t, api_url: '{}'}}}}",
        relay.receiver.url("")
    );
    relay.config.rewrite(&with_sources(&source));
    let no_deliveries = Script::status(200).body("[]");
    relay
        .receiver
        .respond("/repos/a/b/hooks/7/deliveries", no_deliveries);
    relay.start(&PUSHING).await;
    relay
        .add_subscription("shop", "ci", &["--where", "type=push"])
        .await;
    relay
        .add_subscription("shop", "setup", &["--where", "type=ping"])
        .await;

    for (status, hook, expected) in [
        (200, json!({"active": true, "events": ["*"]}), ""),
        (
            200,
            json!({"active": true, "events": ["issues"]}),
            "type_not_sent",
        ),
        (
            200,
            json!({"active": false, "events": ["push"]}),
            "webhook_disabled",
        ),
        (403, json!({"message": "Resource not accessible"}), ""),
    ] {
        let response = Script::status(status).body(hook.to_string());
        relay.receiver.respond("/repos/a/b/hooks/7", response);
        relay.ctl(&["sources", "recover", "shop"]).await;

        until(TIMEOUT, expected, async || match kinds(&relay).await {
            found if found == expected => Ok(()),
            found => Err(found),
        })
        .await;
    }
    assert!(
        relay
            .receiver
            .requests()
            .iter()
            .all(|request| request.method() == "GET")
    );
}
