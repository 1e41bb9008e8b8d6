//! Builds a scheme's handshakes from their settings.

use super::response::ResponseTemplate;
use super::{AcceptRule, HandshakeRule, HandshakeTrigger, ValueCondition, open_texts};
use crate::config::fields::{Fields, ValidationReport};
use crate::config::settings::VerifierSettings;
use crate::keys::mac::{Hash, MacKey};
use crate::request::selector::{self, Selector};
use crate::{ExposeSecret as _, Secret, SettingsError};
use regex::bytes::Regex;
use serde_json::Value;

/// Reads the handshakes from the settings of one scheme.
pub(crate) fn read(
    fields: &Fields<'_>,
    settings: &VerifierSettings,
    secrets: &[Secret],
) -> Vec<HandshakeRule> {
    let verify_token = fields
        .text("verify_token")
        .map(Secret::from)
        .or_else(|| settings.verify_token.clone());
    let mut cloudevents_origins = fields.owned_texts("allowed_origins");
    if cloudevents_origins.is_empty() {
        cloudevents_origins.clone_from(&settings.cloudevents_origins);
    }

    let mut challenges = Vec::new();
    let rules = fields.typed("challenge", "must be a list", Value::as_array);
    for (number, rule) in rules.into_iter().flatten().enumerate() {
        let path = fields.key_path(&format!("challenge[{number}]"));
        let Some(table) = Fields::from_value(path, rule, fields.report) else {
            continue;
        };

        challenges.extend(HandshakeRule::read(
            &table,
            secrets,
            &verify_token,
            &cloudevents_origins,
        ));
        table.finish();
    }
    challenges
}

impl HandshakeRule {
    fn read(
        table: &Fields<'_>,
        secrets: &[Secret],
        verify_token: &Option<Secret>,
        cloudevents_origins: &[String],
    ) -> Option<Self> {
        let when = HandshakeTrigger::read(table);
        let respond = ResponseTemplate::read(table)?;
        let signed = table.flag("signed", true);
        let accept = table.entries(
            "accept",
            "must map selectors to patterns",
            AcceptRule::parse,
        );
        let token_check = read_token_check(table);
        let secret_selector = table
            .text("store_secret")
            .map(|text| Selector::parse(text.trim_matches(['{', '}'])));
        let store_secret = table
            .valid("store_secret", secret_selector.into_iter())
            .pop();
        let allow_origin = table.flag("allow_origin", false);

        if token_check.is_some() && verify_token.is_none() {
            table
                .report
                .warn("verify_token is not set, so the provider's handshake will be rejected");
        }
        if allow_origin && cloudevents_origins.is_empty() {
            table
                .report
                .warn("cloudevents_origins is empty, so no CloudEvents sender can subscribe");
        }

        let kind = if store_secret.is_some() {
            "store_secret"
        } else if allow_origin {
            "origin"
        } else if respond.signed_values().next().is_some() {
            "hmac"
        } else if respond.echoes() {
            "echo"
        } else {
            "fixed"
        };
        let key = secrets
            .first()
            .map(|secret| MacKey::new(Hash::Sha256, secret.expose_secret().as_bytes()));

        Some(Self {
            when,
            signed,
            accept,
            accept_path: table.key_path("accept"),
            token_check,
            needs_no_secret: table.flag("needs_no_secret", false),
            store_secret,
            allow_origin,
            respond,
            kind,
            verify_token: verify_token.clone(),
            cloudevents_origins: cloudevents_origins.to_vec(),
            key,
        })
    }

    /// The patterns of the texts that this handshake signs for anybody ([`OpenTexts`]). Reports an
    /// error if `accept` doesn't restrict such a text, or allows it to be a JSON object, because an
    /// attacker could get a forged event signed that way.
    pub(crate) fn open_texts(&self, signs_body: bool, report: &ValidationReport) -> Vec<Regex> {
        let mut patterns = Vec::new();
        for selector in self.respond.signed_values() {
            // A value is known to come from the provider only if it is in a signed body. Anybody
            // who has seen a request can repeat it with another query.
            let is_chosen_by_provider = self.signed && signs_body && selector.in_body();
            if is_chosen_by_provider {
                continue;
            }

            let rule = self.accept.iter().find(|rule| rule.selector == *selector);
            let problem = match rule {
                None => "must restrict",
                Some(rule) if rule.admits_json => "admits JSON objects in",
                Some(rule) => {
                    patterns.push(rule.pattern.clone());
                    continue;
                }
            };

            let message = format!(
                "{problem} `{}`, which this handshake signs for anybody; give it a pattern that \
                 cannot match `{{`, such as [A-Za-z0-9_-]{{1,100}}",
                selector.spelling()
            );
            report.error(&self.accept_path, message);
        }
        patterns
    }
}

/// Reads `check`, which names the query parameter that must equal the source's `verify_token`.
fn read_token_check(table: &Fields<'_>) -> Option<String> {
    let rule = table.table("check")?;
    let query = rule.text("query").map(str::to_owned);
    if query.is_none() {
        rule.error("query", "must name the parameter that has the token");
    }
    if rule.text("setting") != Some("verify_token") {
        rule.error("setting", "must be verify_token");
    }
    rule.finish();
    query
}

impl HandshakeTrigger {
    fn read(table: &Fields<'_>) -> Self {
        let Some(when) = table.table("when") else {
            table.error("when", "must say which requests are the handshake");
            return Self::default();
        };

        let mut values = when.entries("json", "must map pointers to values", |name, value| {
            ValueCondition::parse("json", name, value)
        });
        let form_values = when.entries("form", "must map fields to values", |name, value| {
            ValueCondition::parse("form", name, value)
        });
        values.extend(form_values);
        if let Some(name) = when.text("header") {
            values.push(ValueCondition {
                selector: Selector::Header(name.to_owned()),
                expected: None,
            });
        }

        let method = when.text("method").map(str::to_owned);
        let query = when.text("query").map(str::to_owned);
        when.finish();

        Self {
            method,
            query,
            values,
        }
    }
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
