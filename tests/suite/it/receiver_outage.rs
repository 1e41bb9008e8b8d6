//! A receiver is down: signatures are renewed, a system event reports it, and the backlog is sent.
//! The tests move times in the database instead of waiting.

use crate::support::{KEY, post_with_key, push_relay, store_event, whole_relay, with_sources};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::{Service, Signal};
use hooks_testkit::receiver::{Request, Script};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::sign::{self, borrowed};
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};

const STRIPE: &str = "  pay: {verifier: stripe, secrets: [live-secret, test-secret]}";
const API_KEY_SOURCE: &str = "  door: {verifier: generic_api_key, secret: KEY}";
const SIX_MINUTES: &str = "interval '6 minutes 5 seconds'";

/// Stores an event whose signature is `age` seconds old. Returns that signature.
async fn pay(relay: &Relay, secret: &str, id: &str, age: i64) -> String {
    let body = format!(r#"{{"id":  "{id}"}}"#);
    let headers = sign::stripe(secret, sign::now() - age, body.as_bytes());
    store_event(relay, "pay", &borrowed(&headers), body.as_bytes()).await;

    headers
        .into_iter()
        .find(|(name, _)| name.eq_ignore_ascii_case("stripe-signature"))
        .expect("signed")
        .1
}

/// Whether this secret has signed the request within the last minute.
pub fn is_fresh(request: &Request, secret: &str) -> bool {
    let signature = request.header("stripe-signature").unwrap_or_default();
    let now = sign::now();
    (now - 60..=now)
        .flat_map(|at| sign::stripe(secret, at, &request.body))
        .any(|(_, candidate)| candidate.split(',').all(|part| signature.contains(part)))
}

/// Waits until the receiver has at least `count` requests to `path`, and returns them.
pub async fn arrivals(relay: &Relay, path: &str, count: usize) -> Vec<Request> {
    until(
        TIMEOUT,
        &format!("{count} requests to {path}"),
        async || {
            let requests = relay.receiver.requests_to(path);
            if requests.len() < count {
                return Err("fewer");
            }
            Ok(requests)
        },
    )
    .await
}

async fn stop(service: &Service) {
    service.signal(Signal::Term);
    service.wait_exit(TIMEOUT).await;
}

/// Lets `count` events of `door` fail once for the subscription `shop`, whose retries are an hour
/// apart.
async fn fail(relay: &Relay, count: usize, options: &[&str]) {
    relay.receiver.respond("/shop", Script::status(500));
    relay
        .push_add(
            "door",
            "shop",
            &[&["--retry", "1h,1h,1h"], options].concat(),
        )
        .await;

    for _ in 0..count {
        store_event(relay, "door", &[], b"{}").await;
    }

    let attempts = if options.contains(&"--ordered") {
        1
    } else {
        count
    };
    relay
        .db
        .wait_for("select count(*) from attempts", &attempts.to_string())
        .await;
    relay
        .db
        .wait_for(
            "select count(*) from subscription_cursors where last_status = 500",
            "1",
        )
        .await;
}

/// Waits until the system events have these space-separated types, and returns their bodies.
pub async fn system_events(relay: &Relay, expected: &str) -> Vec<Value> {
    let system_rows = "from events where source = 'hooks.system'";
    relay
        .db
        .wait_for_alerts(
            &format!("select string_agg(event_type, ' ' order by sequence) {system_rows}"),
            expected,
        )
        .await;

    let rows = relay
        .db
        .query(&format!("select body {system_rows} order by sequence"), &[])
        .await;
    rows.iter()
        .map(|row| serde_json::from_slice(row.get(0)).expect("JSON"))
        .collect()
}

/// Checks how the text of an alert begins.
#[track_caller]
pub fn assert_text(alert: &Value, start: &str) {
    let text = alert["text"].as_str().expect("a text");
    assert!(text.starts_with(start), "{text}");
}

#[tokio::test]
async fn old_signature_is_renewed_with_its_own_secret_and_a_young_one_stays() {
    let relay = push_relay(STRIPE).await;
    relay.push_add("pay", "shop", &["--ordered"]).await;
    relay
        .push_add("pay", "off", &["--ordered", "--resign", "false"])
        .await;

    let old = pay(&relay, "test-secret", "old", 200).await;
    let renewed = &arrivals(&relay, "/shop", 1).await[0];
    assert!(
        is_fresh(renewed, "test-secret") && !is_fresh(renewed, "live-secret"),
        "{renewed:?}"
    );
    assert_eq!(renewed.body, br#"{"id":  "old"}"#[..]);

    let young = pay(&relay, "live-secret", "young", 3).await;
    assert_eq!(
        arrivals(&relay, "/shop", 2).await[1].header("stripe-signature"),
        Some(young.as_str())
    );
    assert_eq!(
        arrivals(&relay, "/off", 1).await[0].header("stripe-signature"),
        Some(old.as_str())
    );

    relay
        .db
        .wait_for("select string_agg(signature, ' ') from attempts", "renewed")
        .await;
    let stdout = relay
        .ctl(&["deliveries", "show", "pay/1", "--subscription", "shop"])
        .await
        .stdout;
    assert!(stdout.contains("signature renewed"), "{stdout}");

    relay.ctl(&["push", "rm", "shop", "--yes"]).await;
    relay
        .db
        .wait_for("select count(for_renewal) from source_secrets", "0")
        .await;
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
            .push_add(
                "pay",
                name,
                &["--transform", file.to_str().expect("a path")],
            )
            .await;
    }

    pay(&relay, "live-secret", "old", 200).await;
    arrivals(&relay, "/body", 1).await;
    arrivals(&relay, "/header", 1).await;
    relay.ctl(&["push", "test", "body"]).await;
    relay.ctl(&["push", "test", "header"]).await;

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

    relay.push_add("pay", "shop", &["--after", "0"]).await;
    assert_eq!(
        arrivals(&relay, "/shop", 1).await[0].header("stripe-signature"),
        Some(forged.as_str())
    );

    let headers = sign::stripe("other-secret", sign::now() - 200, b"{}");
    store_event(&relay, "other", &borrowed(&headers), b"{}").await;
    let id: String = relay
        .db
        .query_one("select id from push_subscriptions", &[])
        .await
        .get(0);

    let response = relay
        .call(
            ADMIN,
            "POST",
            "/api/events/other/1/replay",
            json!({"push": [id]}),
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

    relay.push_add("pay", "shop", &[]).await;
    let old = pay(&relay, "live-secret", "old", 200).await;
    relay
        .db
        .wait_for("select due_reason from deliveries", "given_back")
        .await;
    assert!(relay.receiver.requests().is_empty());

    stop(relay.worker()).await;
    let minute_later =
        "update push_subscriptions set updated_at = updated_at - interval '1 minute'";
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

    let doctor = relay.try_ctl_with(&["doctor"], &[]).await.stdout;
    assert!(
        doctor.contains("has not handed over the secret"),
        "{doctor}"
    );
}

#[tokio::test]
async fn outage_is_reported_once_and_recovery_restarts_the_backlog() {
    let relay = whole_relay(API_KEY_SOURCE).await;
    let _second = relay.launch(Program::PushWorker).start_ready(TIMEOUT).await;
    fail(&relay, 3, &[]).await;

    let doctor = relay.ctl(&["doctor"]).await;
    let command = "hooksctl push add hooks.system URL --name alerts --ordering-key subject";
    assert!(doctor.stdout.contains(command), "{doctor:?}");

    relay.push_add("hooks.system", "chat", &[]).await;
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

    system_events(&relay, "subscription.failing").await;
    let failing = arrivals(&relay, "/chat", 1).await[0].json();
    let text = "Subscription shop has been failing for 6 minutes: the receiver responded with \
        status 500. 2 events are in the backlog.";
    assert_text(&failing, text);
    assert_eq!(failing["source"], json!("door"));
    assert_eq!(failing["data"]["status"], json!(500));

    until(TIMEOUT, "the gauge", async || {
        let metrics = hooks_testkit::http::get(relay.worker().admin().await, "/metrics", &[])
            .await
            .text();
        metrics.contains("hooks_push_failing_seconds{subscription=\"shop\"} 3")
    })
    .await;

    relay.receiver.respond("/shop", Script::status(200));
    relay.ctl(&["push", "test", "shop"]).await;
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
    let alerts = system_events(&relay, "subscription.failing subscription.recovered").await;
    let text = alerts[1]["text"].to_string();
    assert!(
        text.contains("The problem lasted 6 minutes, from "),
        "{text}"
    );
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
    system_events(&relay, "subscription.failing").await;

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

    let stdout = relay.ctl(&["push", "show", "shop"]).await.stdout;
    assert!(
        stdout.contains("responds with 500 Internal Server Error"),
        "{stdout}"
    );

    let advice = stdout
        .lines()
        .filter(|line| line.contains("Send the backlog now"))
        .find_map(|line| line.split_once("hooksctl "))
        .expect("a command")
        .1;
    let output = relay
        .ctl(&advice.split(' ').chain(["--yes"]).collect::<Vec<_>>())
        .await;
    assert!(output.stderr.contains("7 deliveries in the backlog"));
    relay.db.wait_for(cycles, "14 7").await;

    relay.ctl(&["push", "pause", "shop"]).await;
    let paused = relay
        .try_ctl_with(&["deliveries", "retry", "--subscription", "shop"], &[])
        .await;
    assert!(
        paused.stderr.contains("hooksctl push resume shop"),
        "{}",
        paused.stderr
    );

    relay.ctl(&["push", "resume", "shop"]).await;
    relay.db.wait_for(cycles, "21 7").await;

    relay
        .ctl(&[
            "push",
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
    assert!(waiting.contains("hooksctl push show shop"), "{waiting}");

    relay.ctl(&["push", "pause", "shop"]).await;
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

    relay.ctl(&["push", "resume", "shop"]).await;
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
    let output = relay.ctl(&["push", "show", "shop"]).await;
    assert!(
        output
            .stdout
            .contains(&format!("deliveries show {blocker}"))
    );

    relay
        .receiver
        .respond("/shop", Script::status(503).body("deploying"));
    let failed = relay.try_ctl_with(&["push", "test", "shop"], &[]).await;
    assert!(
        failed.code() == 1 && failed.stdout.contains("503") && failed.stdout.contains("deploying"),
        "{failed:?}"
    );

    relay.receiver.respond("/hub", Script::status(400));
    relay.push_add("hub", "hub", &[]).await;
    let output = relay.ctl(&["push", "test", "hub"]).await;
    assert!(output.stdout.contains("will reject it"));

    relay.push_add("pay", "pay", &[]).await;
    relay
        .db
        .wait_for("select count(for_renewal) from source_secrets", "1")
        .await;
    let output = relay.ctl(&["push", "test", "pay"]).await;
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
    relay.push_add("plain", "shop", &[]).await;
    relay
        .db
        .wait_for("select count(for_renewal) from source_secrets", "1")
        .await;

    let insert = "insert into subscription_tests (id, subscription_id)
        select 'msg_1.1700000000.chosen', id from push_subscriptions";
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
async fn rejecting_and_silent_sources_and_stalled_outboxes_are_reported_until_they_recover() {
    let relay = push_relay(&format!(
        "{API_KEY_SOURCE}\n  beat: {{verifier: generic_api_key, secret: KEY, expect_every: 5m}}"
    ))
    .await;

    reject_for_six_minutes(&relay).await;
    system_events(&relay, "source.rejecting").await;

    store_event(&relay, "door", &[], b"{}").await;
    let hour_later = "update source_rejections set provider_last_at = now() - interval '1 hour'";
    relay.db.execute(hour_later, &[]).await;
    system_events(&relay, "source.rejecting source.recovered").await;

    relay
        .db
        .execute(
            &format!("update sources set expected_since = now() - {SIX_MINUTES}"),
            &[],
        )
        .await;

    let stalled = format!(
        "insert into outboxes values ('shop', now(), 'cannot connect', now() - {SIX_MINUTES})"
    );
    relay.db.execute(&stalled, &[]).await;
    let opened = "source.rejecting source.recovered source.silent outbox.stalled";
    system_events(&relay, opened).await;

    store_event(&relay, "beat", &[], b"{}").await;
    relay
        .db
        .execute(
            "update outboxes set problem = null, healthy_at = now()",
            &[],
        )
        .await;
    let events = system_events(
        &relay,
        &format!("{opened} source.recovered outbox.recovered"),
    )
    .await;

    assert_text(&events[0], "Source door has rejected 3 requests");
    assert_text(
        &events[2],
        "Source beat has received no event for 6 minutes",
    );
    assert_text(
        &events[3],
        "Outbox shop has been stalled for 6 minutes: cannot connect.",
    );
}

#[tokio::test]
async fn receiver_learns_the_type_and_the_path_without_credentials() {
    let door = "  door: {verifier: {type: token, from: 'query:auth', event_type: 'json:/kind'}, \
        secret: KEY}";
    let relay = whole_relay(door).await;
    relay.push_add("door", "shop", &["--ordered"]).await;
    let forged = [
        ("X-Hooks-Event-Type", "forged"),
        ("X-Hooks-Original-Path", "/forged"),
    ];

    store_event(
        &relay,
        &format!("door/eu?a=%2F&auth={KEY}&token=t"),
        &forged,
        br#"{"kind": "order.placed"}"#,
    )
    .await;
    store_event(&relay, &format!("door?auth={KEY}"), &forged, b"{}").await;
    for event in ["door/1", "door/2"] {
        relay
            .ctl(&["replay", event, "--to", &relay.receiver.url("/replayed")])
            .await;
    }

    for path in ["/shop", "/replayed"] {
        let requests = arrivals(&relay, path, 2).await;
        let seen = [0, 1].map(|n| forged.map(|(name, _)| requests[n].header(name)));
        assert_eq!(
            seen,
            [
                [Some("order.placed"), Some("/ingest/door/eu?a=%2F")],
                [None, None]
            ],
            "{path}"
        );
    }
}
