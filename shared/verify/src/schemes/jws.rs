//! Type `jws`: a header with a compact JSON Web Signature (RFC 7515) that contains a digest of the body.

use super::check::{Check, Context, Coverage, SignsUrl, TimeFrom};
use super::renewable::NotRenewable;
use super::timestamp::Unit;
use crate::handshake::OpenTexts;
use crate::keys::encoding::Encoding;
use crate::keys::jwk::Jwk;
use crate::keys::mac::{Hash, MacKey};
use crate::keys::spec::{KeyEncoding, KeySpec};
use crate::keys::store::{KeyRequest, KeyStore, PlaidAccount};
use crate::message::{Message, Signed, first};
use crate::request::View;
use crate::request::selector::{self, Selector};
use crate::verdict::{Reason, Rejection};
use crate::{Secret, SignError};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use std::borrow::Cow;
use std::sync::Arc;
use subtle::{Choice, ConstantTimeEq as _};
use time::{Duration, OffsetDateTime};
use zeroize::Zeroizing;

#[derive(Debug)]
struct Jws {
    signature: Vec<Selector>,
    keys: JwsKeys,
    claims: Vec<(String, Value)>,
    body_hash: Option<BodyHash>,
    /// The claim with the timestamp.
    time: Option<String>,
    unit: Unit,
}

#[derive(Debug)]
enum JwsKeys {
    Hs256(Vec<MacKey>),
    /// The configured keys, and the account for fetching others.
    Es256 {
        known: Vec<Jwk>,
        account: Option<PlaidAccount>,
        store: Option<Arc<KeyStore>>,
    },
}

#[derive(Debug)]
struct BodyHash {
    claim: String,
    hash: Hash,
    encoding: Encoding,
}

pub(crate) fn compile(context: &Context<'_>) -> Option<Box<dyn Check>> {
    let fields = context.fields;
    let signature = fields.parsed("signature", Selector::parse);
    if signature.is_empty() {
        fields.error("signature", "must name at least one selector for the token");
    }
    let spec = KeySpec::read(fields);
    let account = plaid_account(context);
    let keys = match fields.text("algorithm") {
        Some("HS256") => {
            JwsKeys::Hs256(context.keys(&spec, |key| Ok(MacKey::new(Hash::Sha256, &key))))
        }
        Some("ES256") if spec.encoding == KeyEncoding::Jwk => {
            let parse = |key: Zeroizing<Vec<u8>>| {
                Jwk::parse(&key).ok_or_else(|| "is not a P-256 key as JWK".into())
            };
            let has_others = account.is_some() && context.secrets.is_empty();
            let known = if has_others {
                Vec::new()
            } else {
                context.keys(&spec, parse)
            };
            JwsKeys::Es256 {
                known,
                account,
                store: context.settings.keys.clone(),
            }
        }
        Some("ES256") => {
            fields.error("key.encoding", "ES256 needs `jwk`");
            return None;
        }
        _ => {
            fields.error(
                "algorithm",
                "must be HS256 or ES256; it is never taken from the request",
            );
            return None;
        }
    };
    let body_hash = body_hash(context);
    Some(Box::new(Jws {
        signature,
        keys,
        claims: fields.entries("claims", "must map claims to values", |name, value| {
            Ok((name.to_owned(), value.clone()))
        }),
        body_hash,
        time: time_claim(context),
        unit: context.time.unit,
    }))
}

/// Reads `key_api`: the Plaid account for fetching the keys that requests name.
fn plaid_account(context: &Context<'_>) -> Option<PlaidAccount> {
    let table = context.fields.table("key_api")?;
    let host = match table.text("environment").unwrap_or("production") {
        "production" => "production.plaid.com",
        "sandbox" => "sandbox.plaid.com",
        _ => {
            table.error("environment", "must be production or sandbox");
            return None;
        }
    };
    let (client_id, client_secret) = (table.text("client_id"), table.text("client_secret"));
    for (key, value) in [("client_id", client_id), ("client_secret", client_secret)] {
        if value.is_none_or(str::is_empty) {
            table.error(key, "is required for fetching keys");
        }
    }
    table.finish();
    Some(PlaidAccount {
        host,
        client_id: client_id?.to_owned(),
        client_secret: Secret::from(client_secret?),
    })
}

fn body_hash(context: &Context<'_>) -> Option<BodyHash> {
    let table = context.fields.table("body_hash")?;
    let claim = table.text("claim").map(str::to_owned);
    if claim.is_none() && !table.has("claim") {
        table.error("claim", "must name the claim with the digest of the body");
    }
    let hash = table
        .named("algorithm", &Hash::NAMES)
        .unwrap_or(Hash::Sha256);
    let encoding = table
        .named("encoding", &Encoding::NAMES)
        .unwrap_or(Encoding::Hex);
    table.finish();
    Some(BodyHash {
        claim: claim?,
        hash,
        encoding,
    })
}

fn time_claim(context: &Context<'_>) -> Option<String> {
    match &context.time.from {
        TimeFrom::Nowhere if context.fields.has("timestamp") => {
            context
                .fields
                .error("timestamp.from", "must say which claim holds the time");
            None
        }
        TimeFrom::Nowhere => None,
        TimeFrom::Selectors(selectors) => match selectors.as_slice() {
            [Selector::Claim(name)] => Some(name.clone()),
            _ => {
                context.fields.error(
                    "timestamp.from",
                    "must be one claim: only claims are signed",
                );
                None
            }
        },
        TimeFrom::Signature => {
            context
                .fields
                .error("timestamp.from", "must be a claim for type jws");
            None
        }
    }
}

/// The three parts of a compact token.
struct Token {
    header: Map<String, Value>,
    claims: Map<String, Value>,
    signature: Vec<u8>,
    signing_input: Vec<u8>,
}

fn parse(value: &[u8]) -> Option<Token> {
    let mut parts = value.split(|b| *b == b'.');
    let (header, claims, signature) = (parts.next()?, parts.next()?, parts.next()?);
    if parts.next().is_some() {
        return None;
    }
    let object = |part: &[u8]| match serde_json::from_slice(&Encoding::Base64Url.decode(part)?) {
        Ok(Value::Object(map)) => Some(map),
        _ => None,
    };
    Some(Token {
        header: object(header)?,
        claims: object(claims)?,
        signature: Encoding::Base64Url.decode(signature)?,
        signing_input: value[..header.len() + 1 + claims.len()].to_vec(),
    })
}

impl Token {
    fn kid(&self) -> Option<&str> {
        self.header.get("kid").and_then(Value::as_str)
    }
}

impl Jws {
    fn token(&self, view: &View<'_>) -> Result<Token, Rejection> {
        let value = selector::required(&self.signature, view)?;
        parse(&value).ok_or_else(|| {
            Rejection::bad_signature(format!("{} is not a signed token", self.credential_name()))
        })
    }

    fn signed(&self, token: &Token, now: OffsetDateTime) -> Result<bool, Rejection> {
        let algorithm = token.header.get("alg").and_then(Value::as_str);
        // `crit` lists extensions that the recipient must support (RFC 7515 section 4.1.11). None are supported here.
        if token.header.contains_key("crit") {
            return Ok(false);
        }
        match &self.keys {
            JwsKeys::Hs256(keys) => Ok(algorithm == Some("HS256") && hmac_matches(keys, token)),
            JwsKeys::Es256 { known, .. } => {
                let signature = p256::ecdsa::Signature::from_slice(&token.signature);
                let (Some("ES256"), Ok(signature)) = (algorithm, signature) else {
                    return Ok(false);
                };
                let fetched = self.fetched(token)?;
                let mut keys = known.iter().chain(fetched.as_deref());
                let kid = token.kid();
                Ok(keys.any(|key| {
                    key.is_valid_for(kid, now) && key.verifies(&token.signing_input, &signature)
                }))
            }
        }
    }

    /// The key to fetch for a token: the one it names, unless that one is configured.
    fn wanted_key(&self, token: &Token) -> Option<KeyRequest> {
        let JwsKeys::Es256 {
            known,
            account: Some(account),
            ..
        } = &self.keys
        else {
            return None;
        };
        let kid = token
            .kid()
            .filter(|kid| !known.iter().any(|key| key.has_id(kid)))?;
        // Ids are UUIDs. The id comes from an unverified request, so do not fetch anything that looks different.
        let plain = kid.len() <= 100 && kid.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
        plain.then(|| KeyRequest::PlaidKey {
            kid: kid.to_owned(),
            account: account.clone(),
        })
    }

    fn fetched(&self, token: &Token) -> Result<Option<Arc<Jwk>>, Rejection> {
        let Some(wanted) = self.wanted_key(token) else {
            return Ok(None);
        };
        let JwsKeys::Es256 { store, .. } = &self.keys else {
            return Ok(None);
        };
        let found = store.as_ref().and_then(|store| store.jwk(&wanted));
        let missing = || {
            Rejection::new(
                Reason::ConfigError,
                "the provider's key could not be fetched",
            )
        };
        found.map(Some).ok_or_else(missing)
    }

    fn body_matches(&self, token: &Token, view: &View<'_>) -> bool {
        let Some(rule) = &self.body_hash else {
            return true;
        };
        let claimed = token.claims.get(&rule.claim).and_then(Value::as_str);
        let claimed = claimed.and_then(|text| rule.encoding.decode(text.as_bytes()));
        claimed.is_some_and(|claimed| claimed.ct_eq(&rule.hash.digest(view.request.body)).into())
    }

    fn time_in(&self, token: &Token) -> Result<Option<Duration>, Rejection> {
        let Some(claim) = &self.time else {
            return Ok(None);
        };
        let text = token.claims.get(claim).and_then(selector::scalar);
        let time = text.and_then(|text: Cow<'_, [u8]>| self.unit.read(&text));
        time.map(Some)
            .ok_or_else(|| Rejection::malformed(format!("claim {claim} is not a time")))
    }
}

fn hmac_matches(keys: &[MacKey], token: &Token) -> bool {
    let found = keys.iter().fold(Choice::from(0), |found, key| {
        found | key.digest(&token.signing_input).ct_eq(&token.signature)
    });
    found.into()
}

impl Check for Jws {
    fn present(&self, view: &View<'_>) -> Result<bool, Rejection> {
        Ok(selector::first(&self.signature, view)?.is_some())
    }

    fn credential_name(&self) -> String {
        selector::describe(&self.signature)
    }

    fn required_key(&self, view: &View<'_>) -> Option<KeyRequest> {
        self.wanted_key(&self.token(view).ok()?)
    }

    fn prove(&self, view: &View<'_>, now: OffsetDateTime) -> Result<Option<Duration>, Rejection> {
        let token = self.token(view)?;
        let time = self.time_in(&token)?;
        if !self.signed(&token, now)? {
            return Err(Rejection::bad_signature(
                "the token's signature does not match",
            ));
        }
        for (name, wanted) in &self.claims {
            if token.claims.get(name) != Some(wanted) {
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
        if let (
            Some(wanted),
            JwsKeys::Es256 {
                store: Some(store), ..
            },
        ) = (self.wanted_key(&token), &self.keys)
        {
            store.keep(&wanted, now);
        }
        Ok(time)
    }

    fn signs_any_of(&self, open: &OpenTexts, view: &View<'_>) -> bool {
        matches!(self.keys, JwsKeys::Hs256(_))
            && self
                .token(view)
                .is_ok_and(|token| open.contains(|sink| sink(&token.signing_input)))
    }

    fn sign(&self, message: &Message<'_>, changes: &mut Signed) -> Result<(), SignError> {
        let JwsKeys::Hs256(keys) = &self.keys else {
            return Err(SignError::ProviderOnly);
        };
        let mut claims: Map<String, Value> = self.claims.iter().cloned().collect();
        if let Some(rule) = &self.body_hash {
            let digest = rule.encoding.encode(&rule.hash.digest(message.body));
            claims.insert(rule.claim.clone(), digest.into());
        }
        if let Some(claim) = &self.time {
            claims.insert(claim.clone(), message.now.unix_timestamp().into());
        }
        let part = |value: &Value| Encoding::Base64Url.encode(value.to_string().as_bytes());
        let header = part(&json!({"alg": "HS256", "typ": "JWT"}));
        let input = format!("{header}.{}", part(&Value::Object(claims)));
        let signature = Encoding::Base64Url.encode(&first(keys)?.digest(input.as_bytes()));
        changes.put_all(&self.signature, &format!("{input}.{signature}"), message)
    }

    fn content(&self, view: &View<'_>) -> Option<[u8; 32]> {
        Some(Sha256::digest(self.token(view).ok()?.signing_input).into())
    }

    fn is_reusable(&self) -> bool {
        self.body_hash.is_none()
    }

    fn renewable(&self) -> Result<SignsUrl, NotRenewable> {
        Err(if matches!(self.keys, JwsKeys::Hs256(_)) {
            NotRenewable::Format
        } else {
            NotRenewable::PrivateKey
        })
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: format!(
                "{} token in {}",
                if matches!(self.keys, JwsKeys::Hs256(_)) {
                    "HS256"
                } else {
                    "ES256"
                },
                self.credential_name()
            ),
            exposed: match self.body_hash {
                Some(_) => None,
                None => {
                    Some("the token does not cover the body, which could be changed in transit")
                }
            },
            time: self.time.is_some(),
        }
    }
}
