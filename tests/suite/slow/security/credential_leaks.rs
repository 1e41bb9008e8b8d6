//! Credentials of sources, proxies and receivers stay where they belong, also after a source has
//! changed.

use crate::support::{KEY, store_event, whole_relay, with_sources};
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::ADMIN;
use serde_json::json;

#[tokio::test]
async fn removed_or_changed_source_keeps_its_credentials_and_its_retention() {
    let lab = "  lab: {verifier: {type: token, from: 'header:X-Pass'}, secret: KEY, \
        retention: forever}\n";
    let relay = whole_relay(&format!("{lab}{}", lab.replace("lab", "changed"))).await;
    for source in ["lab", "changed"] {
        relay.add_subscription(source, source, &[]).await;
        relay.ctl(&["subscriptions", "pause", source]).await;
        store_event(&relay, source, &[("X-Pass", KEY)], b"{}").await;
    }

    let relay = relay
        .restart(&with_sources(
            "  changed: {verifier: github, secret: KEY, retention: 30d}",
        ))
        .await;

    for source in ["lab", "changed"] {
        relay.ctl(&["subscriptions", "resume", source]).await;
        let event = relay
            .get(ADMIN, &format!("/api/events/{source}/1"))
            .await
            .text();
        assert!(event.contains("X-Pass") && !event.contains(KEY), "{event}");
    }

    for request in relay.receiver.wait_for(2, TIMEOUT).await {
        assert_eq!(request.header("X-Pass"), None, "{}", request.path());
    }
    relay
        .db
        .wait_for(
            "select count(*) from deliveries where state = 'delivered'",
            "2",
        )
        .await;

    relay.stop().await;
    for source in ["lab", "changed", "hooks.system"] {
        relay.db.age_events(source, "90 days").await;
    }

    let args = [
        "--maintain-once",
        "--config",
        &relay.config.path().display().to_string(),
    ];
    let env = [("HOOKS_DATABASE_URL", &*relay.db.url())];
    hooks_testkit::process::run("hooks-push-worker", &args, &env, b"")
        .await
        .expect_success();

    relay
        .db
        .wait_for("select string_agg(source, ' ') from events", "lab")
        .await;
}

#[tokio::test]
async fn only_administrators_see_the_path_of_a_receiver() {
    let relay = whole_relay("  door: {verifier: generic_api_key, secret: KEY}").await;
    let (_, member) = relay.user("ada", "member", &["door", "hooks.system"]).await;
    relay.receiver.respond_elsewhere(Script::status(410));
    relay.add_subscription("door", "chat", &[]).await;
    relay
        .ctl(&[
            "subscriptions",
            "update",
            "chat",
            "--url",
            &relay.receiver.url("/services/secret-path"),
        ])
        .await;

    // Five in a row disable the subscription.
    for _ in 0..5 {
        store_event(&relay, "door", &[], b"{}").await;
    }
    relay
        .db
        .wait_for(
            "select count(distinct event_type) from events where source = 'hooks.system'",
            "2",
        )
        .await;
    let row = relay
        .db
        .query_one("select id, subscription_id from deliveries limit 1", &[])
        .await;
    let delivery: String = row.get(0);
    let subscription: String = row.get(1);

    for path in [
        format!("/api/deliveries/{delivery}"),
        format!("/api/subscriptions/{subscription}"),
    ] {
        assert!(
            relay.get(ADMIN, &path).await.text().contains("secret-path"),
            "{path}"
        );
        let member_view = relay.get(&member, &path).await.text();
        assert!(
            member_view.contains(&relay.receiver.url("")) && !member_view.contains("secret-path"),
            "{member_view}"
        );
    }

    let sql = "select concat(
        (select string_agg(convert_from(body, 'UTF8'), '') from events),
        (select json_agg(a) from audit a))";
    let events_and_audit: String = relay.db.query_one(sql, &[]).await.get(0);
    let elsewhere = events_and_audit + &relay.worker().logs();
    assert!(
        elsewhere.contains(&relay.receiver.url("")) && !elsewhere.contains("secret-path"),
        "{elsewhere}"
    );

    let audit = relay.call(&member, "GET", "/api/audit", json!(null)).await;
    assert_eq!(audit.status, 403);
}

#[tokio::test]
async fn loopback_never_uses_a_proxy_and_errors_name_one_that_was_used() {
    let relay = whole_relay("  door: {verifier: generic_api_key, secret: KEY}").await;
    let proxy = Receiver::start().await;
    proxy.respond_elsewhere(Script::status(502));
    let url = format!("http://user:proxy-password@{}", proxy.address());
    let env = [("HTTP_PROXY", url.as_str()), ("ALL_PROXY", url.as_str())];

    relay
        .try_ctl_with(&["deliveries", "list"], &env)
        .await
        .expect_success();
    relay
        .try_ctl_with(&["events", "list", "door"], &env)
        .await
        .expect_success();
    assert_eq!(proxy.requests().len(), 0);

    let failed = relay
        .try_ctl_with(
            &["deliveries", "list", "--inspector", "http://hooks.example"],
            &env,
        )
        .await;
    assert!(
        failed.stderr.contains(&proxy.address().to_string()),
        "{}",
        failed.stderr
    );
    assert!(
        !failed.stderr.contains("proxy-password"),
        "{}",
        failed.stderr
    );
}

#[tokio::test]
async fn removing_a_paused_source_does_not_release_its_events() {
    let other = "  other: {verifier: generic_api_key, secret: KEY}\n";
    let relay = whole_relay(&format!(
        "{other}  held: {{verifier: generic_api_key, secret: KEY, paused: true}}"
    ))
    .await;
    for source in ["held", "other"] {
        relay.add_subscription(source, source, &[]).await;
    }
    store_event(&relay, "held", &[], b"{}").await;

    let relay = relay.restart(&with_sources(other)).await;
    store_event(&relay, "other", &[], b"{}").await;

    relay
        .db
        .wait_for(
            "select count(*) from deliveries where source = 'other' and state = 'delivered'",
            "1",
        )
        .await;
    assert!(relay.receiver.requests_to("/held").is_empty());
}

#[tokio::test]
async fn replay_masks_an_encoded_echo_of_its_header() {
    let relay = whole_relay("  door: {verifier: generic_api_key, secret: KEY}").await;
    store_event(&relay, "door", &[], b"{}").await;
    relay.receiver.respond(
        "/local",
        Script::status(400).body("wrong key SEKRET/a%2Bb%3Dc."),
    );

    let to = relay.receiver.url("/local");
    let output = relay
        .try_ctl_with(
            &[
                "replay",
                "door/1",
                "--to",
                &to,
                "--header",
                "X-Key: SEKRET/a+b=c",
            ],
            &[],
        )
        .await;

    assert!(output.stdout.contains("wrong key ***."), "{output:?}");
}
