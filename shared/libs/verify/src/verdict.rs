//! The result of verifying a request.

use crate::Secret;
use crate::config::schema_transforms::words;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::fmt;
use std::time::Duration;
use time::OffsetDateTime;

/// The result of verifying a request.
#[derive(Debug, Clone)]
pub enum Verdict {
    /// Genuine and within the time limits: store it.
    Ok(VerifiedEvent),
    /// A provider's handshake: respond to it and do not store it as an event.
    Challenge(ChallengeResponse),
    /// Rejected: do not store it as an event.
    Rejected(Rejection),
}

impl Verdict {
    /// The verdict in one word, for logs, metrics and users.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Ok(_) => "ok",
            Self::Challenge(_) => "challenge",
            Self::Rejected(rejection) => rejection.reason.as_str(),
        }
    }
}

/// What a genuine request contains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedEvent {
    /// When the provider signed it. `None` if the signature does not cover a time.
    pub timestamp: Option<OffsetDateTime>,
    /// The provider's id for this delivery. Printable and at most 255 bytes long.
    pub provider_id: Option<String>,
    /// The event's type, printable and at most 255 bytes long. For a batch, the different types of
    /// its items, separated by `, `.
    pub event_type: Option<String>,
    /// What identifies the event. `None` if the scheme cannot tell a retry from another event with
    /// the same body.
    pub dedupe: Option<Dedupe>,
    /// Whether a request with the same `dedupe` is another event if it has another `event_type`.
    /// True if the type is signed, except with a one-time token.
    pub compares_type: bool,
    /// Whether a request with the same `dedupe` is another event if it was sent to another URL.
    pub endpoint: Endpoint,
    /// The minimum time for which a request with the same `dedupe` must count as a duplicate, even
    /// if the source's `dedupe_window` is shorter. It lasts at least as long as the signature is
    /// valid. `None` unless somebody who can read events could otherwise reuse the signature.
    pub min_dedupe_window: Option<Duration>,
    /// How to treat another request with the same id.
    pub duplicate_policy: DuplicatePolicy,
    /// Whether a person is waiting for the response, which makes a late delivery useless.
    pub is_interaction: bool,
    /// The [`super::Renewable::id`] of the scheme that the request has passed, if its signature can
    /// be renewed.
    pub scheme: Option<i64>,
}

/// How to tell which of the provider's webhooks has sent a request. Two webhooks can send the same
/// event, and each has its own receivers (docs/design/verification.md#equal-keys).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Endpoint {
    /// Another URL is another webhook, because a provider retries to the same one.
    Url,
    /// Another URL is another webhook only if this value differs too. It is a hash of the signed
    /// URL, or of the secret, neither of which can be changed in a captured request.
    Signed(i64),
    /// The URL proves nothing, because a captured request could be sent to any.
    #[default]
    Unknown,
}

/// How to treat another request with the same id from this provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline, transform = words)]
pub enum DuplicatePolicy {
    /// A duplicate only if the body is the same too, because some providers use one id for several
    /// events.
    #[default]
    SameBody,
    /// A duplicate even if the body differs, because the provider counts its attempts in the body.
    AnyBody,
    /// As [`Self::SameBody`], but the provider never retries on its own. A late duplicate therefore
    /// means that somebody asked for a redelivery.
    Redelivery,
    /// The id is ignored, because it is not signed. Instead, the body without its signed time
    /// identifies the event (docs/design/verification.md#late-retries).
    SignedBody,
}

impl DuplicatePolicy {
    /// Whether requests with equal [`Dedupe::Ids`] can still be different events.
    pub(super) fn compares_content(self) -> bool {
        matches!(self, Self::SameBody | Self::Redelivery)
    }

    /// The value for `duplicates` in the configuration.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::SameBody => "same_body",
            Self::AnyBody => "any_body",
            Self::Redelivery => "redelivery",
            Self::SignedBody => "signed_body",
        }
    }
}

/// What identifies an event, so that duplicates can be recognized.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Dedupe {
    /// The provider's id, or several values that together identify the event.
    Ids(Vec<String>),
    /// SHA-256 of the signed content, which includes a timestamp.
    SignedContent([u8; 32]),
    /// Only the body, which contains a unique id or time (`unique_bodies`).
    Body,
    /// The sender's `Idempotency-Key`, together with the body.
    Key(Vec<u8>),
}

impl Dedupe {
    /// Computes the deduplication key, which an event shares with its duplicates.
    ///
    /// The key is SHA-256 of the variant's name and values. Each value has a length prefix, so that
    /// different lists never have the same key.
    pub fn key(&self, duplicate_policy: DuplicatePolicy, body_sha256: &[u8; 32]) -> [u8; 32] {
        let mut parts: Vec<&[u8]> = match self {
            Self::Ids(ids) => ids.iter().map(String::as_bytes).collect(),
            Self::SignedContent(digest) => vec![digest],
            Self::Body => vec![body_sha256],
            Self::Key(key) => vec![key, body_sha256],
        };
        if matches!(self, Self::Ids(_)) && duplicate_policy.compares_content() {
            parts.push(body_sha256);
        }

        let mut hash = Sha256::new();
        for part in std::iter::once(self.kind().as_bytes()).chain(parts) {
            hash.update((part.len() as u64).to_be_bytes());
            hash.update(part);
        }
        hash.finalize().into()
    }

    /// The name of the variant inside a deduplication key. Those keys are stored, so these names
    /// must not change.
    fn kind(&self) -> &'static str {
        match self {
            Self::Ids(_) => "id",
            Self::SignedContent(_) => "signed",
            Self::Body => "body",
            Self::Key(_) => "key",
        }
    }
}

/// The response to a handshake.
#[derive(Debug, Clone)]
pub struct ChallengeResponse {
    /// The HTTP status code.
    pub status: u16,
    /// The headers' names and values, to send in this order.
    pub headers: Vec<(String, String)>,
    /// The exact bytes that the provider expects.
    pub body: Vec<u8>,
    /// The kind of handshake: `echo`, `fixed`, `hmac`, `store_secret`, `origin` or `subscription`.
    pub kind: &'static str,
    /// Whether the handshake had a valid signature. Many handshakes are unsigned.
    pub is_signed: bool,
    /// A secret that the provider sent. Store it before responding.
    pub store_secret: Option<Secret>,
    /// A URL to GET in order to complete the handshake. Its host is known to belong to the
    /// provider.
    pub confirm: Option<String>,
}

/// Why a request failed verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rejection {
    /// The kind of failure, which decides the status; see
    /// [`Verifier::reject_status`](crate::Verifier::reject_status).
    pub reason: Reason,
    /// One line that is safe to log. Names headers and settings, but never contains a secret or an
    /// expected signature.
    pub detail: String,
    /// The kind of handshake, if the rejected request is one.
    pub handshake: Option<&'static str>,
    /// `exp`, `nbf` or `iat`, if the request's token was rejected for that claim.
    pub lifetime_claim: Option<&'static str>,
    /// What the user should do, in full sentences, if the check knows the cause. The
    /// [`doctor`](crate::doctor) then reports this advice instead of searching for a cause.
    pub advice: Option<&'static str>,
}

impl Rejection {
    pub(super) fn new(reason: Reason, detail: impl Into<String>) -> Self {
        Self {
            reason,
            detail: detail.into(),
            handshake: None,
            lifetime_claim: None,
            advice: None,
        }
    }

    pub(super) fn with_handshake(self, kind: &'static str) -> Self {
        Self {
            handshake: Some(kind),
            ..self
        }
    }

    pub(super) fn with_lifetime_claim(self, name: &'static str) -> Self {
        Self {
            lifetime_claim: Some(name),
            ..self
        }
    }

    pub(super) fn with_advice(self, advice: &'static str) -> Self {
        Self {
            advice: Some(advice),
            ..self
        }
    }

    pub(super) fn missing(what: impl fmt::Display) -> Self {
        Self::new(Reason::MissingHeader, format!("{what} is missing or empty"))
    }

    pub(super) fn malformed(detail: impl Into<String>) -> Self {
        Self::new(Reason::Malformed, detail)
    }

    /// Fails with [`Reason::BadSignature`] unless `is_right`.
    pub(super) fn check(is_right: bool, detail: impl Into<String>) -> Result<(), Self> {
        if is_right {
            Ok(())
        } else {
            Err(Self::bad_signature(detail))
        }
    }

    pub(super) fn bad_signature(detail: impl Into<String>) -> Self {
        Self::new(Reason::BadSignature, detail)
    }
}

/// The kinds of [`Rejection`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, derive_more::Display)]
#[display("{}", self.as_str())]
pub enum Reason {
    /// The signature, timestamp or id is missing or empty.
    MissingHeader,
    /// A value cannot be parsed, or appears twice with different values.
    Malformed,
    /// No signature or token in the request matches.
    BadSignature,
    /// Signed too long ago.
    Stale,
    /// Signed too far in the future.
    Future,
    /// The sender's IP address is not on the list.
    IpDenied,
    /// The relay cannot verify the request, because a secret or key is missing.
    ConfigError,
}

impl Reason {
    /// The name in responses, logs and metrics, such as `bad_signature`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::MissingHeader => "missing_header",
            Self::Malformed => "malformed",
            Self::BadSignature => "bad_signature",
            Self::Stale => "stale",
            Self::Future => "future",
            Self::IpDenied => "ip_denied",
            Self::ConfigError => "config_error",
        }
    }
}

/// The maximum length of an id or an event type that is stored unchanged.
const MAX_TEXT_BYTES: usize = 255;

/// Returns an id unchanged if it is short and printable, and otherwise its digest, so that any id
/// can be stored, shown and compared.
pub(super) fn id_text(bytes: &[u8]) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) if text.len() <= MAX_TEXT_BYTES && !text.chars().any(char::is_control) => {
            text.to_owned()
        }
        _ => format!("sha256:{}", hex::encode(Sha256::digest(bytes))),
    }
}

/// Returns an event type without control characters, shortened to the maximum length.
pub(super) fn type_text(bytes: &[u8]) -> Option<String> {
    let mut text = String::from_utf8_lossy(bytes).replace(char::is_control, "");
    text.truncate(text.floor_char_boundary(MAX_TEXT_BYTES));

    if text.is_empty() {
        return None;
    }
    Some(text)
}

/// The maximum length of the joined event types of a batch. A list of all of HubSpot's types needs
/// a quarter of this.
const MAX_TYPES_BYTES: usize = 4096;

/// The separator of a batch's types (docs/guides/filter.md#what-a-filter-sees).
const TYPE_SEPARATOR: &str = ", ";

/// Joins the distinct event types of a batch's items, in order of appearance.
pub(super) fn types_text(items: &[impl AsRef<[u8]>]) -> Option<String> {
    let mut types = Vec::new();
    let mut bytes = 0;
    for text in items.iter().filter_map(|item| type_text(item.as_ref())) {
        if bytes + text.len() <= MAX_TYPES_BYTES && !types.contains(&text) {
            bytes += text.len() + TYPE_SEPARATOR.len();
            types.push(text);
        }
    }

    if types.is_empty() {
        return None;
    }
    Some(types.join(TYPE_SEPARATOR))
}

/// Describes to users what one alternative of a verifier covers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchemeSummary {
    /// One line on what is compared and where it is read from.
    pub description: String,
    /// Whether the body is protected, by this alternative or by another check that must also
    /// succeed.
    pub body_protected: bool,
    /// Whether a signature is valid for every body, and so cannot identify an event.
    pub is_reusable: bool,
    /// Whether the timestamp is signed, in this alternative or in another required check.
    pub time_protected: bool,
    /// Whether the request's age is limited, by this alternative or by another required check.
    pub age_protected: bool,
    /// The maximum age in seconds. `None` if there is no limit or no timestamp.
    pub max_age: Option<i64>,
    /// The selectors of the id for deduplication, as written in the configuration.
    pub id: Vec<String>,
    /// The event type's selectors, if events with the same id but different types are different
    /// events.
    pub id_event_type: Vec<String>,
    /// The selectors of the event's version, if the provider can send one event in several
    /// versions.
    pub version: Vec<String>,
    /// How to treat another request with the same id.
    pub duplicate_policy: DuplicatePolicy,
    /// Whether a request to another URL is always another event. See [`Endpoint::Url`].
    pub compares_url: bool,
    /// Whether equal bodies are duplicates if there is no id.
    pub unique_bodies: bool,
    /// Whether the id is a one-time token, as Mailgun's is. A second request with the same token
    /// counts as a duplicate for as long as the signature is valid.
    pub has_one_time_token: bool,
    /// Whether requests are accepted for longer than `stale_after`. Duplicates are then detected at
    /// least while a signature is valid.
    pub accepts_late_retries: bool,
    /// Whether a person waits for the response.
    pub is_interactive: bool,
    /// The kinds of handshake that get a response.
    pub handshakes: Vec<&'static str>,
}
