//! A receiver is down: signatures are renewed, a system event reports it, and the backlog is sent.
//! The tests move times in the database instead of waiting.

use crate::support::receiver_outage::{
    API_KEY_SOURCE, SIX_MINUTES, STRIPE, arrivals, assert_text, fail, is_fresh, pay, system_events,
};
use crate::support::{KEY, push_relay, store_event, whole_relay};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

#[tokio::test]
async fn old_signature_is_renewed_with_its_own_secret_and_a_young_one_stays() {
    let relay = push_relay(STRIPE).await;
    relay.add_subscription("pay", "shop", &["--ordered"]).await;
    relay
        .add_subscription("pay", "off", &["--ordered", "--renew-signatures", "false"])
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

    relay.ctl(&["subscriptions", "rm", "shop", "--yes"]).await;
    relay
        .db
        .wait_for("select count(for_renewal) from source_secrets", "0")
        .await;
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

#[tokio::test]
async fn receiver_learns_the_type_and_the_path_without_credentials() {
    let door = "  door: {verifier: {type: token, from: 'query:auth', event_type: 'json:/kind'}, \
        secret: KEY}";
    let relay = whole_relay(door).await;
    relay.add_subscription("door", "shop", &["--ordered"]).await;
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
