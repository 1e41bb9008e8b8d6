//! The values that a scheme's `type` can have in the configuration.

use crate::presets;
use hooks_input::settings::parsed;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// The verifier of a source whose events your own applications publish. It is not a preset, because
/// no provider sends these events.
pub(super) const PUBLISH: &str = "publish";

/// How a scheme authenticates a request. `docs/reference/verifiers.md` describes each type.
///
/// Always match this enum without a wildcard. The compiler then points out every rule that a new
/// type must define, such as where its requests have a credential.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SchemeType {
    Signature(SignatureType),
    Jws,
    Token,
    Basic,
    Adyen,
    AppStore,
    Braintree,
    Contentful,
    Ip,
    PayPal,
    Publish,
    Sns,
    Twilio,
}

/// The types whose signed text is defined by a template, the scheme's `signed`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SignatureType {
    Hmac,
    Hash,
    Ed25519,
    EcdsaP256,
}

impl SchemeType {
    /// Each type with its name in the configuration.
    pub(crate) const NAMES: [(&str, Self); 16] = [
        ("hmac", Self::Signature(SignatureType::Hmac)),
        ("hash", Self::Signature(SignatureType::Hash)),
        ("ed25519", Self::Signature(SignatureType::Ed25519)),
        (
            "ecdsa_p256_sha256",
            Self::Signature(SignatureType::EcdsaP256),
        ),
        ("jws", Self::Jws),
        ("token", Self::Token),
        ("basic", Self::Basic),
        ("ip", Self::Ip),
        ("adyen", Self::Adyen),
        ("app_store", Self::AppStore),
        ("braintree", Self::Braintree),
        ("contentful", Self::Contentful),
        ("paypal", Self::PayPal),
        ("sns", Self::Sns),
        ("twilio", Self::Twilio),
        (PUBLISH, Self::Publish),
    ];

    /// The type with this name in the configuration, if there is one.
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        let (_, scheme_type) = Self::NAMES.into_iter().find(|(other, _)| *other == name)?;
        Some(scheme_type)
    }

    /// As [`Self::from_name`], for the value of `type`.
    pub(crate) fn from_value(value: &Value) -> Option<Self> {
        Self::from_name(value.as_str()?)
    }
}

impl<'de> Deserialize<'de> for SchemeType {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        parsed(from, |name| {
            Self::from_name(name).ok_or_else(|| match presets::advice(name) {
                Some(advice) => format!("`{name}` is not a type of verifier; {advice}"),
                None => format!("`{name}` is not a type of verifier"),
            })
        })
    }
}
