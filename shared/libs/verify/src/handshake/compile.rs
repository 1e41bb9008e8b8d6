//! Builds a scheme's handshakes from their settings.

use super::response::ResponseTemplate;
use super::settings::{HandshakeSettings, RespondSettings, WhenSettings};
use super::{HandshakeRule, HandshakeTrigger, ValueCondition};
use crate::config::report::ValidationReport;
use crate::config::responses::warn_if_overridden;
use crate::keys::mac::{Hash, MacKey};
use crate::request::selector::Selector;
use crate::{ExposeSecret as _, Secret, SettingsError};
use regex::bytes::Regex;

/// What all handshakes of a scheme share.
pub(crate) struct HandshakeContext<'a> {
    /// The scheme's first secret.
    pub(crate) secret: Option<&'a Secret>,
    pub(crate) verify_token: Option<&'a Secret>,
    pub(crate) cloudevents_origins: &'a [String],
    pub(crate) report: &'a ValidationReport,
}

impl HandshakeRule {
    /// Compiles one entry of `challenge`, and warns if its handshake cannot succeed.
    pub(crate) fn compile(settings: &HandshakeSettings, context: &HandshakeContext<'_>) -> Self {
        let report = context.report;
        let respond = response(&settings.respond, report);
        if settings.check.is_some() && context.verify_token.is_none() {
            report.warn("verify_token is not set, so the provider's handshake will be rejected");
        }
        if settings.allow_origin && context.cloudevents_origins.is_empty() {
            report.warn("cloudevents_origins is empty, so no CloudEvents sender can subscribe");
        }

        let kind = if settings.store_secret.is_some() {
            "store_secret"
        } else if settings.allow_origin {
            "origin"
        } else if respond.signed_values().next().is_some() {
            "hmac"
        } else if respond.echoes() {
            "echo"
        } else {
            "fixed"
        };
        let key = context
            .secret
            .map(|secret| MacKey::new(Hash::Sha256, secret.expose_secret().as_bytes()));

        Self {
            when: trigger(&settings.when),
            signed: settings.signed,
            accept: settings.accept.clone(),
            token_check: settings.check.as_ref().map(|check| check.query.clone()),
            needs_no_secret: settings.needs_no_secret,
            store_secret: settings.store_secret.clone(),
            allow_origin: settings.allow_origin,
            respond,
            kind,
            verify_token: context.verify_token.cloned(),
            cloudevents_origins: context.cloudevents_origins.to_vec(),
            key,
        }
    }

    /// The patterns of the texts that this handshake signs for anybody ([`OpenTexts`]). Fails if
    /// `accept` doesn't restrict such a text, or allows it to be a JSON object, because an attacker
    /// could get a forged event signed that way.
    pub(crate) fn open_texts(&self, signs_body: bool) -> Result<Vec<Regex>, SettingsError> {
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
            return Err(message.into());
        }
        Ok(patterns)
    }
}

fn trigger(when: &WhenSettings) -> HandshakeTrigger {
    let header = when.header.clone().map(|name| ValueCondition {
        selector: Selector::Header(name),
        expected: None,
    });
    let fields = when.json.iter().chain(&when.form).cloned();

    HandshakeTrigger {
        method: when.method.clone(),
        query: when.query.clone(),
        values: fields.chain(header).collect(),
    }
}

fn response(settings: &RespondSettings, report: &ValidationReport) -> ResponseTemplate {
    let mut headers = Vec::new();
    for header in &settings.headers {
        warn_if_overridden(report, &header.name, &header.written);
        headers.push((header.name.clone(), header.pieces.clone()));
    }

    ResponseTemplate {
        status: settings.status,
        headers,
        body: settings.body.clone(),
    }
}
