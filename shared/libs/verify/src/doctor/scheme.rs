//! Mistakes in the scheme: a wrong key encoding, signature encoding, digest, time unit or provider.

use super::{Case, Hypothesis, provider, with_options};
use crate::config::scheme_tree::{self, Table};
use crate::config::scheme_type::{SchemeType, SignatureType};
use crate::keys::spec::key_setting;
use crate::presets;
use serde_json::{Value, json};

/// Ways to decode a secret into a signing key: the prefixes to remove, the encoding, and a
/// description for the user.
const KEY_DECODINGS: [(&[&str], &str, &str); 5] = [
    (
        &[],
        "utf8",
        "the whole text is the key, with its prefix and nothing decoded",
    ),
    (
        &["v1,whsec_", "whsec_"],
        "base64",
        "the secret is decoded from base64 first (without `whsec_`)",
    ),
    (
        &["v1,whsec_", "whsec_"],
        "utf8",
        "`whsec_` is removed and the rest is used as text",
    ),
    (&[], "base64", "the secret is decoded from base64 first"),
    (
        &[],
        "hex",
        "the secret is decoded from hexadecimal digits first",
    ),
];

/// Values to try for an option of the scheme: the option, the value, and the explanation to report
/// if the signature then matches.
const OTHER_VALUES: [(&str, &str, &str); 10] = [
    ("encoding", "hex", "The signature is encoded in hexadecimal"),
    ("encoding", "base64", "The signature is encoded in base64"),
    (
        "encoding",
        "base64url",
        "The signature is encoded in URL-safe base64",
    ),
    ("algorithm", "sha1", "The request is signed with SHA1"),
    ("algorithm", "sha256", "The request is signed with SHA256"),
    ("algorithm", "sha384", "The request is signed with SHA384"),
    ("algorithm", "sha512", "The request is signed with SHA512"),
    (
        "format",
        "{sig}",
        "The signature header contains only the signature",
    ),
    (
        "format",
        "sha256={sig}",
        "The signature header begins with `sha256=`",
    ),
    (
        "format",
        "sha1={sig}",
        "The signature header begins with `sha1=`",
    ),
];

/// Options to try removing from the scheme, each with what it means if the request is then valid.
const REMOVABLE_OPTIONS: [(&str, &str); 2] = [
    (
        "require",
        "The signature is right, but another value that the scheme requires is missing or wrong.",
    ),
    (
        "prefix",
        "The token is right, but the prefix before it, such as `Bearer `, is missing.",
    ),
];

/// Tries other ways to turn the secret into a signing key.
pub(super) fn key_decodings(case: &Case<'_>) -> Vec<Hypothesis> {
    let mut hypotheses = Vec::new();
    for (prefixes, encoding, how) in KEY_DECODINGS {
        let options = json!({"key": {"strip_prefix": prefixes, "encoding": encoding}});
        let meaning = format!(
            "The scheme decodes the secret in the wrong way: the signature matches if {how}. \
             Set `{}` in the verifier.",
            key_setting(prefixes, encoding)
        );
        hypotheses.extend(hypothesis(case, options, meaning));
    }
    hypotheses
}

/// Tries the source's scheme with one option changed.
pub(super) fn hypotheses(case: &Case<'_>) -> Vec<Hypothesis> {
    let mut hypotheses = key_decodings(case);

    for (key, value, fact) in OTHER_VALUES {
        let what = if key == "algorithm" { "digest" } else { key };
        let meaning = format!("{fact}, but the scheme expects a different {what}.");
        hypotheses.extend(hypothesis(case, json!({key: value}), meaning));
    }

    for (key, meaning) in REMOVABLE_OPTIONS {
        hypotheses.extend(hypothesis(case, json!({key: null}), meaning.to_owned()));
    }
    hypotheses
}

/// The hypothesis that the scheme should have these options.
fn hypothesis(case: &Case<'_>, options: Value, meaning: String) -> Option<Hypothesis> {
    let settings = with_options(case.settings, options)?;
    Some(Hypothesis::settings(settings, meaning))
}

/// Tries the scheme with other time units.
pub(super) fn time_units(case: &Case<'_>) -> Vec<Hypothesis> {
    let units = [
        ("s", "seconds"),
        ("ms", "milliseconds"),
        ("rfc3339", "text (RFC 3339)"),
    ];

    let mut hypotheses = Vec::new();
    for (unit, name) in units {
        let options = json!({"timestamp": {"unit": unit}});
        let meaning =
            format!("The timestamp is in {name}, but the scheme expects a different unit.");
        hypotheses.extend(hypothesis(case, options, meaning));
    }
    hypotheses
}

/// Tries other providers' schemes with this source's secrets.
pub(super) fn from_other_presets(case: &Case<'_>) -> Vec<Hypothesis> {
    let configured_preset = scheme_tree::tables(&case.settings.verifier)
        .first()
        .and_then(|table| table.preset);

    presets::presets()
        .filter(|preset| {
            preset.alias_of.is_none()
                && Some(preset.name) != configured_preset
                && match_identifies_scheme(preset.verifier)
        })
        .map(|preset| provider::other_preset(case, &preset))
        .collect()
}

/// Whether it is worth trying this verifier, because a match would prove that the sender uses it. A
/// token or an IP address proves nothing, because it can match under several schemes.
fn match_identifies_scheme(verifier: &Value) -> bool {
    let Some(scheme_type) = scheme_tree::tables(verifier)
        .first()
        .and_then(Table::scheme_type)
    else {
        return false;
    };

    match scheme_type {
        SchemeType::Signature(SignatureType::Hmac | SignatureType::Hash)
        | SchemeType::Jws
        | SchemeType::Adyen
        | SchemeType::Contentful
        | SchemeType::Twilio => true,
        SchemeType::Signature(SignatureType::Ed25519 | SignatureType::EcdsaP256)
        | SchemeType::Token
        | SchemeType::Basic
        | SchemeType::AppStore
        | SchemeType::Braintree
        | SchemeType::Ip
        | SchemeType::PayPal
        | SchemeType::Publish
        | SchemeType::Sns => false,
    }
}
