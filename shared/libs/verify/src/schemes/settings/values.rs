//! Reads the values of a scheme's keys that have rules of their own.

use crate::Secret;
use crate::config::formats::{checked, entries, texts};
use crate::config::schema_transforms::words;
use crate::keys::key_set::KeySet;
use crate::keys::mac::Hash;
use crate::request::selector::{self, Selector};
use hooks_input::settings::Size;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::sync::Arc;

/// The values of `split`.
pub(super) const SEPARATORS: [&str; 3] = [" ", ",", ";"];

/// The value of `algorithm`: a hash for a signature type, or the algorithm of a token.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline, transform = words)]
pub(crate) enum AlgorithmName {
    Sha1,
    Sha256,
    Sha384,
    Sha512,
    #[serde(rename = "HS256")]
    Hs256,
    #[serde(rename = "ES256")]
    Es256,
    #[serde(rename = "RS256")]
    Rs256,
}

impl AlgorithmName {
    /// `None` for the algorithm of a token.
    pub(crate) fn hash(self) -> Option<Hash> {
        match self {
            Self::Sha1 => Some(Hash::Sha1),
            Self::Sha256 => Some(Hash::Sha256),
            Self::Sha384 => Some(Hash::Sha384),
            Self::Sha512 => Some(Hash::Sha512),
            Self::Hs256 | Self::Es256 | Self::Rs256 => None,
        }
    }
}

/// An environment of Plaid or the App Store. Apple's libraries know two more. They are not accepted
/// here, because those libraries check no signature for them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline, transform = words)]
pub(crate) enum Environment {
    #[default]
    Production,
    Sandbox,
}

/// A size in bytes, from a number or from a text such as `1MiB`.
#[derive(Deserialize, JsonSchema)]
#[serde(transparent)]
#[schemars(inline, description = "")]
pub(crate) struct BodySize(
    #[serde(deserialize_with = "size")]
    #[schemars(with = "Size<0>")]
    pub(crate) u64,
);

fn size<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    checked(from, "must be a size such as 1MiB", |value| match value {
        Value::String(text) => text
            .trim()
            .parse()
            .ok()
            .map(|bytesize::ByteSize(bytes)| bytes),
        other => other.as_u64(),
    })
}

pub(super) fn bundle_id<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
    let requirement = "must be a text without spaces, such as com.example.app";
    checked(from, requirement, |value| {
        let id = value.as_str()?;
        if id.is_empty() || id.contains(char::is_whitespace) {
            return None;
        }
        Some(id.to_owned())
    })
}

/// Reads the id from a number or a string, because forms and environment variables give strings.
pub(super) fn app_id<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    let requirement = "must be the app's Apple ID, a number";
    checked(from, requirement, |value| match value {
        Value::String(text) => text.parse().ok(),
        other => other.as_u64(),
    })
}

/// Reads the accepted values of a claim. An empty string or list is an error, because it would turn
/// the check off.
pub(super) fn parties<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    let requirement = "must be a string or a list of strings, and not empty";
    checked(from, requirement, |value| {
        let values = texts(value).filter(|values| !values.is_empty() && !values.contains(&""))?;
        Some(values.into_iter().map(str::to_owned).collect::<Vec<_>>())
    })
}

pub(super) fn key_set_url<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
    let requirement = "must be an https URL without a user or password";
    checked(from, requirement, |value| {
        let url = url::Url::parse(value.as_str()?).ok()?;
        if url.scheme() != "https" || !url.username().is_empty() || url.password().is_some() {
            return None;
        }
        Some(String::from(url))
    })
}

pub(super) fn key_set<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Arc<KeySet>>, D::Error> {
    let requirement = "must be a JWK Set, `{keys: […]}`, with an RSA key that has a `kid`";
    checked(from, requirement, |set| KeySet::parse(set).map(Arc::new))
}

pub(super) fn shared_keys<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Vec<(String, Secret)>, D::Error> {
    entries(from, |id, key| match key.as_str() {
        Some(key) if !key.is_empty() => Ok((id.to_owned(), Secret::from(key))),
        _ => Err(format!("the key `{id}` is empty").into()),
    })
}

pub(super) fn separator<'de, D: Deserializer<'de>>(from: D) -> Result<Option<char>, D::Error> {
    checked(from, r#"must be " ", "," or ";""#, |value| {
        let text = value.as_str().filter(|text| SEPARATORS.contains(text))?;
        text.chars().next()
    })
}

pub(super) fn token_lifetime<'de, D: Deserializer<'de>>(from: D) -> Result<Option<i64>, D::Error> {
    checked(from, "must be from 1 to 86400 seconds", |value| {
        value
            .as_i64()
            .filter(|seconds| (1..=86_400).contains(seconds))
    })
}

/// Reads `only_if`: selectors with the strings or numbers that they must find.
pub(super) fn conditions<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Vec<(Selector, String)>, D::Error> {
    entries(from, |selector, expected| {
        let text = selector::scalar(expected)
            .ok_or_else(|| format!("the value of `{selector}` must be a string"))?;
        let text = String::from_utf8_lossy(&text).into_owned();
        Ok((Selector::parse(selector)?, text))
    })
}
