//! Some providers act on the response to a webhook, as Twilio does on TwiML. Ingest responds before
//! any handler runs, so such an action is lost. This recognises one, and names the remedy.

use crate::config::scheme_tree;
use crate::preset;
use memchr::memmem;
use serde::de::{Deserializer as _, MapAccess, Visitor};
use serde_json::{Map, Value};

/// What a server that echoes requests has in `method`.
const HTTP_METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];
/// The members with which a handler replies to Slack, changes a dialog or offers choices.
const SLACK_MEMBERS: [&str; 6] = [
    "text",
    "blocks",
    "attachments",
    "response_action",
    "options",
    "option_groups",
];
/// Texts with which handlers merely acknowledge a request.
const ACKNOWLEDGEMENTS: [&str; 4] = ["ok", "accepted", "received", "success"];
/// The type of Discord's response to a PING. Every higher type is an action.
const DISCORD_PONG: u64 = 1;

/// A provider that acts on the body of the response to a webhook.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResponseReader {
    /// Discord, for interactions.
    Discord,
    /// HubSpot, for custom workflow actions.
    HubSpot,
    /// Okta, for inline hooks.
    Okta,
    /// Slack, for slash commands and interactions.
    Slack,
    /// Stripe, for real-time authorizations of Issuing.
    Stripe,
    /// Supabase Auth.
    Supabase,
    /// Telegram's Bot API.
    Telegram,
    /// Twilio, for calls and incoming messages.
    Twilio,
    /// Vonage, for calls.
    Vonage,
}

impl ResponseReader {
    /// The provider of this `verifier` setting, if it reads responses.
    pub fn of(verifier: &Value) -> Option<Self> {
        let tables = scheme_tree::tables(verifier);
        tables
            .iter()
            .find_map(|table| Self::of_preset(table.preset?))
    }

    fn of_preset(name: &str) -> Option<Self> {
        match preset(name)?.name {
            "discord_interaction" => Some(Self::Discord),
            "hubspot" | "hubspot_legacy" => Some(Self::HubSpot),
            "okta" => Some(Self::Okta),
            "slack" => Some(Self::Slack),
            "stripe" => Some(Self::Stripe),
            "supabase_auth_hook" => Some(Self::Supabase),
            "telegram" => Some(Self::Telegram),
            "twilio" => Some(Self::Twilio),
            "vonage" => Some(Self::Vonage),
            _ => None,
        }
    }

    /// Whether the provider's ordinary handlers respond with actions, so that every subscription
    /// should get the [`Self::note`]. The others read responses only for one special product.
    pub fn is_usual(self) -> bool {
        !matches!(
            self,
            Self::HubSpot | Self::Okta | Self::Stripe | Self::Vonage
        )
    }

    /// What the handler's response contains, such as "TwiML".
    pub fn action(self) -> &'static str {
        match self {
            Self::Discord => "a reply to an interaction",
            Self::HubSpot => "the output of a workflow action",
            Self::Okta => "the commands of an inline hook",
            Self::Slack => "a reply to a slash command or an interaction",
            Self::Stripe => "a decision on an Issuing authorization",
            Self::Supabase => "claims, a rejection or an error for Supabase Auth",
            Self::Telegram => "a call of the Bot API",
            Self::Twilio => "TwiML",
            Self::Vonage => "an NCCO for a call",
        }
    }

    /// What to do instead of responding with the action, in full sentences.
    pub fn remedy(self) -> &'static str {
        match self {
            Self::Discord => {
                "Reply through the interaction's callback endpoint within three seconds, or let \
                 Discord call your handler directly."
            }
            Self::HubSpot => "Let the workflow action call your handler directly.",
            Self::Okta => "Let inline hooks call your handler directly.",
            Self::Slack => {
                "Reply through the request's `response_url`, as Bolt's `respond()` does, or the Web \
                 API. For a modal's errors or a menu's options, let Slack call your handler directly."
            }
            Self::Stripe => {
                "Let Stripe send `issuing_authorization.request` to your handler directly."
            }
            Self::Supabase => {
                "Let a hook that changes or decides a sign-in call your handler directly, because \
                 ingest's response allows everything and has no claims."
            }
            Self::Telegram => {
                "Call the API in a request of its own. In Telegraf, set \
                 `telegram: {webhookReply: false}`. In grammY, remove `canUseWebhookReply`."
            }
            Self::Twilio => {
                "Send messages through Twilio's REST API. To control a call, let Twilio call your \
                 handler directly."
            }
            Self::Vonage => "Let the Voice API call your handler directly.",
        }
    }

    /// Warns of the loss before it happens, in full sentences.
    pub fn note(self) -> String {
        format!(
            "If your handler responds with {}, that is lost, because hooks can't pass a response \
             back. {}",
            self.action(),
            self.remedy()
        )
    }

    /// Whether the provider would have acted on this `response` to this `request`. Both are bodies,
    /// and the response may be cut off.
    pub fn is_action(self, request: &[u8], response: &[u8]) -> bool {
        let response = response.trim_ascii();
        if response.is_empty() {
            return false;
        }

        let has =
            |name: &str, test: fn(&Value) -> bool| members(response).get(name).is_some_and(test);
        match self {
            Self::Discord => has("type", |kind| kind.as_u64() > Some(DISCORD_PONG)),
            Self::HubSpot => has("outputFields", Value::is_object),
            Self::Okta => has("commands", |commands| commands.get(0).is_some()),
            Self::Slack => is_slack_reply(request, response),
            Self::Stripe => {
                memmem::find(response, b"\"approved\"").is_some()
                    && memmem::find(request, b"issuing_authorization.request").is_some()
            }
            Self::Supabase => {
                has("claims", Value::is_object)
                    || has("error", Value::is_object)
                    || has("decision", |decision| decision == "reject")
            }
            Self::Telegram => {
                let is_multipart = response.starts_with(b"--")
                    && memmem::find(response, br#"name="method""#).is_some();
                is_multipart || response.starts_with(b"method=") || has("method", is_bot_method)
            }
            Self::Twilio => has_twiml_verb(response),
            Self::Vonage => {
                response.starts_with(b"[") && memmem::find(response, b"\"action\"").is_some()
            }
        }
    }
}

fn is_bot_method(method: &Value) -> bool {
    method
        .as_str()
        .is_some_and(|name| !HTTP_METHODS.contains(&name))
}

fn is_slack_reply(request: &[u8], response: &[u8]) -> bool {
    // Events are JSON, and Slack ignores the responses to them. Commands and interactions are forms.
    if request.trim_ascii_start().starts_with(b"{") {
        return false;
    }
    if response.starts_with(b"{") {
        let members = members(response);
        return SLACK_MEMBERS.iter().any(|name| members.contains_key(*name));
    }

    // Only a command can be answered with plain text.
    let mut fields = request.split(|byte| *byte == b'&');
    let is_command = fields.any(|field| field.starts_with(b"command="));
    let is_acknowledgement = ACKNOWLEDGEMENTS
        .iter()
        .any(|text| response.eq_ignore_ascii_case(text.as_bytes()));
    is_command && !is_acknowledgement
}

/// Whether the element `Response` has a child, such as `Message` or `Dial`.
fn has_twiml_verb(response: &[u8]) -> bool {
    let Some(start) = memmem::find(response, b"<Response") else {
        return false;
    };
    response[start + 1..]
        .windows(2)
        .any(|pair| pair[0] == b'<' && pair[1].is_ascii_uppercase())
}

/// The members of a JSON object, as far as it can be read. If the text ends within a member's value,
/// that value is null.
fn members(json: &[u8]) -> Map<String, Value> {
    let mut members = Map::new();
    if json.starts_with(b"{") {
        // An error only ends the list.
        let _ = serde_json::Deserializer::from_slice(json).deserialize_map(Members(&mut members));
    }
    members
}

/// Collects the members that come before an error.
struct Members<'a>(&'a mut Map<String, Value>);

impl<'de> Visitor<'de> for Members<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(name) = map.next_key::<String>()? {
            let value = self.0.entry(name).or_insert(Value::Null);
            *value = map.next_value()?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const COMMAND: &str = "team_id=T1&command=%2Fweather&text=";
    const INTERACTION: &str = "payload=%7B%7D";
    const AUTHORIZATION: &str = r#"{"type": "issuing_authorization.request"}"#;

    fn is_action((name, request, response): (&str, &str, &str)) -> bool {
        let reader = ResponseReader::of(&json!({"preset": name})).expect(name);
        reader.is_action(request.as_bytes(), response.as_bytes())
    }

    #[test]
    fn actions_are_recognised_even_if_they_are_cut_off() {
        for case in [
            (
                "telegram",
                "{}",
                r#"{"method":"deleteMessage","chat_id":1}"#,
            ),
            (
                "telegram",
                "{}",
                r#"{"method":"answerInlineQuery","results":[{"a"#,
            ),
            ("telegram", "{}", "method=sendMessage&chat_id=1"),
            (
                "telegram",
                "{}",
                "--a\r\nContent-Disposition: form-data; name=\"method\"",
            ),
            (
                "twilio",
                "",
                "<?xml version=\"1.0\"?>\n<Response><Hangup/></Response>",
            ),
            ("slack", COMMAND, "It is sunny."),
            ("slack", COMMAND, r#"{"blocks": [{"type": "sec"#),
            ("slack", INTERACTION, r#"{"response_action": "errors"}"#),
            ("discord_interaction", "{}", r#"{"type": 4, "data": {}}"#),
            ("supabase_auth_hook", "{}", r#"{"claims": {"role": "a"}}"#),
            ("supabase_auth_hook", "{}", r#"{"decision": "reject"}"#),
            (
                "supabase_auth_hook",
                "{}",
                r#"{"error": {"http_code": 403}}"#,
            ),
            ("okta", "{}", r#"{"commands": [{"type": "a"}]}"#),
            ("hubspot", "{}", r#"{"outputFields": {"a": 1}}"#),
            ("vonage", "{}", r#"[{"action": "talk"}]"#),
            ("stripe", AUTHORIZATION, r#"{"approved": false}"#),
        ] {
            assert!(is_action(case), "{case:?}");
        }
    }

    #[test]
    fn acknowledgements_are_no_actions() {
        let deep = format!(r#"{{"a":{}"#, "[".repeat(16_000));

        for case in [
            ("telegram", "{}", ""),
            ("telegram", "{}", r#"{"ok": true, "echo": {"method": "a"}}"#),
            ("telegram", "{}", r#"{"method": "POST"}"#),
            ("telegram", "{}", deep.as_str()),
            ("twilio", "", "<Response/>"),
            ("twilio", "", "<Response> <!-- none --> </Response>"),
            ("slack", COMMAND, "OK\n"),
            ("slack", COMMAND, r#"{"ok": true}"#),
            ("slack", INTERACTION, "Thanks"),
            ("slack", r#"{"type": "event_callback"}"#, r#"{"text": "a"}"#),
            ("discord_interaction", "{}", r#"{"type": 1}"#),
            (
                "supabase_auth_hook",
                "{}",
                r#"{"decision": "continue", "error": null}"#,
            ),
            ("okta", "{}", r#"{"commands": []}"#),
            ("stripe", "{}", r#"{"approved": true}"#),
        ] {
            assert!(!is_action(case), "{:.80}", format!("{case:?}"));
        }
        assert_eq!(ResponseReader::of(&json!("github")), None);
    }

    #[test]
    fn page_of_a_provider_names_the_remedy() {
        let page = preset("telegram").expect("a preset").notes().concat();

        assert!(page.contains("webhookReply: false"), "{page}");
    }
}
