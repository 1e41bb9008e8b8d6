//! Handshakes: requests by which a provider checks an endpoint before it sends events, and their
//! responses.

mod compile;
mod open_texts;
mod response;
mod settings;

pub(crate) use compile::HandshakeContext;
pub(crate) use open_texts::OpenTexts;
pub(crate) use settings::HandshakeSettings;

use crate::ExposeSecret as _;
use crate::Secret;
use crate::keys::mac::MacKey;
use crate::request::RequestView;
use crate::request::selector::Selector;
use crate::verdict::{ChallengeResponse, Rejection, Verdict};
use regex::bytes::Regex;
use response::{ResponseTemplate, echo};
use subtle::ConstantTimeEq as _;

/// One handshake of a scheme: an entry of its `challenge` list.
#[derive(Debug)]
pub(crate) struct HandshakeRule {
    when: HandshakeTrigger,
    /// Whether the request must pass verification before it gets the response.
    pub(crate) signed: bool,
    accept: Vec<AcceptRule>,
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
#[derive(Debug, Clone)]
struct AcceptRule {
    selector: Selector,
    pattern: Regex,
    /// Whether a matching value can contain `{`, and so could be a JSON object.
    admits_json: bool,
}

/// The conditions that identify a handshake. A request must meet all of them.
#[derive(Debug)]
struct HandshakeTrigger {
    method: Option<String>,
    query: Option<String>,
    /// Conditions on headers and on fields of the body.
    values: Vec<ValueCondition>,
}

/// A value that a request must have to be a certain handshake.
#[derive(Debug, Clone)]
struct ValueCondition {
    selector: Selector,
    /// The exact text. If `None`, the value only has to be present.
    expected: Option<String>,
}

impl HandshakeRule {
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

impl HandshakeTrigger {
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
