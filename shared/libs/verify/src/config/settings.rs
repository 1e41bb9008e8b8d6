//! A source's settings for verification.

use crate::{KeyStore, Secret};
use ipnet::IpNet;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;

/// The settings of one source. `Default` is an empty scheme, which does not compile.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct VerifierSettings {
    /// The name of a preset, a table (which may extend a `preset`), a list of alternatives, or
    /// `{combine: all|any, of: […]}`.
    pub verifier: Value,
    /// The secrets, at most 10. A request may match any of them. Includes those that a provider
    /// sent in a handshake.
    pub secrets: Vec<Secret>,
    /// Whether `secrets` is the history of one rotated secret, newest first. Otherwise the secrets
    /// may be unrelated, such as one for live mode and one for test mode.
    pub secrets_are_newest_first: bool,
    /// The source's own limit on how far a signed time may be from now. Replaces the scheme's
    /// `max_age`, and also serves as `max_future` unless the scheme sets that. Seconds in JSON;
    /// zero means not set. If it is too low, late retries and senders with a wrong clock are
    /// rejected. If it is too high, a captured request can be replayed for that long.
    #[serde(deserialize_with = "seconds")]
    pub skew_window: Option<Duration>,
    /// The top-level `skew_window`, which is the time limit for schemes without a `max_age`. The
    /// default is 300 seconds.
    #[serde(deserialize_with = "seconds")]
    pub default_skew: Option<Duration>,
    /// For how long the source's events are stored. `None` means forever. A used one-time token is
    /// remembered only as long as its event.
    #[serde(skip)]
    pub retention: Option<Duration>,
    /// The source's full URL, as entered at the provider.
    pub public_url: Option<String>,
    /// Whether somebody who does not know the secret can change `public_url`. If so,
    /// [`crate::Renewer::sign`] refuses to sign that URL.
    pub public_url_is_editable: bool,
    /// The relay's URL. The request's path and query are appended.
    pub base_url: Option<String>,
    /// The token that the provider must send in an echo handshake (Meta).
    pub verify_token: Option<Secret>,
    /// Origins that may subscribe through the CloudEvents handshake. `*` allows any.
    pub cloudevents_origins: Vec<String>,
    /// Networks that a verifier of type `ip` accepts requests from.
    pub allow: Vec<IpNet>,
    /// Overrides the scheme's response to a stored event: `{status, content_type, body}`.
    pub ack: Option<Value>,
    /// Overrides the response to a rejected request: `{status, body}`. The default is 401.
    pub reject: Option<Value>,
    /// Whether the secret may be set later. If so, a scheme compiles without a secret; see
    /// [`crate::Verifier::needs_secret`].
    #[serde(skip)]
    pub secret_is_optional: bool,
    /// Until this time, a handshake may bring a new secret although the source already has one.
    #[serde(skip)]
    pub handshake_until: Option<OffsetDateTime>,
    /// The cache of public keys that were fetched from providers. If `None`, only configured keys
    /// are used.
    #[serde(skip)]
    pub keys: Option<Arc<KeyStore>>,
}

fn seconds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    let seconds = Option::<f64>::deserialize(deserializer)?;
    seconds
        .map(|seconds| Duration::try_from_secs_f64(seconds).map_err(D::Error::custom))
        .transpose()
}

impl VerifierSettings {
    /// All secrets in the settings: the source's, the `verify_token`, and those inside the
    /// verifier's tables.
    pub fn all_secrets(&self) -> Vec<Secret> {
        let mut secrets = self.secrets.clone();
        secrets.extend(self.verify_token.clone());
        collect_secrets(&self.verifier, &mut secrets);
        secrets
    }
}

/// Adds the secrets at any depth of a `verifier` value.
fn collect_secrets(value: &Value, secrets: &mut Vec<Secret>) {
    match value {
        Value::Array(list) => list.iter().for_each(|item| collect_secrets(item, secrets)),
        Value::Object(map) => {
            for (key, value) in map {
                match (key.as_str(), value) {
                    ("secret" | "secrets" | "verify_token", Value::String(text)) => {
                        secrets.push(Secret::from(text.as_str()));
                    }
                    ("secrets", Value::Array(list)) => {
                        secrets.extend(list.iter().filter_map(Value::as_str).map(Secret::from));
                    }
                    _ => collect_secrets(value, secrets),
                }
            }
        }
        _ => {}
    }
}
