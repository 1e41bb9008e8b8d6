//! The keys of a handshake. Their comments are the texts of the configuration reference.

use super::response::{ResponsePiece, parse_template};
use super::{AcceptRule, ValueCondition, open_texts};
use crate::SettingsError;
use crate::config::formats::{Mapping, checked, entries, status_in};
use crate::config::schema_transforms::{without_null, words};
use crate::request::selector::{self, Selector};
use hooks_input::settings::{default, parsed};
use regex::bytes::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// Each entry of `verifier.challenge`. Presets already contain the handshakes of their providers.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "challenge", title = "Handshakes", transform = without_null)]
#[schemars(extend("x-level" = "advanced"))]
pub(crate) struct HandshakeSettings {
    /// Which requests are the handshake.
    pub(super) when: WhenSettings,
    /// The response.
    pub(super) respond: RespondSettings,
    /// Whether the request must pass verification first.
    #[serde(default = "default::yes")]
    pub(super) signed: bool,
    /// Locations and the regular expressions that their values must match. Required for each value
    /// whose HMAC the response contains, unless it is in a signed body. Such a pattern must not
    /// admit `{`.
    #[serde(default, deserialize_with = "accept_rules")]
    #[schemars(with = "Mapping")]
    pub(super) accept: Vec<AcceptRule>,
    /// Compares a query parameter with `verify_token`.
    #[schemars(extend("x-level" = "unstable"))]
    pub(super) check: Option<CheckSettings>,
    /// The location of a secret that the provider sends. Ingest stores it encrypted.
    #[serde(default, deserialize_with = "secret_location")]
    #[schemars(with = "String")]
    pub(super) store_secret: Option<Selector>,
    /// Responds to an unsigned handshake only while the source has no secret, or while you renew
    /// it.
    #[serde(default)]
    pub(super) needs_no_secret: bool,
    /// Checks a CloudEvents sender against `cloudevents_origins`.
    #[serde(default)]
    #[schemars(extend("x-level" = "unstable"))]
    pub(super) allow_origin: bool,
}

/// Under `when` of a handshake. All conditions must hold.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "when", title = "Handshake condition", transform = without_null)]
#[schemars(extend("x-level" = "advanced"))]
pub(super) struct WhenSettings {
    /// The HTTP method.
    pub(super) method: Option<String>,
    /// A query parameter that must be present.
    pub(super) query: Option<String>,
    /// A header that must be present.
    pub(super) header: Option<String>,
    /// JSON pointers and their values. `true` accepts any value.
    #[serde(deserialize_with = "json_conditions")]
    #[schemars(with = "Mapping")]
    pub(super) json: Vec<ValueCondition>,
    /// Form fields and their values. `true` accepts any value.
    #[serde(deserialize_with = "form_conditions")]
    #[schemars(with = "Mapping")]
    pub(super) form: Vec<ValueCondition>,
}

/// Under `check` of a handshake.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "check", title = "Handshake token")]
#[schemars(extend("x-level" = "advanced"))]
pub(super) struct CheckSettings {
    /// The query parameter that holds the token.
    pub(super) query: String,
    /// The key that holds the expected value.
    #[expect(dead_code, reason = "it has only one value")]
    setting: TokenSetting,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline, transform = words)]
enum TokenSetting {
    VerifyToken,
}

/// Under `respond` of a handshake. In the body and the headers, a location in braces inserts its
/// value, as in `{query:challenge}`. `{hmac_hex:query:token}` and `{hmac_base64:query:token}`
/// insert its HMAC-SHA256.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "respond", title = "Handshake response")]
#[schemars(extend("x-level" = "advanced"))]
pub(super) struct RespondSettings {
    /// The HTTP status.
    #[serde(default = "default::number::<u16, 200>", deserialize_with = "status")]
    #[schemars(range(min = 200, max = 299))]
    pub(super) status: u16,
    /// Header names and the templates of their values.
    #[serde(default, deserialize_with = "headers")]
    #[schemars(with = "Mapping")]
    pub(super) headers: Vec<HeaderTemplate>,
    /// The template of the body.
    #[serde(default, deserialize_with = "body")]
    #[schemars(with = "String", extend("x-otherwise" = "empty"))]
    pub(super) body: Vec<ResponsePiece>,
}

/// One entry of `respond.headers`.
pub(super) struct HeaderTemplate {
    pub(super) name: String,
    pub(super) written: String,
    pub(super) pieces: Vec<ResponsePiece>,
}

fn accept_rules<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<AcceptRule>, D::Error> {
    entries(from, AcceptRule::parse)
}

/// Reads a selector, which may be in braces as in a template.
fn secret_location<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Selector>, D::Error> {
    parsed(from, |text| Selector::parse(text.trim_matches(['{', '}']))).map(Some)
}

fn json_conditions<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<ValueCondition>, D::Error> {
    entries(from, |name, value| {
        ValueCondition::parse("json", name, value)
    })
}

fn form_conditions<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<ValueCondition>, D::Error> {
    entries(from, |name, value| {
        ValueCondition::parse("form", name, value)
    })
}

fn status<'de, D: Deserializer<'de>>(from: D) -> Result<u16, D::Error> {
    let requirement = "must be a number from 200 to 299";
    checked(from, requirement, |status| status_in(status, 200..=299))
}

fn headers<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<HeaderTemplate>, D::Error> {
    entries(from, |name, value| {
        let written = value.as_str().ok_or("each value must be a string")?;
        Ok(HeaderTemplate {
            name: name.to_owned(),
            written: written.to_owned(),
            pieces: parse_template(written)?,
        })
    })
}

fn body<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<ResponsePiece>, D::Error> {
    parsed(from, parse_template)
}

impl AcceptRule {
    fn parse(selector: &str, pattern: &Value) -> Result<Self, SettingsError> {
        let pattern = pattern.as_str().ok_or("a pattern must be a string")?;
        let admits_json = open_texts::admits_brace(pattern);
        let anchored =
            Regex::new(&format!("\\A(?:{pattern})\\z")).map_err(|error| error.to_string())?;

        Ok(Self {
            selector: Selector::parse(selector)?,
            pattern: anchored,
            admits_json,
        })
    }
}

impl ValueCondition {
    /// Reads one entry of `when.json` or `when.form`. `kind` says which.
    fn parse(kind: &str, name: &str, value: &Value) -> Result<Self, SettingsError> {
        let expected =
            selector::scalar(value).map(|text| String::from_utf8_lossy(&text).into_owned());

        // `true` means that the field only has to be present.
        if expected.is_none() && *value != true {
            return Err(format!("`{name}` must be a string, a number or true").into());
        }

        let selector = Selector::parse(&format!("{kind}:{name}"))?;
        Ok(Self { selector, expected })
    }
}
