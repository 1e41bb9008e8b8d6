//! Alerts arrive in chat services. The receivers apply the rules that the vendors document.

use crate::support::chat_services::{SOURCE, SYSTEM_SOURCE, displayed_text, report};
use crate::support::whole_relay;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::receiver::{Request, Script};
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

/// Tests the subscription `chat`, and returns the request that arrives.
async fn send_test(relay: &Relay) -> Request {
    relay.ctl(&["subscriptions", "test", "chat"]).await;
    relay.receiver.requests().pop().expect("a test")
}

#[tokio::test]
async fn format_follows_the_url_and_is_never_ignored() {
    let relay = whole_relay(SOURCE).await;

    let added = relay.add_subscription(SYSTEM_SOURCE, "chat", &[]).await;
    assert!(added.stderr.contains("--format slack"));
    assert_eq!(send_test(&relay).await.json()["type"], "hooks.test");

    let url = relay.receiver.url("/api/v1/external/slack_incoming");
    relay
        .ctl(&["subscriptions", "update", "chat", "--url", &url])
        .await;
    assert!(displayed_text("slack", &send_test(&relay).await).is_some());

    let entry = json!({"source": SYSTEM_SOURCE, "url": url, "format": "json"});
    let file = ConfigFile::write(
        &json!({"sources": {}, "push": {"subscriptions": {"chat": entry}}}).to_string(),
    );
    let path = file.path().display().to_string();
    relay.ctl(&["subscriptions", "apply", &path, "--yes"]).await;
    assert_eq!(send_test(&relay).await.json()["type"], "hooks.test");

    let subscriptions_path = "/api/subscriptions";
    let other_source = relay
        .call(
            ADMIN,
            "POST",
            subscriptions_path,
            json!({"source": "door", "url": url, "format": "slack"}),
        )
        .await;
    assert!(
        other_source
            .text()
            .contains("applies only to the source hooks.system"),
        "{}",
        other_source.text()
    );

    let id: String = relay
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);
    let script = json!({"transform": "function handler(webhook) { return webhook; }"});
    let with_script = relay
        .call(
            ADMIN,
            "PATCH",
            &format!("{subscriptions_path}/{id}"),
            script,
        )
        .await;
    assert!(
        with_script
            .text()
            .contains("cannot be combined with a script"),
        "{}",
        with_script.text()
    );
}

#[derive(Clone, Copy, PartialEq)]
enum Warning {
    Present,
    Absent,
}

/// Waits until the overview has or lacks the warning `text`, and checks that `doctor` agrees.
async fn expect_warning(relay: &Relay, text: &str, expected: Warning) {
    let is_present = expected == Warning::Present;
    until(TIMEOUT, text, async || {
        relay.get(ADMIN, "/").await.text().contains(text) == is_present
    })
    .await;

    let stdout = relay.try_ctl_with(&["doctor"], &[]).await.stdout;
    let doctor = stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(doctor.contains(text), is_present, "{doctor}");
}

#[tokio::test]
async fn overview_and_doctor_say_when_alerts_do_not_arrive() {
    let relay = whole_relay(SOURCE).await;

    relay
        .add_subscription(SYSTEM_SOURCE, "chat", &["--format", "slack"])
        .await;

    relay.ctl(&["subscriptions", "pause", "chat"]).await;
    let paused = "do not arrive: the subscription is paused";
    expect_warning(&relay, paused, Warning::Present).await;

    relay.ctl(&["subscriptions", "resume", "chat"]).await;
    expect_warning(&relay, "do not arrive", Warning::Absent).await;

    relay.receiver.respond("/chat", Script::status(404));
    report(&relay, "no token").await;
    let failing = "do not arrive: the receiver responded with status 404";
    expect_warning(&relay, failing, Warning::Present).await;
}
