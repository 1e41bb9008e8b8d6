//! Type `jws`: a header with a compact JSON Web Signature (RFC 7515), which may contain a digest of
//! the body.
//!
//! Only `alg`, `kid` and `crit` are read from a token's header, so a token cannot supply its own
//! key through `jku`, `jwk`, `x5u` or `x5c`.

mod compile;

pub(super) use compile::compile;

use super::check::{Check, Coverage, SignsUrl};
use super::parties::AcceptedParties;
use super::renewable::NotRenewable;
use super::timestamp::{TimeUnit, describe_duration};
use super::token::{after_prefix, www_authenticate};
use crate::SignError;
use crate::handshake::OpenTexts;
use crate::jwt::JwtParts;
use crate::keys::algorithm::any_mac_matches;
use crate::keys::encoding::Encoding;
use crate::keys::jwk::Jwk;
use crate::keys::key_set::KeySet;
use crate::keys::mac::{Hash, MacKey};
use crate::keys::store::{KeyRequest, KeyStore, PlaidAccount};
use crate::message::{Message, SigningChanges, signing_key};
use crate::request::RequestView;
use crate::request::selector::{self, Selector};
use crate::verdict::{Reason, Rejection};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use std::borrow::Cow;
use std::sync::Arc;
use subtle::ConstantTimeEq as _;
use time::{Duration, OffsetDateTime};

/// The key is not fetched if its id is longer than this. Plaid's ids are UUIDs, which have 36
/// characters.
const MAX_KEY_ID_BYTES: usize = 100;
/// The maximum size of a token. A token is parsed before it is verified, and a JSON tree can take
/// many times the size of its text (docs/design/ingest.md#bounded-memory). Google's tokens have
/// about 1 KiB.
const MAX_TOKEN_BYTES: usize = 64 * 1024;

/// The lifetime of a token that is signed again, if the old token had `exp` but no start time.
/// LiveKit's tokens have this lifetime.
const DEFAULT_LIFETIME_SECONDS: i64 = 300;

// Advice for rejections by a scheme with a key set. Without this advice, `doctor` would suggest
// mistakes in the secret, which such a scheme does not have.
const ENABLE_TOKENS: &str = "Turn on authentication at the provider. In Pub/Sub, that is Enable \
    authentication in the push subscription. If it is on, check whether a proxy removes the \
    header.";
const NOT_FROM_PROVIDER: &str = "The provider's published keys did not sign this token with \
    RS256. It comes from another sender, or was changed in transit.";
const KEY_IS_MISSING: &str = "Ingest fetches the key set at most once a minute, and the provider \
    retries. If this lasts, look for `could not be fetched` in ingest's log; without that, the \
    key id is invented. To explain a request in a file, put the keys into `key_set`.";

#[derive(Debug)]
struct Jws {
    signature: Vec<Selector>,
    /// Text before the token, such as `Bearer `.
    prefix: Option<String>,
    keys: JwsKeys,
    parties: AcceptedParties,
    /// The claims that a token must have, with their values.
    claims: Vec<(String, Value)>,
    body_hash: Option<BodyHash>,
    /// The name of the claim that holds the signed time.
    time: Option<String>,
    unit: TimeUnit,
    /// For how long a token is accepted after its `exp`, and before its `nbf`.
    leeway: Duration,
    /// For how many seconds the tokens that the relay signs are valid. If `None`, a new token has
    /// no `exp`.
    token_lifetime: Option<i64>,
}

#[derive(Debug)]
enum JwsKeys {
    Hs256(Vec<MacKey>),
    /// The configured keys, and the account for fetching others.
    Es256 {
        configured_keys: Vec<Jwk>,
        account: Option<PlaidAccount>,
        store: Option<Arc<KeyStore>>,
    },
    Rs256(RsaKeys),
}

/// Where the keys for RS256 come from.
#[derive(Debug)]
enum RsaKeys {
    Configured(Arc<KeySet>),
    Published {
        url: String,
        store: Option<Arc<KeyStore>>,
    },
}

/// The claim that contains the digest of the body, and how that digest is computed.
#[derive(Debug)]
struct BodyHash {
    claim: String,
    hash: Hash,
    encoding: Encoding,
}

/// The three parts of a compact token.
struct JwsToken {
    header: Map<String, Value>,
    claims: Map<String, Value>,
    signature: Vec<u8>,
    /// The signed text: the encoded header, a dot, and the encoded claims.
    signing_input: Vec<u8>,
}

fn parse(value: &[u8]) -> Option<JwsToken> {
    let text = std::str::from_utf8(value).ok()?;
    let parts = JwtParts::split(text)?;

    Some(JwsToken {
        header: decode_object(parts.header.as_bytes())?,
        claims: decode_object(parts.claims.as_bytes())?,
        signature: Encoding::Base64Url.decode(parts.signature.as_bytes())?,
        signing_input: parts.signed_text.as_bytes().to_vec(),
    })
}

fn decode_object(part: &[u8]) -> Option<Map<String, Value>> {
    let json = Encoding::Base64Url.decode(part)?;
    match serde_json::from_slice(&json) {
        Ok(Value::Object(map)) => Some(map),
        _ => None,
    }
}

impl JwsToken {
    /// Whether the token names this algorithm, and needs no extension.
    ///
    /// `crit` lists extensions that the recipient must support (RFC 7515 section 4.1.11). None are
    /// supported here.
    fn uses(&self, algorithm: &str) -> bool {
        let named = self.header.get("alg").and_then(Value::as_str);
        named == Some(algorithm) && !self.header.contains_key("crit")
    }

    /// The id of the key that the token claims to be signed with.
    fn kid(&self) -> Option<&str> {
        self.header.get("kid").and_then(Value::as_str)
    }
}

impl JwsKeys {
    /// The only algorithm that tokens may name.
    fn algorithm(&self) -> &'static str {
        match self {
            Self::Hs256(_) => "HS256",
            Self::Es256 { .. } => "ES256",
            Self::Rs256(_) => "RS256",
        }
    }
}

impl RsaKeys {
    /// Whether the key that the token names has signed it.
    fn verify(&self, token: &JwsToken, now: OffsetDateTime) -> Result<bool, Rejection> {
        let Some(kid) = token.kid() else {
            return Ok(false);
        };

        let keys = match self {
            Self::Configured(keys) => Some(keys.clone()),
            Self::Published { url, store } => store
                .as_ref()
                .and_then(|store| store.key_set(url, kid, now)),
        };
        let Some(keys) = keys else {
            let detail = "the token's key is not among the keys fetched from the provider";
            return Err(Rejection::new(Reason::ConfigError, detail).with_advice(KEY_IS_MISSING));
        };
        Ok(keys.verifies(kid, &token.signing_input, &token.signature))
    }
}

impl Jws {
    fn token(&self, view: &RequestView<'_>) -> Result<JwsToken, Rejection> {
        let value = selector::required(&self.signature, view)?;
        if value.len() > MAX_TOKEN_BYTES {
            return Err(Rejection::malformed(format!(
                "{} is longer than {MAX_TOKEN_BYTES} bytes",
                self.credential_name()
            )));
        }

        let text = match &self.prefix {
            Some(prefix) => after_prefix(prefix, &value),
            None => Some(&*value),
        };
        text.and_then(parse).ok_or_else(|| {
            Rejection::bad_signature(format!("{} is not a signed token", self.credential_name()))
        })
    }

    /// Adds advice to a rejection for a missing or forged token, if the scheme has a key set.
    fn advise(&self, rejection: Rejection) -> Rejection {
        match (&self.keys, rejection.reason) {
            (JwsKeys::Rs256(_), Reason::MissingHeader) => rejection.with_advice(ENABLE_TOKENS),
            (JwsKeys::Rs256(_), Reason::BadSignature) => rejection.with_advice(NOT_FROM_PROVIDER),
            _ => rejection,
        }
    }

    /// Whether the token names the configured algorithm, and one of the keys has signed it.
    fn has_valid_signature(
        &self,
        token: &JwsToken,
        now: OffsetDateTime,
    ) -> Result<bool, Rejection> {
        if !token.uses(self.keys.algorithm()) {
            return Ok(false);
        }

        match &self.keys {
            JwsKeys::Hs256(keys) => {
                let offered = std::slice::from_ref(&token.signature);
                Ok(any_mac_matches(keys, offered, &token.signing_input).into())
            }
            JwsKeys::Rs256(keys) => keys.verify(token, now),
            JwsKeys::Es256 {
                configured_keys, ..
            } => {
                let Ok(signature) = p256::ecdsa::Signature::from_slice(&token.signature) else {
                    return Ok(false);
                };

                let fetched_key = self.fetched_key(token)?;
                let mut keys = configured_keys.iter().chain(fetched_key.as_deref());
                let kid = token.kid();
                Ok(keys.any(|key| {
                    key.is_valid_for(kid, now) && key.verifies(&token.signing_input, &signature)
                }))
            }
        }
    }

    /// The request to fetch the token's key from Plaid. `None` if the key is configured, or if the
    /// scheme has no Plaid account.
    fn plaid_key_request(&self, token: &JwsToken) -> Option<KeyRequest> {
        let JwsKeys::Es256 {
            configured_keys,
            account: Some(account),
            ..
        } = &self.keys
        else {
            return None;
        };

        let kid = token.kid()?;
        if configured_keys.iter().any(|key| key.has_id(kid)) {
            return None;
        }

        // Ids are UUIDs. The id comes from an unverified request, so do not fetch anything that
        // looks different.
        let is_plain = kid.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
        if kid.len() > MAX_KEY_ID_BYTES || !is_plain {
            return None;
        }

        Some(KeyRequest::PlaidKey {
            kid: kid.to_owned(),
            account: account.clone(),
        })
    }

    fn key_store(&self) -> Option<&KeyStore> {
        match &self.keys {
            JwsKeys::Es256 { store, .. } => store.as_deref(),
            JwsKeys::Hs256(_) | JwsKeys::Rs256(_) => None,
        }
    }

    /// The key that was fetched from Plaid for this token. `None` if the token needs no fetched
    /// key.
    fn fetched_key(&self, token: &JwsToken) -> Result<Option<Arc<Jwk>>, Rejection> {
        let Some(key_request) = self.plaid_key_request(token) else {
            return Ok(None);
        };

        match self.key_store().and_then(|store| store.jwk(&key_request)) {
            Some(key) => Ok(Some(key)),
            None => Err(Rejection::new(
                Reason::ConfigError,
                "the provider's key could not be fetched",
            )),
        }
    }

    fn body_matches(&self, token: &JwsToken, view: &RequestView<'_>) -> bool {
        let Some(rule) = &self.body_hash else {
            return true;
        };

        let claim = token.claims.get(&rule.claim).and_then(Value::as_str);
        let Some(claimed_digest) = claim.and_then(|text| rule.encoding.decode(text.as_bytes()))
        else {
            return false;
        };

        let digest = rule.hash.digest(view.request.body);
        claimed_digest.ct_eq(&digest).into()
    }

    fn time_in(&self, token: &JwsToken) -> Result<Option<Duration>, Rejection> {
        let Some(claim) = &self.time else {
            return Ok(None);
        };

        let text = token.claims.get(claim).and_then(selector::scalar);
        let time = text.and_then(|text: Cow<'_, [u8]>| self.unit.read(&text));
        time.map(Some)
            .ok_or_else(|| Rejection::malformed(format!("claim {claim} is not a time")))
    }

    /// Rejects a token that has expired or is not valid yet (RFC 7519, sections 4.1.4 and 4.1.5).
    fn check_lifetime(&self, token: &JwsToken, now: OffsetDateTime) -> Result<(), Rejection> {
        let now = now - OffsetDateTime::UNIX_EPOCH;

        if self.needs_lifetime() {
            for name in ["iat", "exp"] {
                if self.lifetime_claim(token, name)?.is_none() {
                    return Err(Rejection::malformed(format!("claim {name} is missing")));
                }
            }
        }

        if let Some(expires_at) = self.lifetime_claim(token, "exp")? {
            let late = now.saturating_sub(expires_at);
            if late > self.leeway {
                let detail = format!(
                    "received {} after its token expired",
                    describe_duration(late)
                );
                return Err(Rejection::new(Reason::Stale, detail).with_lifetime_claim("exp"));
            }
        }

        self.check_start(token, "nbf", now)?;
        if self.needs_lifetime() {
            self.check_start(token, "iat", now)?;
        }
        Ok(())
    }

    /// Rejects a token if this claim is too far ahead of `now`, a duration since 1970.
    fn check_start(
        &self,
        token: &JwsToken,
        claim: &'static str,
        now: Duration,
    ) -> Result<(), Rejection> {
        let Some(start) = self.lifetime_claim(token, claim)? else {
            return Ok(());
        };

        let early = start.saturating_sub(now);
        if early > self.leeway {
            let detail = format!(
                "received {} before its token is valid",
                describe_duration(early)
            );
            return Err(Rejection::new(Reason::Future, detail).with_lifetime_claim(claim));
        }
        Ok(())
    }

    /// Whether tokens must have `iat` and `exp`, as OpenID Connect requires. Nothing else limits
    /// the life of a token from a key set, unless the scheme has a `timestamp`.
    fn needs_lifetime(&self) -> bool {
        matches!(self.keys, JwsKeys::Rs256(_)) && self.time.is_none()
    }

    /// Reads `exp`, `nbf` or `iat` as a duration since 1970. They are in seconds, possibly with a
    /// fraction, unless `timestamp` names the claim and another unit.
    fn lifetime_claim(&self, token: &JwsToken, name: &str) -> Result<Option<Duration>, Rejection> {
        if self.time.as_deref() == Some(name) {
            return self.time_in(token);
        }

        let time = match token.claims.get(name) {
            None | Some(Value::Null) => return Ok(None),
            Some(Value::String(text)) => TimeUnit::Seconds.read(text.as_bytes()),
            Some(value) => value.as_f64().map(Duration::saturating_seconds_f64),
        };
        time.map(Some)
            .ok_or_else(|| Rejection::malformed(format!("claim {name} is not a time")))
    }
}

/// Shifts a token's `iat`, `nbf` and `exp`, so that it is valid from `now` for as long as it was
/// before. Adds no claim that the token lacks.
fn restart_lifetime(claims: &mut Map<String, Value>, now: i64) {
    let seconds = |name: &str| claims.get(name).and_then(Value::as_i64);
    let lifetime = match (seconds("iat").or(seconds("nbf")), seconds("exp")) {
        (Some(start), Some(end)) if start < end => end.saturating_sub(start),
        _ => DEFAULT_LIFETIME_SECONDS,
    };

    // Keep an `nbf` that is in the past, because the receiver's clock may be behind ours.
    let not_before = seconds("nbf").unwrap_or(now).min(now);
    let expires_at = now.saturating_add(lifetime);
    for (name, time) in [("iat", now), ("nbf", not_before), ("exp", expires_at)] {
        if let Some(claim) = claims.get_mut(name) {
            *claim = time.into();
        }
    }
}

/// Reads the claims of a token without verifying it.
pub(super) fn unverified_claims(token: &[u8]) -> Option<Map<String, Value>> {
    if token.len() > MAX_TOKEN_BYTES {
        return None;
    }
    Some(parse(token)?.claims)
}

impl Check for Jws {
    fn is_present(&self, view: &RequestView<'_>) -> Result<bool, Rejection> {
        Ok(selector::first(&self.signature, view)?.is_some())
    }

    fn credential_name(&self) -> String {
        selector::describe(&self.signature)
    }

    fn required_key(&self, view: &RequestView<'_>) -> Option<KeyRequest> {
        let token = self.token(view).ok()?;
        if !token.uses(self.keys.algorithm()) {
            return None;
        }

        if let JwsKeys::Rs256(RsaKeys::Published { url, .. }) = &self.keys {
            return Some(KeyRequest::KeySet {
                url: url.clone(),
                kid: token.kid()?.to_owned(),
            });
        }
        self.plaid_key_request(&token)
    }

    fn authenticate(
        &self,
        view: &RequestView<'_>,
        now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        let token = self
            .token(view)
            .map_err(|rejection| self.advise(rejection))?;
        let time = self.time_in(&token)?;

        if !self.has_valid_signature(&token, now)? {
            let rejection = Rejection::bad_signature("the token's signature does not match");
            return Err(self.advise(rejection));
        }

        self.parties.check(&token.claims)?;
        for (name, expected) in &self.claims {
            if token.claims.get(name) != Some(expected) {
                return Err(Rejection::bad_signature(format!(
                    "claim {name} has an unexpected value"
                )));
            }
        }

        if !self.body_matches(&token, view) {
            return Err(Rejection::bad_signature(
                "the digest in the token does not match the body",
            ));
        }

        if let Some(key_request) = self.plaid_key_request(&token)
            && let Some(store) = self.key_store()
        {
            store.protect_from_eviction(&key_request, now);
        }

        self.check_lifetime(&token, now)?;
        Ok(time)
    }

    fn covers_open_text(&self, open: &OpenTexts, view: &RequestView<'_>) -> bool {
        matches!(self.keys, JwsKeys::Hs256(_))
            && self
                .token(view)
                .is_ok_and(|token| open.contains(|sink| sink(&token.signing_input)))
    }

    fn sign(&self, message: &Message<'_>, changes: &mut SigningChanges) -> Result<(), SignError> {
        let JwsKeys::Hs256(keys) = &self.keys else {
            return Err(SignError::ProviderOnly);
        };

        // Keep the header and the claims of an earlier token, because a receiver may check any of
        // them. LiveKit's SDK checks `iss`, for example.
        let (header, mut claims) = match self.token(&message.view()) {
            Ok(token) if token.uses("HS256") => (Value::Object(token.header), token.claims),
            _ => (json!({"alg": "HS256", "typ": "JWT"}), Map::new()),
        };
        restart_lifetime(&mut claims, message.now.unix_timestamp());

        claims.extend(self.claims.iter().cloned());
        if self.parties.check(&claims).is_err() {
            self.parties.add_to(&mut claims);
        }
        if let Some(rule) = &self.body_hash {
            let digest = rule.encoding.encode(&rule.hash.digest(message.body));
            claims.insert(rule.claim.clone(), digest.into());
        }
        if let Some(seconds) = self.token_lifetime {
            let expires_at = message.now.unix_timestamp().saturating_add(seconds);
            claims.insert("exp".to_owned(), expires_at.into());
        }
        if let Some(claim) = &self.time {
            // Seconds and milliseconds are numbers in JSON, and dates are strings.
            let text = self.unit.write(message.now);
            let time = match text.parse::<i64>() {
                Ok(number) => Value::from(number),
                Err(_) => Value::from(text),
            };
            claims.insert(claim.clone(), time);
        }

        let part = |value: &Value| Encoding::Base64Url.encode(value.to_string().as_bytes());
        let header = part(&header);
        let input = format!("{header}.{}", part(&Value::Object(claims)));
        let signature = Encoding::Base64Url.encode(&signing_key(keys)?.digest(input.as_bytes()));
        let prefix = self.prefix.as_deref().unwrap_or_default();
        changes.put_all(
            &self.signature,
            &format!("{prefix}{input}.{signature}"),
            message,
        )
    }

    fn www_authenticate(&self) -> Option<&'static str> {
        www_authenticate(self.prefix.as_ref()?)
    }

    fn content_digest(&self, view: &RequestView<'_>) -> Option<[u8; 32]> {
        Some(Sha256::digest(self.token(view).ok()?.signing_input).into())
    }

    fn signs(&self, location: &Selector) -> bool {
        location.in_body() && self.body_hash.is_some()
    }

    fn is_reusable(&self) -> bool {
        self.body_hash.is_none()
    }

    fn renewable(&self) -> Result<SignsUrl, NotRenewable> {
        match self.keys {
            JwsKeys::Hs256(_) => Err(NotRenewable::Format),
            JwsKeys::Es256 { .. } | JwsKeys::Rs256(_) => Err(NotRenewable::PrivateKey),
        }
    }

    fn coverage(&self) -> Coverage {
        let algorithm = self.keys.algorithm();

        Coverage {
            what: format!("{algorithm} token in {}", self.credential_name()),
            body_warning: match self.body_hash {
                Some(_) => None,
                None => {
                    Some("the token does not cover the body, which could be changed in transit")
                }
            },
            covers_time: self.time.is_some(),
        }
    }
}
