//! Reads an alert as a chat service would show it.

use hooks_testkit::receiver::Request;
use hooks_testkit::relay::Relay;
use serde_json::{Value, json};

pub const SYSTEM_SOURCE: &str = "hooks.system";
pub const SOURCE: &str = "  door: {verifier: generic_api_key, secret: KEY}";

/// Returns the text that the service displays, or `None` if the request breaks one of its rules.
pub fn displayed_text(format: &str, request: &Request) -> Option<String> {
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

pub async fn report(relay: &Relay, problem: &str) {
    let sql = "select append_system_event('door', 'recovery.failed', 'evt_1',
        jsonb_build_object('source', 'door', 'problem', $1::text), 1, 'https://hooks.example.com')";
    relay.db.execute(sql, &[&problem]).await;
    relay
        .db
        .execute("select pg_notify('hooks', $1)", &[&SYSTEM_SOURCE])
        .await;
}
