//! Turns an alert into the message that a chat service expects
//! (docs/design/requests.md#chat-formats).

use hooks_http1::request_target;
use hooks_outgoing::Draft;
use hooks_push_api::alerts::AlertFormat;
use serde_json::{Value, json};

/// The maximum length of a message. Discord has the lowest limit of the chat services, at 2,000
/// characters.
const MAX_TEXT_BYTES: usize = 2000;

/// Replaces the event in `draft` with a message, if `format` names a chat service.
pub fn apply(format: AlertFormat, draft: &mut Draft) {
    let alert: Value = serde_json::from_slice(&draft.request.body).unwrap_or_default();
    let link = alert["link"].as_str().unwrap_or_default();
    let alert_text = alert["text"]
        .as_str()
        .unwrap_or("hooks has reported an event on hooks.system.");

    // The link at the end must stay whole, so only the sentence before it is shortened.
    let sentence = alert_text.strip_suffix(link).unwrap_or(alert_text);
    let max_sentence_bytes = MAX_TEXT_BYTES.saturating_sub(link.len() + 1);
    let sentence = shorten(without_markup(sentence.trim_end()), max_sentence_bytes);
    let text = format!("{sentence} {link}");
    let text = text.trim_end();

    let message = match format {
        AlertFormat::Auto | AlertFormat::Json => return,
        AlertFormat::Slack => json!({"text": text.replace('&', "&amp;")}),
        AlertFormat::GoogleChat => json!({"text": text}),
        AlertFormat::Teams => adaptive_card(&sentence, link),
        AlertFormat::Discord => {
            // Without `wait`, Discord reports success even if it does not save the message.
            if !draft.url.query_pairs().any(|(name, _)| name == "wait") {
                draft.url.query_pairs_mut().append_pair("wait", "true");
                draft.request.target = request_target(&draft.url);
            }
            json!({"content": text, "allowed_mentions": {"parse": []}})
        }
    };
    draft.request.body = message.to_string().into();
}

/// Defuses mentions such as `@channel`, and Markdown links, because an alert can quote an error
/// from somebody else's server. The SQL function `system_event_text()` has already replaced angle
/// brackets.
fn without_markup(text: &str) -> String {
    text.replace('@', "@\u{200b}").replace("](", "] (")
}

fn shorten(text: String, max_bytes: usize) -> String {
    if text.len() <= max_bytes {
        return text;
    }

    let room = max_bytes.saturating_sub('…'.len_utf8());
    let end = text.floor_char_boundary(room);
    format!("{}…", &text[..end])
}

/// Builds a message for Microsoft Teams, whose workflows post only the cards in `attachments`.
fn adaptive_card(text: &str, link: &str) -> Value {
    let mut actions = Vec::new();
    if !link.is_empty() {
        actions.push(json!({"type": "Action.OpenUrl", "title": "Open in hooks", "url": link}));
    }

    json!({
        "type": "message",
        "attachments": [{
            "contentType": "application/vnd.microsoft.card.adaptive",
            "contentUrl": null,
            "content": {
                "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
                "type": "AdaptiveCard",
                "version": "1.2",
                "body": [{"type": "TextBlock", "text": text, "wrap": true}],
                "actions": actions,
            },
        }],
    })
}
