//! Builds the check of the type `jws` from its settings, and reports settings that don't fit
//! together.

use super::{BodyHash, Jws, JwsKeys, RsaKeys};
use crate::Secret;
use crate::config::fields::Fields;
use crate::keys::encoding::Encoding;
use crate::keys::jwk::Jwk;
use crate::keys::key_set::KeySet;
use crate::keys::mac::{Hash, MacKey};
use crate::keys::spec::{KeyEncoding, KeySpec};
use crate::keys::store::PlaidAccount;
use crate::request::selector::Selector;
use crate::schemes::check::{Check, CompileContext, TimeLocation};
use crate::schemes::parties::AcceptedParties;
use crate::schemes::time_rule;
use std::sync::Arc;

pub(crate) fn compile(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let fields = context.fields;
    let signature = fields.parsed("signature", Selector::parse);
    if signature.is_empty() {
        fields.error("signature", "must name at least one selector for the token");
    }

    let prefix = fields.text("prefix").map(str::to_owned);
    if prefix.is_some() && signature.iter().any(|location| location.header().is_none()) {
        fields.error("prefix", "needs headers in `signature`");
    }

    let keys = read_keys(context);
    let key_set_url = match &keys {
        Some(JwsKeys::Rs256(RsaKeys::Published { url, .. })) => Some(url.as_str()),
        _ => None,
    };
    let parties = AcceptedParties::read(fields, key_set_url);
    let keys = keys?;

    let body_hash = body_hash(context);
    let claims = fields.entries("claims", "must map claims to values", |name, value| {
        Ok((name.to_owned(), value.clone()))
    });

    // Only a warning, because the operator may run the issuer, which then has no other customers.
    if matches!(keys, JwsKeys::Rs256(_)) && parties.accepts_any_customer() && claims.is_empty() {
        fields.report.warn(
            "audience is not set, so the source accepts a token that the issuer has signed for \
             any of its customers; set `audience`, or require a value of your own with `claims`",
        );
    }

    // Only `mask/credentials.rs` uses this setting. Reading it here validates it and marks it as
    // known.
    fields.flag("mask_token", false);
    let token_lifetime = fields.typed(
        "token_lifetime",
        "must be from 1 to 86400 seconds",
        |value| {
            value
                .as_i64()
                .filter(|seconds| (1..=86_400).contains(seconds))
        },
    );

    Some(Box::new(Jws {
        signature,
        prefix,
        keys,
        parties,
        claims,
        body_hash,
        time: time_claim(context),
        unit: context.time.unit,
        leeway: time_rule::leeway(context.settings),
        token_lifetime,
    }))
}

/// Reads `algorithm` and the keys for it.
fn read_keys(context: &CompileContext<'_>) -> Option<JwsKeys> {
    let fields = context.fields;
    let algorithm = fields.text("algorithm");
    if algorithm == Some("RS256") {
        return rsa_keys(context).map(JwsKeys::Rs256);
    }

    let spec = KeySpec::read(fields);
    let account = plaid_account(context);

    match algorithm {
        Some("HS256") => {
            let keys = context.keys(&spec, |key| Ok(MacKey::new(Hash::Sha256, &key)));
            Some(JwsKeys::Hs256(keys))
        }
        Some("ES256") if spec.encoding == KeyEncoding::Jwk => {
            let fetches_all_keys = account.is_some() && context.secrets.is_empty();
            let configured_keys = if fetches_all_keys {
                Vec::new()
            } else {
                context.keys(&spec, |key| {
                    Jwk::parse(&key).ok_or_else(|| "is not a P-256 key as JWK".into())
                })
            };

            Some(JwsKeys::Es256 {
                configured_keys,
                account,
                store: context.settings.keys.clone(),
            })
        }
        Some("ES256") => {
            fields.error("key.encoding", "ES256 needs `jwk`");
            None
        }
        _ => {
            fields.error(
                "algorithm",
                "must be HS256, ES256 or RS256; it is never taken from the request",
            );
            None
        }
    }
}

/// Reads `key_set`, or else `key_set_url`.
fn rsa_keys(context: &CompileContext<'_>) -> Option<RsaKeys> {
    let fields = context.fields;
    let url = key_set_url(fields);
    let requirement = "must be a JWK Set, `{keys: […]}`, with an RSA key that has a `kid`";
    let configured = fields.typed("key_set", requirement, KeySet::parse);

    if !fields.has("key_set_url") && !fields.has("key_set") {
        let message = "is required for RS256, unless `key_set` has the keys";
        fields.error("key_set_url", message);
    }

    if let Some(keys) = configured {
        return Some(RsaKeys::Configured(Arc::new(keys)));
    }
    Some(RsaKeys::Published {
        url: url?,
        store: context.settings.keys.clone(),
    })
}

fn key_set_url(fields: &Fields<'_>) -> Option<String> {
    let requirement = "must be an https URL without a user or password";
    fields.typed("key_set_url", requirement, |value| {
        let url = url::Url::parse(value.as_str()?).ok()?;
        if url.scheme() != "https" || !url.username().is_empty() || url.password().is_some() {
            return None;
        }
        Some(url.into())
    })
}

/// Reads `key_api`: the Plaid account for fetching the keys that requests name.
fn plaid_account(context: &CompileContext<'_>) -> Option<PlaidAccount> {
    let table = context.fields.table("key_api")?;
    let host = match table.text("environment").unwrap_or("production") {
        "production" => "production.plaid.com",
        "sandbox" => "sandbox.plaid.com",
        _ => {
            table.error("environment", "must be production or sandbox");
            return None;
        }
    };

    let client_id = table.text("client_id");
    let client_secret = table.text("client_secret");
    for (key, value) in [("client_id", client_id), ("client_secret", client_secret)] {
        if value.unwrap_or_default().is_empty() {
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

fn body_hash(context: &CompileContext<'_>) -> Option<BodyHash> {
    let table = context.fields.table("body_hash")?;
    let claim = table.text("claim").map(str::to_owned);
    if claim.is_none() && !table.has("claim") {
        table.error("claim", "must name the claim with the digest of the body");
    }

    let hash = table
        .one_of("algorithm", &Hash::NAMES)
        .unwrap_or(Hash::Sha256);
    let encoding = table
        .one_of("encoding", &Encoding::NAMES)
        .unwrap_or(Encoding::Hex);
    table.finish();

    Some(BodyHash {
        claim: claim?,
        hash,
        encoding,
    })
}

/// The name of the claim with the signed time. Reports an error if the time is anywhere else.
fn time_claim(context: &CompileContext<'_>) -> Option<String> {
    let problem = match &context.time.from {
        TimeLocation::Nowhere if context.fields.has("timestamp") => {
            "must say which claim holds the time"
        }
        TimeLocation::Nowhere => return None,
        TimeLocation::Selectors(selectors) => match selectors.as_slice() {
            [Selector::Claim(name)] => return Some(name.clone()),
            _ => "must be one claim: only claims are signed",
        },
        TimeLocation::Signature => "must be a claim for type jws",
    };

    context.fields.error("timestamp.from", problem);
    None
}
