//! Alerts arrive in chat services. The receivers apply the rules that the vendors document.

use crate::support::whole_relay;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::receiver::{Request, Script};
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};

const SYSTEM_SOURCE: &str = "hooks.system";
const SOURCE: &str = "  door: {verifier: generic_api_key, secret: KEY}";
const FORMATS: [&str; 4] = ["slack", "discord", "teams", "google_chat"];

/// What the service shows for a request, or None if it breaks a rule.
fn shown(format: &str, request: &Request) -> Option<String> {
    let body = request.json();
    let has_only = |names: &[&str]| {
        body.as_object()
            .is_some_and(|all| all.keys().all(|name| names.contains(&name.as_str())))
    };
    let bytes = body.to_string().len();
    let (text, is_valid) = match format {
        // Slack reserves three characters. Mattermost splits at 16,383, and has its own meaning for `type`.
        "slack" => {
            let text = body["text"].as_str()?;
            let is_escaped = !text.replace("&amp;", "").contains(['&', '<', '>']);
            (
                text.replace("&amp;", "&"),
                is_escaped && has_only(&["text"]) && bytes <= 16_383,
            )
        }
        "discord" => {
            let text = body["content"].as_str()?;
            let is_quiet = body["allowed_mentions"] == json!({"parse": []});
            (
                text.to_owned(),
                text.encode_utf16().count() <= 2000
                    && is_quiet
                    && request.target().ends_with("?wait=true"),
            )
        }
        "teams" => {
            let attachment = &body["attachments"][0];
            let (card, block) = (&attachment["content"], &attachment["content"]["body"][0]);
            let is_card = body["type"] == "message"
                && attachment["contentType"] == "application/vnd.microsoft.card.adaptive"
                && attachment.get("contentUrl") == Some(&Value::Null)
                && card["type"] == "AdaptiveCard"
                && card["version"].is_string()
                && block["type"] == "TextBlock"
                && block["wrap"] == true;
            let link = card["actions"][0]["url"].as_str().unwrap_or_default();
            (
                format!("{} {link}", block["text"].as_str()?)
                    .trim_end()
                    .to_owned(),
                is_card && bytes <= 28_000,
            )
        }
        _ => (
            body["text"].as_str()?.to_owned(),
            has_only(&["text", "cardsV2", "thread"]) && bytes <= 32_000,
        ),
    };
    (is_valid
        && request.method() == "POST"
        && request.header("content-type") == Some("application/json"))
    .then_some(text)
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
    let relay = whole_relay(SOURCE).await;
    relay.receiver.respond("/teams", Script::status(202));
    for format in FORMATS {
        relay
            .push_add(SYSTEM_SOURCE, format, &["--format", format])
            .await;
        let said = relay.ctl(&["push", "test", format]).await.stdout;
        assert_eq!(
            said.contains("Teams responds before"),
            format == "teams",
            "{said}"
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
            shown(format, &requests[0]).as_deref(),
            Some("This is a test from hooks."),
            "{format}"
        );
        let text = shown(format, &requests[1]).expect(format);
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

#[tokio::test]
async fn format_follows_the_url_and_is_never_ignored() {
    let relay = whole_relay(SOURCE).await;
    let tested = async || {
        relay.ctl(&["push", "test", "chat"]).await;
        relay.receiver.requests().pop().expect("a test")
    };
    assert!(
        relay
            .push_add(SYSTEM_SOURCE, "chat", &[])
            .await
            .stderr
            .contains("--format slack")
    );
    assert_eq!(tested().await.json()["type"], "hooks.test");
    let url = relay.receiver.url("/api/v1/external/slack_incoming");
    relay.ctl(&["push", "update", "chat", "--url", &url]).await;
    assert!(shown("slack", &tested().await).is_some());

    let entry = json!({"source": SYSTEM_SOURCE, "url": url, "format": "json"});
    let file = ConfigFile::write(
        &json!({"sources": {}, "push": {"subscriptions": {"chat": entry}}}).to_string(),
    );
    let path = file.path().display().to_string();
    relay.ctl(&["push", "apply", &path, "--yes"]).await;
    assert_eq!(tested().await.json()["type"], "hooks.test");

    let all = "/api/push-subscriptions";
    let other = relay
        .call(
            ADMIN,
            "POST",
            all,
            json!({"source": "door", "url": url, "format": "slack"}),
        )
        .await;
    assert!(
        other
            .text()
            .contains("applies only to the source hooks.system"),
        "{}",
        other.text()
    );
    let id: String = relay
        .db
        .query_one("select id from push_subscriptions", &[])
        .await
        .get(0);
    let script = json!({"transform": "function handler(webhook) { return webhook; }"});
    let both = relay
        .call(ADMIN, "PATCH", &format!("{all}/{id}"), script)
        .await;
    assert!(
        both.text().contains("cannot be combined with a script"),
        "{}",
        both.text()
    );
}

#[tokio::test]
async fn overview_and_doctor_say_when_alerts_do_not_arrive() {
    let relay = whole_relay(SOURCE).await;
    let both_say = async |text: &str, expected: bool| {
        until(TIMEOUT, text, async || {
            relay.get(ADMIN, "/").await.text().contains(text) == expected
        })
        .await;
        let doctor = relay
            .try_ctl_with(&["doctor"], &[])
            .await
            .stdout
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ");
        assert_eq!(doctor.contains(text), expected, "{doctor}");
    };
    relay
        .push_add(SYSTEM_SOURCE, "chat", &["--format", "slack"])
        .await;
    relay.ctl(&["push", "pause", "chat"]).await;
    both_say("do not arrive: the subscription is paused", true).await;
    relay.ctl(&["push", "resume", "chat"]).await;
    both_say("do not arrive", false).await;
    relay.receiver.respond("/chat", Script::status(404));
    report(&relay, "no token").await;
    both_say(
        "do not arrive: the receiver responded with status 404",
        true,
    )
    .await;
}
