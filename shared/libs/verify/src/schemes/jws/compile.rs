//! Builds the check of the type `jws` from its settings, and reports settings that don't fit
//! together.

use super::{BodyHash, Jws, JwsKeys, RsaKeys};
use crate::ExposeSecret as _;
use crate::keys::jwk::Jwk;
use crate::keys::mac::{Hash, MacKey};
use crate::keys::spec::KeyEncoding;
use crate::keys::store::PlaidAccount;
use crate::request::selector::Selector;
use crate::schemes::check::{Check, CompileContext};
use crate::schemes::parties::AcceptedParties;
use crate::schemes::settings::{AlgorithmName, BodyHashSettings, Environment, KeyApiSettings};
use crate::schemes::time_rule;
use crate::schemes::timestamp::TimeLocation;

pub(crate) fn compile(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let signature = context.scheme.signature.clone();
    if signature.is_empty() {
        context.error("signature", "must name at least one selector for the token");
    }

    let prefix = context.scheme.prefix.clone();
    if prefix.is_some() && signature.iter().any(|location| location.header().is_none()) {
        context.error("prefix", "needs headers in `signature`");
    }

    let keys = keys(context);
    let key_set_url = match &keys {
        Some(JwsKeys::Rs256(RsaKeys::Published { url, .. })) => Some(url.as_str()),
        _ => None,
    };
    let parties = AcceptedParties::compile(context, key_set_url);
    let keys = keys?;

    let body_hash = context.scheme.body_hash.as_ref();
    let claims = Vec::from_iter(context.scheme.claims.clone());

    // Only a warning, because the operator may run the issuer, which then has no other customers.
    if matches!(keys, JwsKeys::Rs256(_)) && parties.accepts_any_customer() && claims.is_empty() {
        context.report.warn(
            "audience is not set, so the source accepts a token that the issuer has signed for \
             any of its customers; set `audience`, or require a value of your own with `claims`",
        );
    }

    Some(Box::new(Jws {
        signature,
        prefix,
        keys,
        parties,
        claims,
        body_hash: body_hash.and_then(|settings| compile_body_hash(context, settings)),
        time: time_claim(context),
        unit: context.time.unit,
        leeway: time_rule::leeway(context.settings),
        token_lifetime: context.scheme.token_lifetime,
    }))
}

/// The keys for the scheme's `algorithm`.
fn keys(context: &CompileContext<'_>) -> Option<JwsKeys> {
    let algorithm = context.scheme.algorithm;
    if algorithm == Some(AlgorithmName::Rs256) {
        forbid(context, ["key", "key_api"], "is not for RS256");
        return rsa_keys(context).map(JwsKeys::Rs256);
    }
    forbid(context, ["key_set", "key_set_url"], "is only for RS256");

    let spec = &context.scheme.key;
    let account = context.scheme.key_api.as_ref();
    let account = account.map(|settings| plaid_account(context, settings));

    match algorithm {
        Some(AlgorithmName::Hs256) => {
            let keys = context.keys(spec, |key| Ok(MacKey::new(Hash::Sha256, &key)));
            Some(JwsKeys::Hs256(keys))
        }
        Some(AlgorithmName::Es256) if spec.encoding == KeyEncoding::Jwk => {
            let fetches_all_keys = account.is_some() && context.secrets.is_empty();
            let configured_keys = if fetches_all_keys {
                Vec::new()
            } else {
                context.keys(spec, |key| {
                    Jwk::parse(&key).ok_or_else(|| "is not a P-256 key as JWK".into())
                })
            };

            Some(JwsKeys::Es256 {
                configured_keys,
                account,
                store: context.settings.keys.clone(),
            })
        }
        Some(AlgorithmName::Es256) => {
            context.error("key.encoding", "ES256 needs `jwk`");
            None
        }
        _ => {
            context.error(
                "algorithm",
                "must be HS256, ES256 or RS256; it is never taken from the request",
            );
            None
        }
    }
}

/// Reports those of these keys that are written.
fn forbid(context: &CompileContext<'_>, keys: [&str; 2], message: &str) {
    for key in keys.into_iter().filter(|key| context.table.has(key)) {
        context.error(key, message);
    }
}

/// The keys in `key_set`, or else those at `key_set_url`.
fn rsa_keys(context: &CompileContext<'_>) -> Option<RsaKeys> {
    if !context.table.has("key_set") {
        let message = "is required for RS256, unless `key_set` has the keys";
        context.require("key_set_url", message);
    }

    if let Some(keys) = &context.scheme.key_set {
        return Some(RsaKeys::Configured(keys.clone()));
    }
    Some(RsaKeys::Published {
        url: context.scheme.key_set_url.clone()?,
        store: context.settings.keys.clone(),
    })
}

/// The Plaid account for fetching the keys that requests name.
fn plaid_account(context: &CompileContext<'_>, settings: &KeyApiSettings) -> PlaidAccount {
    for (key, value) in [
        ("key_api.client_id", settings.client_id.as_str()),
        (
            "key_api.client_secret",
            settings.client_secret.expose_secret(),
        ),
    ] {
        if value.is_empty() {
            context.error(key, "is required for fetching keys");
        }
    }

    PlaidAccount {
        host: match settings.environment {
            Environment::Production => "production.plaid.com",
            Environment::Sandbox => "sandbox.plaid.com",
        },
        client_id: settings.client_id.clone(),
        client_secret: settings.client_secret.clone(),
    }
}

fn compile_body_hash(
    context: &CompileContext<'_>,
    settings: &BodyHashSettings,
) -> Option<BodyHash> {
    let Some(claim) = settings.claim.clone() else {
        context.error(
            "body_hash.claim",
            "must name the claim with the digest of the body",
        );
        return None;
    };

    Some(BodyHash {
        claim,
        hash: settings.algorithm,
        encoding: settings.encoding,
    })
}

/// The name of the claim with the signed time. Reports an error if the time is anywhere else.
fn time_claim(context: &CompileContext<'_>) -> Option<String> {
    let problem = match &context.time.from {
        TimeLocation::Nowhere if context.table.has("timestamp") => {
            "must say which claim holds the time"
        }
        TimeLocation::Nowhere => return None,
        TimeLocation::Selectors(selectors) => match selectors.as_slice() {
            [Selector::Claim(name)] => return Some(name.clone()),
            _ => "must be one claim: only claims are signed",
        },
        TimeLocation::Signature => "must be a claim for type jws",
    };

    context.error("timestamp.from", problem);
    None
}
