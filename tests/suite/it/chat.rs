//! Alerts arrive in chat services. The receivers apply the rules that the vendors document.

use crate::support::{push_relay, whole_relay};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::receiver::{Request, Script};
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};

const SYSTEM_SOURCE: &str = "hooks.system";
const SOURCE: &str = "  door: {verifier: generic_api_key, secret: KEY}";
const FORMATS: [&str; 4] = ["slack", "discord", "teams", "google_chat"];

/// Returns the text that the service displays, or `None` if the request breaks one of its rules.
fn displayed_text(format: &str, request: &Request) -> Option<String> {
    if request.method() != "POST" || request.header("content-type") != Some("application/json") {
        return None;
    }

    let body = request.json();
    match format {
        "slack" => slack_text(&body),
        "discord" => discord_text(&body, request.target()),
        "teams" => teams_text(&body),
        _ => google_chat_text(&body),
    }
}

/// Applies the rules of Slack and of Mattermost, which shares its format.
///
/// Slack reserves three characters. Mattermost splits at 16,383, and has its own meaning for
/// `type`.
fn slack_text(body: &Value) -> Option<String> {
    let text = body["text"].as_str()?;
    let is_escaped = !text.replace("&amp;", "").contains(['&', '<', '>']);
    if !is_escaped || !has_only_members(body, &["text"]) || body.to_string().len() > 16_383 {
        return None;
    }

    Some(text.replace("&amp;", "&"))
}

fn discord_text(body: &Value, target: &str) -> Option<String> {
    let text = body["content"].as_str()?;
    let mentions_nobody = body["allowed_mentions"] == json!({"parse": []});
    if text.encode_utf16().count() > 2000 || !mentions_nobody || !target.ends_with("?wait=true") {
        return None;
    }

    Some(text.to_owned())
}

fn teams_text(body: &Value) -> Option<String> {
    let attachment = &body["attachments"][0];
    let card = &attachment["content"];
    let block = &card["body"][0];

    let is_card = body["type"] == "message"
        && attachment["contentType"] == "application/vnd.microsoft.card.adaptive"
        && attachment.get("contentUrl") == Some(&Value::Null)
        && card["type"] == "AdaptiveCard"
        && card["version"].is_string()
        && block["type"] == "TextBlock"
        && block["wrap"] == true;
    if !is_card || body.to_string().len() > 28_000 {
        return None;
    }

    let text = block["text"].as_str()?;
    let link = card["actions"][0]["url"].as_str().unwrap_or_default();
    Some(format!("{text} {link}").trim_end().to_owned())
}

fn google_chat_text(body: &Value) -> Option<String> {
    if !has_only_members(body, &["text", "cardsV2", "thread"]) || body.to_string().len() > 32_000 {
        return None;
    }

    body["text"].as_str().map(str::to_owned)
}

fn has_only_members(body: &Value, names: &[&str]) -> bool {
    body.as_object()
        .is_some_and(|members| members.keys().all(|name| names.contains(&name.as_str())))
}

async fn report(relay: &Relay, problem: &str) {
    let sql = "select append_system_event('door', 'recovery.failed', 'evt_1',
        jsonb_build_object('source', 'door', 'problem', $1::text), 1, 'https://hooks.example.com')";
    relay.db.execute(sql, &[&problem]).await;
    relay
        .db
        .execute("select pg_notify('hooks', $1)", &[&SYSTEM_SOURCE])
        .await;
}

#[tokio::test]
async fn each_service_shows_the_test_and_a_long_hostile_alert() {
    let relay = push_relay(SOURCE).await;
    relay.receiver.respond("/teams", Script::status(202));

    for format in FORMATS {
        relay
            .push_add(SYSTEM_SOURCE, format, &["--format", format])
            .await;
        let stdout = relay.ctl(&["push", "test", format]).await.stdout;
        assert_eq!(
            stdout.contains("Teams responds before"),
            format == "teams",
            "{stdout}"
        );
    }

    report(
        &relay,
        &format!(
            "\"R&D\" <!here> <users/all> @channel [a](b) {}",
            "🔥".repeat(9000)
        ),
    )
    .await;
    relay.receiver.wait_for(2 * FORMATS.len(), TIMEOUT).await;

    for format in FORMATS {
        let requests = relay.receiver.requests_to(&format!("/{format}"));
        assert_eq!(
            displayed_text(format, &requests[0]).as_deref(),
            Some("This is a test from hooks."),
            "{format}"
        );

        let text = displayed_text(format, &requests[1]).expect(format);
        assert!(
            text.starts_with("Missed events of source door cannot be recovered: \"R&D\""),
            "{text}"
        );
        assert!(
            text.ends_with("🔥… https://hooks.example.com/sources/door"),
            "{text}"
        );
        assert!(
            !["<", "@channel", "]("]
                .iter()
                .any(|markup| text.contains(markup)),
            "{text}"
        );
    }
}

/// Tests the subscription `chat`, and returns the request that arrives.
async fn send_test(relay: &Relay) -> Request {
    relay.ctl(&["push", "test", "chat"]).await;
    relay.receiver.requests().pop().expect("a test")
}

#[tokio::test]
async fn format_follows_the_url_and_is_never_ignored() {
    let relay = whole_relay(SOURCE).await;

    let added = relay.push_add(SYSTEM_SOURCE, "chat", &[]).await;
    assert!(added.stderr.contains("--format slack"));
    assert_eq!(send_test(&relay).await.json()["type"], "hooks.test");

    let url = relay.receiver.url("/api/v1/external/slack_incoming");
    relay.ctl(&["push", "update", "chat", "--url", &url]).await;
    assert!(displayed_text("slack", &send_test(&relay).await).is_some());

    let entry = json!({"source": SYSTEM_SOURCE, "url": url, "format": "json"});
    let file = ConfigFile::write(
        &json!({"sources": {}, "push": {"subscriptions": {"chat": entry}}}).to_string(),
    );
    let path = file.path().display().to_string();
    relay.ctl(&["push", "apply", &path, "--yes"]).await;
    assert_eq!(send_test(&relay).await.json()["type"], "hooks.test");

    let subscriptions_path = "/api/push-subscriptions";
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
        .query_one("select id from push_subscriptions", &[])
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
        .push_add(SYSTEM_SOURCE, "chat", &["--format", "slack"])
        .await;

    relay.ctl(&["push", "pause", "chat"]).await;
    let paused = "do not arrive: the subscription is paused";
    expect_warning(&relay, paused, Warning::Present).await;

    relay.ctl(&["push", "resume", "chat"]).await;
    expect_warning(&relay, "do not arrive", Warning::Absent).await;

    relay.receiver.respond("/chat", Script::status(404));
    report(&relay, "no token").await;
    let failing = "do not arrive: the receiver responded with status 404";
    expect_warning(&relay, failing, Warning::Present).await;
}
