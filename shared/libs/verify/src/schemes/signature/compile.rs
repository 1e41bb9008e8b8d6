//! Builds the check of a signature type from its settings, and reports settings that don't fit
//! together.

use super::{TemplateCheck, UNKNOWN_URL, signs_id};
use crate::config::scheme_type::SignatureType;
use crate::keys::algorithm::{Algorithm, SharedKey, ed25519_key, p256_key};
use crate::keys::mac::{Hash, MacKey};
use crate::keys::spec::KeyEncoding;
use crate::request::selector::Selector;
use crate::schemes::check::{Check, CompileContext};
use crate::schemes::settings::{AlgorithmName, PLAIN_FORMAT, SchemeSettings};
use crate::schemes::signature_header::SignatureFormat;
use crate::schemes::signed_parts::endpoint_id;
use crate::schemes::template::{Template, TemplatePiece};
use crate::schemes::timestamp::TimeLocation;
use crate::{ExposeSecret as _, SettingsError};
use zeroize::Zeroizing;

/// An HMAC key that is shorter than this causes a warning, because it can be guessed. Standard
/// Webhooks asks for 24 to 64 bytes.
const SHORT_KEY_BYTES: usize = 16;

pub(crate) fn compile(context: &CompileContext<'_>, kind: SignatureType) -> Option<Box<dyn Check>> {
    let signature = context.scheme.signature.clone();
    if signature.is_empty() {
        context.error(
            "signature",
            "must name at least one selector for the signature",
        );
    }

    let format = format(context.scheme)
        .map_err(|message| context.error("format", message))
        .ok();
    let templates = context.scheme.signed.clone();
    let signature_any = context.scheme.signature_any;
    let accepts_hook0_v1 = context.scheme.hook0_v1;
    if accepts_hook0_v1 && kind != SignatureType::Hmac {
        // The signed text has no secret, so anybody could compute its plain hash.
        context.error("hook0_v1", "is only for type hmac");
    }
    let algorithm = algorithm(kind, context)?;

    check_templates(context, kind, &templates);
    check_time(context, &templates, format.as_ref());
    if context.scheme.id.is_empty() && signs_id(&templates) {
        context.error(
            "id",
            "`signed` contains {id}, so `id` must say where to find it",
        );
    }

    let require = context.scheme.require.iter();
    Some(Box::new(TemplateCheck {
        algorithm,
        signature,
        signature_any,
        format: format?,
        templates,
        accepts_hook0_v1: accepts_hook0_v1 && kind == SignatureType::Hmac,
        time: context.time.from.clone(),
        unit: context.time.unit,
        id: context.scheme.id.clone(),
        require: require
            .map(|rule| (rule.at.clone(), rule.equals.clone()))
            .collect(),
        address: context.address.clone(),
        secrets_are_newest_first: context.settings.secrets_are_newest_first,
        secret_endpoints: secret_endpoints(context),
    }))
}

fn secret_endpoints(context: &CompileContext<'_>) -> Vec<i64> {
    // Secrets that have an order are versions of one secret, and a renewal signs with the newer
    // ones too.
    if context.secrets.len() < 2 || context.settings.secrets_are_newest_first {
        return Vec::new();
    }

    let secrets = context.secrets.iter();
    secrets
        .map(|secret| endpoint_id(secret.expose_secret()))
        .collect()
}

/// The format of the signature header.
pub(crate) fn format(scheme: &SchemeSettings) -> Result<SignatureFormat, SettingsError> {
    let text = scheme.format.as_deref().unwrap_or(PLAIN_FORMAT);
    let format = SignatureFormat::parse(text, scheme.split, scheme.encoding)?;
    Ok(format
        .with_repetition(scheme.repeat_format)?
        .with_single_signature(scheme.single_signature))
}

/// The algorithm of this `type`, with its keys.
fn algorithm(kind: SignatureType, context: &CompileContext<'_>) -> Option<Algorithm> {
    let hash = context
        .scheme
        .algorithm
        .map_or(Some(Hash::default()), AlgorithmName::hash);
    let Some(hash) = hash else {
        context.error(
            "algorithm",
            "is for type jws; use sha1, sha256, sha384 or sha512",
        );
        return None;
    };
    let hash_name = hash.to_string().to_uppercase();

    let spec = &context.scheme.key;
    reject_wrong_key_kind(kind, context);
    if spec.encoding == KeyEncoding::Jwk {
        context.error("key", "`jwk` is for type jws");
        return None;
    }

    let not_public = || "is not a public key of this type".into();
    Some(match kind {
        SignatureType::Hmac => {
            let keys = context.keys(&spec.for_hmac(), |key| {
                if key.len() < SHORT_KEY_BYTES {
                    context
                        .report
                        .warn(format!("a secret is shorter than {SHORT_KEY_BYTES} bytes"));
                }
                Ok(SharedKey {
                    mac: MacKey::new(hash, &key),
                    secret: Zeroizing::default(),
                })
            });
            Algorithm::Shared {
                name: format!("HMAC-{hash_name}"),
                keys,
            }
        }
        SignatureType::Hash => {
            let keys = context.keys(spec, |secret| {
                Ok(SharedKey {
                    mac: MacKey::without_key(hash),
                    secret,
                })
            });
            Algorithm::Shared {
                name: format!("plain {hash_name}"),
                keys,
            }
        }
        SignatureType::Ed25519 => {
            Algorithm::Ed25519(context.keys(spec, |key| ed25519_key(&key).ok_or_else(not_public)))
        }
        SignatureType::EcdsaP256 => {
            Algorithm::EcdsaP256(context.keys(spec, |key| p256_key(&key).ok_or_else(not_public)))
        }
    })
}

/// Reports an error for a public key where a shared secret is needed, and vice versa.
///
/// If a public key were used as a shared secret, anyone could sign.
fn reject_wrong_key_kind(kind: SignatureType, context: &CompileContext<'_>) {
    let (wrong_prefix, message) = match kind {
        SignatureType::Hmac | SignatureType::Hash => (
            "whpk_",
            "is a public key (whpk_), which cannot be used as a shared secret",
        ),
        SignatureType::Ed25519 | SignatureType::EcdsaP256 => (
            "whsec_",
            "is a shared secret (whsec_), where a public key is needed",
        ),
    };

    for (number, secret) in context.secrets.iter().enumerate() {
        if secret.expose_secret().starts_with(wrong_prefix) {
            context.secret_error(number, message);
        }
    }
}

/// Reports templates that do not fit the scheme's type, or that need a URL which is not set.
fn check_templates(context: &CompileContext<'_>, kind: SignatureType, templates: &[Template]) {
    context.require("signed", "must define what is signed, such as \"{body}\"");

    for template in templates {
        let has_secret = template.contains(&TemplatePiece::Secret);
        if has_secret && kind != SignatureType::Hash {
            context.error("signed", "{secret} is only for type hash");
        }
        if !has_secret && kind == SignatureType::Hash {
            context.error("signed", "must contain {secret} for type hash");
        }

        if template.needs_url() && !context.address.is_known() {
            // A table with `only_if` is one version of a scheme. Its other versions may work
            // without the URL.
            if context.table.has("only_if") {
                context.report.warn(format!(
                    "public_url: {UNKNOWN_URL}; requests of this version are rejected"
                ));
            } else {
                context.report.error("public_url", UNKNOWN_URL);
            }
        }
    }
}

/// Reports a timestamp that cannot be found, or that is not signed.
fn check_time(
    context: &CompileContext<'_>,
    templates: &[Template],
    format: Option<&SignatureFormat>,
) {
    let has_timestamp = |template: &Template| template.contains(&TemplatePiece::Timestamp);

    match &context.time.from {
        TimeLocation::Nowhere if context.table.has("timestamp") => {
            context.error("timestamp.from", "must say where to find the timestamp");
        }
        TimeLocation::Nowhere => {
            if templates.iter().any(has_timestamp) || format.is_some_and(SignatureFormat::has_time)
            {
                context.error(
                    "timestamp",
                    "the scheme uses {timestamp}, so `timestamp.from` must say where to find it",
                );
            }
        }
        TimeLocation::Signature => {
            if format.is_some_and(|format| !format.has_time()) {
                context.error(
                    "timestamp.from",
                    "`signature` needs {timestamp} in `format`",
                );
            }
            if !templates.iter().all(has_timestamp) {
                context.error("timestamp", UNSIGNED_TIME);
            }
        }
        TimeLocation::Selectors(selectors) => {
            let is_signed = templates
                .iter()
                .all(|template| has_timestamp(template) || signs_time_field(template, selectors));
            if !is_signed {
                context.error("timestamp", UNSIGNED_TIME);
            }
        }
    }
}

const UNSIGNED_TIME: &str =
    "the timestamp is not signed, so anyone could forge it: add it to `signed`";

/// Whether the template signs the timestamp at these selectors without using `{timestamp}`, by
/// including its field or the whole body.
fn signs_time_field(template: &Template, selectors: &[Selector]) -> bool {
    !selectors.is_empty()
        && selectors.iter().all(|selector| {
            (selector.in_body() && template.covers_body())
                || template.fields().any(|field| field == selector)
        })
}
