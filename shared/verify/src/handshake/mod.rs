//! Handshakes: requests by which a provider checks an endpoint before it sends events, and their responses.

mod open;
mod response;

pub(crate) use open::OpenTexts;

use crate::ExposeSecret as _;
use crate::Secret;
use crate::config::fields::{Fields, Report};
use crate::config::settings::Settings;
use crate::keys::mac::{Hash, MacKey};
use crate::request::View;
use crate::request::selector::{self, Selector};
use crate::verdict::{ChallengeResponse, Rejection, Verdict};
use regex::bytes::Regex;
use response::{ResponseTemplate, echo};
use serde_json::Value;
use subtle::ConstantTimeEq as _;

#[derive(Debug)]
pub(crate) struct Challenge {
    when: When,
    pub(crate) signed: bool,
    accept: Vec<Accept>,
    /// The key path of `accept`, for errors.
    accept_key: String,
    /// The query parameter that must equal the source's `verify_token`.
    check: Option<String>,
    pub(crate) needs_no_secret: bool,
    pub(crate) store_secret: Option<Selector>,
    allow_origin: bool,
    respond: ResponseTemplate,
    pub(crate) kind: &'static str,
    verify_token: Option<Secret>,
    allowed_origins: Vec<String>,
    /// The source's first secret, used as text. Signs responses that prove possession of it.
    key: Option<MacKey>,
}

/// One entry of `accept`.
#[derive(Debug)]
struct Accept {
    selector: Selector,
    pattern: Regex,
    admits_json: bool,
}

/// The conditions that a request must all meet to be this handshake.
#[derive(Debug, Default)]
struct When {
    method: Option<String>,
    query: Option<String>,
    /// Headers and fields of the body. Without a value, the field only has to be there.
    values: Vec<(Selector, Option<String>)>,
}

pub(crate) fn read(fields: &Fields<'_>, settings: &Settings, secrets: &[Secret]) -> Vec<Challenge> {
    let verify_token = fields
        .text("verify_token")
        .map(Secret::from)
        .or_else(|| settings.verify_token.clone());
    let mut allowed_origins: Vec<String> = fields
        .texts("allowed_origins")
        .into_iter()
        .map(str::to_owned)
        .collect();
    if allowed_origins.is_empty() {
        allowed_origins.clone_from(&settings.allowed_origins);
    }
    let mut challenges = Vec::new();
    let rules = fields.typed("challenge", "must be a list", Value::as_array);
    for (number, rule) in rules.into_iter().flatten().enumerate() {
        let path = fields.key_path(&format!("challenge[{number}]"));
        let Some(table) = Fields::from_value(path, rule, fields.report) else {
            continue;
        };
        challenges.extend(Challenge::read(
            &table,
            secrets,
            &verify_token,
            &allowed_origins,
        ));
        table.finish();
    }
    challenges
}

impl Challenge {
    fn read(
        table: &Fields<'_>,
        secrets: &[Secret],
        verify_token: &Option<Secret>,
        allowed_origins: &[String],
    ) -> Option<Self> {
        let when = When::read(table);
        let respond = ResponseTemplate::read(table)?;
        let signed = table.flag("signed", true);
        let accept = table.entries(
            "accept",
            "must map selectors to patterns",
            |selector, pattern| {
                let pattern = pattern.as_str().ok_or("a pattern must be a string")?;
                let admits_json = open::admits_brace(pattern);
                let pattern = Regex::new(&format!("\\A(?:{pattern})\\z"))
                    .map_err(|error| error.to_string())?;
                Ok(Accept {
                    selector: Selector::parse(selector)?,
                    pattern,
                    admits_json,
                })
            },
        );
        let check = check(table);
        let stored = table
            .text("store_secret")
            .map(|text| Selector::parse(text.trim_matches(['{', '}'])));
        let store_secret = table.valid("store_secret", stored.into_iter()).pop();
        let allow_origin = table.flag("allow_origin", false);
        if check.is_some() && verify_token.is_none() {
            table
                .report
                .warn("verify_token is not set, so the provider's handshake will be rejected");
        }
        if allow_origin && allowed_origins.is_empty() {
            table
                .report
                .warn("allowed_origins is empty, so no CloudEvents sender can subscribe");
        }
        let kind = match () {
            () if store_secret.is_some() => "store_secret",
            () if allow_origin => "origin",
            () if respond.signed_values().next().is_some() => "hmac",
            () if respond.echoes() => "echo",
            () => "fixed",
        };
        let key = secrets
            .first()
            .map(|secret| MacKey::new(Hash::Sha256, secret.expose_secret().as_bytes()));
        Some(Self {
            when,
            signed,
            accept,
            accept_key: table.key_path("accept"),
            check,
            needs_no_secret: table.flag("needs_no_secret", false),
            store_secret,
            allow_origin,
            respond,
            kind,
            verify_token: verify_token.clone(),
            allowed_origins: allowed_origins.to_vec(),
            key,
        })
    }

    /// The patterns of the texts that this handshake signs for anybody, and an error for each that admits too much.
    /// Only a signed body proves who chose a value: anybody who has seen a request can repeat it with another query.
    pub(crate) fn open_texts(&self, signs_body: bool, report: &Report) -> Vec<Regex> {
        let is_proved = |selector: &Selector| self.signed && signs_body && selector.in_body();
        let mut patterns = Vec::new();
        for selector in self
            .respond
            .signed_values()
            .filter(|selector| !is_proved(selector))
        {
            match self
                .accept
                .iter()
                .find(|accept| accept.selector == *selector)
            {
                Some(accept) if !accept.admits_json => patterns.push(accept.pattern.clone()),
                found => {
                    let problem = if found.is_some() {
                        "admits JSON objects in"
                    } else {
                        "must restrict"
                    };
                    let message = format!(
                        "{problem} `{}`, which this handshake signs for anybody; give it a pattern that cannot \
                         match `{{`, such as [A-Za-z0-9_-]{{1,100}}",
                        selector.spelling()
                    );
                    report.error(&self.accept_key, message);
                }
            }
        }
        patterns
    }

    pub(crate) fn matches(&self, view: &View<'_>) -> bool {
        self.when.holds(view)
    }

    /// The response to a matching request, or a rejection if a value in it is not accepted.
    pub(crate) fn respond(&self, view: &View<'_>) -> Verdict {
        match self
            .permitted(view)
            .and_then(|()| self.build_response(view))
        {
            Ok(response) => Verdict::Challenge(response),
            Err(rejection) => Verdict::Rejected(rejection.with_handshake(self.kind)),
        }
    }

    fn permitted(&self, view: &View<'_>) -> Result<(), Rejection> {
        for Accept {
            selector, pattern, ..
        } in &self.accept
        {
            if !pattern.is_match(&selector.get(view)?.unwrap_or_default()) {
                return Err(Rejection::malformed(format!(
                    "{selector} has a value that this handshake does not accept"
                )));
            }
        }
        if let Some(name) = &self.check {
            let offered = view.query_value(name)?.unwrap_or_default();
            let (is_right, problem) = match self
                .verify_token
                .as_ref()
                .map(|token| token.expose_secret().as_bytes())
            {
                Some(token) => (
                    !token.is_empty() && token.ct_eq(&offered).into(),
                    "does not match verify_token: enter the same value at the provider",
                ),
                None => (false, "cannot be compared: verify_token is not set"),
            };
            Rejection::check(is_right, format!("query parameter {name} {problem}"))?;
        }
        if self.allow_origin {
            let origin = view.header("WebHook-Request-Origin")?.unwrap_or_default();
            let is_allowed = |allowed: &String| allowed == "*" || allowed.as_bytes() == &*origin;
            let found = self.allowed_origins.iter().any(is_allowed);
            Rejection::check(found, "the origin is not in allowed_origins")?;
        }
        Ok(())
    }

    fn build_response(&self, view: &View<'_>) -> Result<ChallengeResponse, Rejection> {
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
            proved: self.signed,
            store_secret: store_secret.map(Secret::from),
            confirm: None,
        })
    }
}

fn check(table: &Fields<'_>) -> Option<String> {
    let rule = table.table("check")?;
    let query = rule.text("query").map(str::to_owned);
    if rule.text("setting") != Some("verify_token") {
        rule.error("setting", "must be verify_token");
    }
    rule.finish();
    query
}

impl When {
    fn read(table: &Fields<'_>) -> Self {
        let Some(when) = table.table("when") else {
            table.error("when", "must say which requests are the handshake");
            return Self::default();
        };
        let value = |kind: &'static str| {
            move |name: &str, wanted: &Value| {
                // `true` means that the field only has to be there.
                let text = selector::scalar(wanted)
                    .map(|text| String::from_utf8_lossy(&text).into_owned());
                if text.is_none() && *wanted != true {
                    return Err(format!("`{name}` must be a string, a number or true").into());
                }
                Ok((Selector::parse(&format!("{kind}:{name}"))?, text))
            }
        };
        let mut values = when.entries("json", "must map pointers to values", value("json"));
        values.extend(when.entries("form", "must map fields to values", value("form")));
        values.extend(
            when.text("header")
                .map(|name| (Selector::Header(name.to_owned()), None)),
        );
        let method = when.text("method").map(str::to_owned);
        let query = when.text("query").map(str::to_owned);
        when.finish();
        Self {
            method,
            query,
            values,
        }
    }

    fn holds(&self, view: &View<'_>) -> bool {
        let is_there = |name: &String| view.query().iter().any(|(key, _)| key == name.as_bytes());
        self.method
            .as_ref()
            .is_none_or(|method| view.request.method == method)
            && self.query.as_ref().is_none_or(is_there)
            && self.values.iter().all(|(selector, wanted)| {
                let found = selector.peek(view);
                found.is_some_and(|found| {
                    wanted
                        .as_ref()
                        .is_none_or(|text| *found == *text.as_bytes())
                })
            })
    }
}
