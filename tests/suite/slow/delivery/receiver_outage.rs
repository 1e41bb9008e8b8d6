//! A receiver is down: signatures are renewed, a system event reports it, and the backlog is sent.
//! The tests move times in the database instead of waiting.

use crate::support::receiver_outage::{
    API_KEY_SOURCE, SIX_MINUTES, STRIPE, arrivals, assert_text, fail, is_fresh, pay, system_events,
};
use crate::support::{post_with_key, push_relay, store_event, whole_relay, with_sources};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::{Service, Signal};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay, replay_request};
use hooks_testkit::sign::{self, borrowed};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

async fn stop(service: &Service) {
    service.signal(Signal::Term);
    service.wait_exit(TIMEOUT).await;
}

#[tokio::test]
async fn secret_of_the_source_never_signs_the_output_of_a_script() {
    let relay = push_relay(STRIPE).await;
    let folder = ConfigFile::write("");
    for (name, statement) in [
        ("body", "webhook.payload.id = 'forged'"),
        ("header", "webhook.headers.team = 'a'"),
        ("cancel", "webhook.cancel = true"),
    ] {
        let script = format!("function handler(webhook) {{ {statement}; return webhook; }}");
        let file = folder.add_file(&format!("{name}.js"), script);
        relay
            .add_subscription(
                "pay",
                name,
                &["--transform", file.to_str().expect("a path")],
            )
            .await;
    }

    pay(&relay, "live-secret", "old", 200).await;
    arrivals(&relay, "/body", 1).await;
    arrivals(&relay, "/header", 1).await;
    relay.ctl(&["subscriptions", "test", "body"]).await;
    relay.ctl(&["subscriptions", "test", "header"]).await;

    for changed in arrivals(&relay, "/body", 2).await {
        assert_eq!(changed.json()["id"], json!("forged"));
        assert_eq!(changed.header("stripe-signature"), None);
    }
    for request in arrivals(&relay, "/header", 2).await {
        assert!(
            is_fresh(&request, "live-secret") && request.header("team") == Some("a"),
            "{request:?}"
        );
    }

    relay
        .db
        .wait_for(
            "select concat(count(*), string_agg(signature, ' ')) from attempts",
            "2renewed",
        )
        .await;
    relay
        .db
        .wait_for(
            "select count(*) from deliveries where state = 'cancelled'",
            "1",
        )
        .await;

    let stdout = relay
        .ctl(&["deliveries", "show", "pay/1", "--subscription", "cancel"])
        .await
        .stdout;
    assert!(
        stdout.contains("Cancelled by the subscription's script."),
        "{stdout}"
    );
}

#[tokio::test]
async fn events_of_another_verifier_or_source_keep_their_signature() {
    let relay = push_relay("  pay: {verifier: generic_api_key, secret: KEY}").await;
    let forged = pay(&relay, "forged", "earlier", 200).await;
    let other = "  other: {verifier: stripe, secret: other-secret}";
    let relay = relay
        .restart(&with_sources(&format!("{STRIPE}\n{other}")))
        .await;

    relay
        .add_subscription("pay", "shop", &["--after", "0"])
        .await;
    assert_eq!(
        arrivals(&relay, "/shop", 1).await[0].header("stripe-signature"),
        Some(forged.as_str())
    );

    let headers = sign::stripe("other-secret", sign::now() - 200, b"{}");
    store_event(&relay, "other", &borrowed(&headers), b"{}").await;
    let id: String = relay
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);

    let response = relay
        .call(
            ADMIN,
            "POST",
            "/api/events/replay",
            replay_request("other/1", json!([id])),
        )
        .await;
    assert_eq!(response.status / 100, 2);
    assert!(!is_fresh(
        &arrivals(&relay, "/shop", 2).await[1],
        "live-secret"
    ));
}

#[tokio::test]
async fn delivery_waits_a_minute_for_a_missing_secret_and_then_says_why() {
    let mut relay = whole_relay(STRIPE).await;
    stop(relay.ingest()).await;
    let ingest_without_keys = relay
        .launch(Program::Ingest)
        .env("HOOKS_SECRET_KEYS", "")
        .start_ready(TIMEOUT)
        .await;
    relay.adopt(Program::Ingest, ingest_without_keys).await;

    relay.add_subscription("pay", "shop", &[]).await;
    let old = pay(&relay, "live-secret", "old", 200).await;
    relay
        .db
        .wait_for("select due_reason from deliveries", "released")
        .await;
    assert!(relay.receiver.requests().is_empty());

    stop(relay.worker()).await;
    let minute_later = "update subscriptions set updated_at = updated_at - interval '1 minute'";
    relay.db.execute(minute_later, &[]).await;
    relay.db.age_events("pay", "1 minute").await;
    relay.start(&[Program::PushWorker]).await;

    assert_eq!(
        arrivals(&relay, "/shop", 1).await[0].header("stripe-signature"),
        Some(old.as_str())
    );
    relay
        .db
        .wait_for("select signature from attempts", "secret_missing")
        .await;

    let shown = relay.ctl(&["subscriptions", "show", "shop"]).await.stdout;
    assert!(shown.contains("has not handed over the secret"), "{shown}");
}

#[tokio::test]
async fn event_that_is_still_rejected_after_a_recovery_is_no_new_outage() {
    assert_no_new_outage(Script::status(500)).await;
}

#[tokio::test]
async fn event_that_crashes_the_handler_after_a_recovery_is_no_new_outage() {
    assert_no_new_outage(Script::close()).await;
}

async fn assert_no_new_outage(failure: Script) {
    let relay = push_relay(API_KEY_SOURCE).await;
    fail(&relay, 1, &[]).await;
    relay
        .db
        .execute(
            &format!("update subscription_cursors set failing_since = now() - {SIX_MINUTES}"),
            &[],
        )
        .await;
    system_events(&relay, "failing.opened").await;

    relay
        .receiver
        .respond_in_turn("/shop", [Script::status(200), failure]);
    store_event(&relay, "door", &[], b"{}").await;
    relay
        .db
        .wait_for(
            "select concat(state, attempts, cycle_attempts) from deliveries where sequence = 1",
            "pending21",
        )
        .await;

    // A worker that stops has written all it knows.
    stop(relay.worker()).await;
    relay
        .db
        .wait_for("select count(failing_since) from subscription_cursors", "0")
        .await;
}

#[tokio::test]
async fn one_command_a_new_url_and_a_resume_each_send_the_backlog() {
    let relay = push_relay(API_KEY_SOURCE).await;
    fail(&relay, 7, &[]).await;
    let cycles = "select sum(attempts) || ' ' || sum(cycle_attempts) from deliveries
        where state = 'pending'";

    let stdout = relay.ctl(&["subscriptions", "show", "shop"]).await.stdout;
    assert!(stdout.contains("7  500  Internal Server Error"), "{stdout}");

    let advice = stdout
        .lines()
        .filter(|line| line.contains("Retry the backlog now"))
        .find_map(|line| line.split_once("hooksctl "))
        .expect("a command")
        .1;
    let output = relay
        .try_ctl_with(&advice.split(' ').chain(["--yes"]).collect::<Vec<_>>(), &[])
        .await;
    assert!(output.stderr.contains("7 deliveries in the backlog"));
    relay.db.wait_for(cycles, "14 7").await;

    relay.ctl(&["subscriptions", "pause", "shop"]).await;
    let paused = relay
        .try_ctl_with(&["deliveries", "retry", "--subscription", "shop"], &[])
        .await;
    assert!(
        paused.stderr.contains("hooksctl subscriptions resume shop"),
        "{}",
        paused.stderr
    );

    relay.ctl(&["subscriptions", "resume", "shop"]).await;
    relay.db.wait_for(cycles, "21 7").await;

    relay
        .ctl(&[
            "subscriptions",
            "update",
            "shop",
            "--url",
            &relay.receiver.url("/moved"),
        ])
        .await;
    relay
        .db
        .wait_for(
            "select count(*) from deliveries where state = 'delivered'",
            "7",
        )
        .await;
}

#[tokio::test]
async fn cancelling_everything_includes_the_backlog_and_ends_the_failure() {
    let relay = push_relay(API_KEY_SOURCE).await;
    fail(&relay, 4, &["--ordered"]).await;

    let waiting = relay.ctl(&["deliveries", "show", "door/3"]).await.stdout;
    assert!(
        waiting.contains("hooksctl subscriptions show shop"),
        "{waiting}"
    );

    relay.ctl(&["subscriptions", "pause", "shop"]).await;
    let stderr = relay
        .ctl(&["deliveries", "cancel", "--subscription", "shop", "--yes"])
        .await
        .stderr;
    assert!(
        stderr.contains("4 deliveries in the backlog") && stderr.contains("cancelled 4"),
        "{stderr}"
    );
    relay
        .db
        .wait_for("select count(failing_since) from subscription_cursors", "0")
        .await;

    relay.ctl(&["subscriptions", "resume", "shop"]).await;
    store_event(&relay, "door", &[], b"{}").await;
    assert_eq!(
        arrivals(&relay, "/shop", 2).await[1].header("x-hooks-sequence"),
        Some("5")
    );
}

#[tokio::test]
async fn test_is_one_request_outside_a_blocked_queue() {
    let relay = push_relay(&format!(
        "{API_KEY_SOURCE}\n{STRIPE}\n  hub: {{verifier: github, secret: KEY}}"
    ))
    .await;
    fail(&relay, 2, &["--ordered"]).await;

    let blocker: String = relay
        .db
        .query_one("select id from deliveries", &[])
        .await
        .get(0);
    let output = relay.ctl(&["subscriptions", "show", "shop"]).await;
    assert!(
        output
            .stdout
            .contains(&format!("deliveries show {blocker}"))
    );

    relay
        .receiver
        .respond("/shop", Script::status(503).body("deploying"));
    let failed = relay
        .try_ctl_with(&["subscriptions", "test", "shop"], &[])
        .await;
    assert!(
        failed.code() == 1 && failed.stdout.contains("503") && failed.stdout.contains("deploying"),
        "{failed:?}"
    );

    relay.receiver.respond("/hub", Script::status(400));
    relay.add_subscription("hub", "hub", &[]).await;
    let output = relay.ctl(&["subscriptions", "test", "hub"]).await;
    assert!(output.stdout.contains("will reject it"));

    relay.add_subscription("pay", "pay", &[]).await;
    relay
        .db
        .wait_for("select count(for_renewal) from source_secrets", "1")
        .await;
    let output = relay.ctl(&["subscriptions", "test", "pay"]).await;
    assert!(!output.stdout.contains("will reject it"));
    let test = &relay.receiver.requests_to("/pay")[0];
    assert!(
        is_fresh(test, "live-secret") && test.json()["type"] == "hooks.test",
        "{test:?}"
    );

    let traces = "select concat((select count(*) from deliveries), (select count(*) from events),
        max(last_status)) from subscription_cursors";
    relay.db.wait_for(traces, "12500").await;
}

/// Standard Webhooks signs `id.time.body`, so an id could be the beginning of another event.
#[tokio::test]
async fn inspector_cannot_choose_the_signed_id_of_a_test() {
    let secret = sign::STANDARD_WEBHOOKS_SECRET;
    let relay = push_relay(&format!(
        "  plain: {{verifier: standard_webhooks, secret: {secret}}}"
    ))
    .await;
    relay.add_subscription("plain", "shop", &[]).await;
    relay
        .db
        .wait_for("select count(for_renewal) from source_secrets", "1")
        .await;

    let insert = "insert into subscription_tests (id, subscription_id)
        select 'msg_1.1700000000.chosen', id from subscriptions";
    relay
        .db
        .client_for("inspector")
        .await
        .batch_execute(insert)
        .await
        .expect("a test");

    let test = &arrivals(&relay, "/shop", 1).await[0];
    assert!(test.header("webhook-signature").is_some(), "{test:?}");
    assert!(
        test.header("webhook-id")
            .is_some_and(|id| id.starts_with("test_")),
        "{test:?}"
    );
}

/// Makes `door` look as if it had rejected all requests for six minutes.
async fn reject_for_six_minutes(relay: &Relay) {
    let age_last_event = format!(
        "update source_heads set last_received_at = now() - 2 * {SIX_MINUTES} where source = 'door'"
    );
    relay.db.execute(&age_last_event, &[]).await;
    relay.db.execute("delete from source_rejections", &[]).await;

    for _ in 0..3 {
        let response = post_with_key(relay, "door", &[("X-Api-Key", "another")], b"{}").await;
        assert_eq!(response.status / 100, 4);
    }
    relay
        .db
        .wait_for("select sum(provider_requests) from source_rejections", "3")
        .await;

    let age_rejections = format!(
        "update source_rejections set first_at = first_at - {SIX_MINUTES},
            provider_first_at = provider_first_at - {SIX_MINUTES}"
    );
    relay.db.execute(&age_rejections, &[]).await;
}

#[tokio::test]
async fn rejecting_and_silent_sources_are_reported_until_they_recover() {
    let relay = push_relay(&format!(
        "{API_KEY_SOURCE}\n  beat: {{verifier: generic_api_key, secret: KEY, expect_every: 5m}}"
    ))
    .await;

    reject_for_six_minutes(&relay).await;
    system_events(&relay, "rejecting.opened").await;

    store_event(&relay, "door", &[], b"{}").await;
    let hour_later = "update source_rejections set provider_last_at = now() - interval '1 hour'";
    relay.db.execute(hour_later, &[]).await;
    system_events(&relay, "rejecting.opened rejecting.ended").await;

    relay
        .db
        .execute(
            &format!("update sources set expected_since = now() - {SIX_MINUTES}"),
            &[],
        )
        .await;

    let opened = "rejecting.opened rejecting.ended silent.opened";
    system_events(&relay, opened).await;

    store_event(&relay, "beat", &[], b"{}").await;
    let events = system_events(&relay, &format!("{opened} silent.ended")).await;

    assert_text(&events[0], "Source door has rejected 3 requests");
    assert_text(
        &events[2],
        "Source beat has received no event for 6 minutes",
    );
}

#[tokio::test]
async fn outage_is_reported_once_and_recovery_restarts_the_backlog() {
    let relay = whole_relay(API_KEY_SOURCE).await;
    let _second = relay.launch(Program::PushWorker).start_ready(TIMEOUT).await;
    fail(&relay, 3, &[]).await;

    let doctor = relay.try_ctl_with(&["doctor"], &[]).await;
    let command =
        "hooksctl subscriptions add hooks.system URL --name alerts --ordering-key subject";
    assert!(doctor.stdout.contains(command), "{doctor:?}");

    relay.add_subscription("hooks.system", "chat", &[]).await;
    let give_up = "update deliveries
        set state = 'failed', failure = 'exhausted', completed_at = now()
        where sequence = 1";
    relay.db.execute(give_up, &[]).await;
    relay
        .db
        .execute(
            &format!(
                "update subscription_cursors set failing_since = failing_since - {SIX_MINUTES}"
            ),
            &[],
        )
        .await;

    system_events(&relay, "failing.opened").await;
    let failing = arrivals(&relay, "/chat", 1).await[0].json();
    let text = "2 events fail with 500 at subscription shop, and 1 more was given up. No request has \
        succeeded for 6 minutes.";
    assert_text(&failing, text);
    assert_eq!(failing["source"], json!("door"));
    assert_eq!(failing["data"]["cause"], json!("500"));

    until(TIMEOUT, "the gauge", async || {
        let metrics = hooks_testkit::http::get(relay.worker().admin().await, "/metrics", &[])
            .await
            .text();
        metrics.contains("hooks_push_failing_seconds{subscription=\"shop\"} 3")
    })
    .await;

    relay.receiver.respond("/shop", Script::status(200));
    relay.ctl(&["subscriptions", "test", "shop"]).await;
    relay
        .db
        .wait_for(
            "select count(*) from subscription_cursors where failing_since is not null",
            "1",
        )
        .await;

    store_event(&relay, "door", &[], b"{}").await;
    let states = "select string_agg(concat(state, attempts, cycle_attempts), ' ' order by sequence)
        from deliveries where source = 'door'";
    relay
        .db
        .wait_for(states, "failed11 delivered21 delivered21 delivered11")
        .await;
    let alerts = system_events(&relay, "failing.opened failing.ended").await;
    let text = alerts[1]["text"].to_string();
    assert!(
        text.contains("The problem lasted 6 minutes, from "),
        "{text}"
    );
}
