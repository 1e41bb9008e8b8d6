//! Handshakes: requests by which a provider checks an endpoint before it sends events, and their
//! responses.

mod open_texts;
mod response;

pub(crate) use open_texts::OpenTexts;

use crate::ExposeSecret as _;
use crate::Secret;
use crate::SettingsError;
use crate::config::fields::{Fields, ValidationReport};
use crate::config::settings::VerifierSettings;
use crate::keys::mac::{Hash, MacKey};
use crate::request::RequestView;
use crate::request::selector::{self, Selector};
use crate::verdict::{ChallengeResponse, Rejection, Verdict};
use regex::bytes::Regex;
use response::{ResponseTemplate, echo};
use serde_json::Value;
use subtle::ConstantTimeEq as _;

/// One handshake of a scheme: an entry of its `challenge` list.
#[derive(Debug)]
pub(crate) struct HandshakeRule {
    when: HandshakeTrigger,
    /// Whether the request must pass verification before it gets the response.
    pub(crate) signed: bool,
    accept: Vec<AcceptRule>,
    /// The key path of `accept`, for errors.
    accept_path: String,
    /// The query parameter that must equal `verify_token`, if any.
    token_check: Option<String>,
    /// Whether the handshake is accepted only while the source has no secret, or until
    /// `handshake_until`.
    pub(crate) needs_no_secret: bool,
    /// Where the request contains a secret that the relay must store.
    pub(crate) store_secret: Option<Selector>,
    /// Whether the request's origin must be in `cloudevents_origins`.
    allow_origin: bool,
    respond: ResponseTemplate,
    /// See [`ChallengeResponse::kind`].
    pub(crate) kind: &'static str,
    verify_token: Option<Secret>,
    cloudevents_origins: Vec<String>,
    /// The source's first secret, as an HMAC key. Some responses must prove that we know it.
    key: Option<MacKey>,
}

/// One entry of `accept`: a pattern that a value of the request must match.
#[derive(Debug)]
struct AcceptRule {
    selector: Selector,
    pattern: Regex,
    /// Whether a matching value can contain `{`, and so could be a JSON object.
    admits_json: bool,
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

/// The conditions that identify a handshake. A request must meet all of them.
#[derive(Debug, Default)]
struct HandshakeTrigger {
    method: Option<String>,
    query: Option<String>,
    /// Conditions on headers and on fields of the body.
    values: Vec<ValueCondition>,
}

/// A value that a request must have to be a certain handshake.
#[derive(Debug)]
struct ValueCondition {
    selector: Selector,
    /// The exact text. If `None`, the value only has to be present.
    expected: Option<String>,
}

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

    /// Whether the request is this handshake.
    pub(crate) fn matches(&self, view: &RequestView<'_>) -> bool {
        self.when.matches(view)
    }

    /// The response to a matching request, or a rejection if a value in it is not accepted.
    pub(crate) fn respond(&self, view: &RequestView<'_>) -> Verdict {
        let response = self
            .check_request(view)
            .and_then(|()| self.build_response(view));
        match response {
            Ok(response) => Verdict::Challenge(response),
            Err(rejection) => Verdict::Rejected(rejection.with_handshake(self.kind)),
        }
    }

    /// Checks the request's values against `accept`, `verify_token` and `cloudevents_origins`.
    fn check_request(&self, view: &RequestView<'_>) -> Result<(), Rejection> {
        for AcceptRule {
            selector, pattern, ..
        } in &self.accept
        {
            let value = selector.get(view)?.unwrap_or_default();
            if !pattern.is_match(&value) {
                return Err(Rejection::malformed(format!(
                    "{selector} has a value that this handshake does not accept"
                )));
            }
        }

        if let Some(parameter) = &self.token_check {
            self.check_verify_token(parameter, view)?;
        }

        if self.allow_origin {
            let origin = view.header("WebHook-Request-Origin")?.unwrap_or_default();
            let is_allowed = |allowed: &String| allowed == "*" || allowed.as_bytes() == &*origin;
            let has_allowed_origin = self.cloudevents_origins.iter().any(is_allowed);
            Rejection::check(
                has_allowed_origin,
                "the origin is not in cloudevents_origins",
            )?;
        }
        Ok(())
    }

    /// Compares the query parameter `name` with the source's `verify_token`, in constant time.
    fn check_verify_token(&self, name: &str, view: &RequestView<'_>) -> Result<(), Rejection> {
        let offered = view.query_value(name)?.unwrap_or_default();
        let Some(token) = &self.verify_token else {
            return Err(Rejection::bad_signature(format!(
                "query parameter {name} cannot be compared: verify_token is not set"
            )));
        };

        let token = token.expose_secret().as_bytes();
        let is_right = !token.is_empty() && bool::from(token.ct_eq(&offered));
        let problem = "does not match verify_token: enter the same value at the provider";
        Rejection::check(is_right, format!("query parameter {name} {problem}"))
    }

    fn build_response(&self, view: &RequestView<'_>) -> Result<ChallengeResponse, Rejection> {
        let store_secret = self
            .store_secret
            .as_ref()
            .map(|selector| echo(selector, view))
            .transpose()?;
        let (headers, body) = self.respond.fill(view, self.key.as_ref())?;

        Ok(ChallengeResponse {
            status: self.respond.status,
            headers,
            body,
            kind: self.kind,
            is_signed: self.signed,
            store_secret: store_secret.map(Secret::from),
            confirm: None,
        })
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

    fn matches(&self, view: &RequestView<'_>) -> bool {
        if let Some(method) = &self.method
            && view.request.method != method
        {
            return false;
        }
        if let Some(name) = &self.query
            && !view.query().iter().any(|(key, _)| key == name.as_bytes())
        {
            return false;
        }

        self.values.iter().all(|condition| condition.matches(view))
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

    fn matches(&self, view: &RequestView<'_>) -> bool {
        let Some(value) = self.selector.peek(view) else {
            return false;
        };

        match &self.expected {
            Some(expected) => *value == *expected.as_bytes(),
            None => true,
        }
    }
}
