//! A request recorded as JSON, with the settings needed to verify it again. Test vectors and the
//! input of `hooksctl sources explain` have this format.
//!
//! - The request: `method`, `url`, `headers` (a list of pairs), `body_base64` and `remote_addr`.
//! - The settings: `provider` or `config`, `secret` or `secrets`, `tolerance`, `max_future`,
//!   `public_key`, `verify_token`, `cert_pem`, `cloudevents_origins` and `allow`.
//! - The time to verify at: `now`.

use super::{Header, public_url};
use crate::Request;
use crate::config::scheme_tree;
use crate::config::settings::VerifierSettings;
use crate::keys::encoding::Encoding;
use crate::schemes::special::network;
use crate::{RecordError, Secret};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::net::{IpAddr, SocketAddr};
use time::OffsetDateTime;

/// A bound on `now`, in seconds before or after 1970. Every valid date is within it.
const MAX_UNIX_SECONDS: f64 = 1e12;
const NANOSECONDS_PER_SECOND: f64 = 1e9;

/// A request recorded as JSON, with the settings needed to verify it again. The fields are the JSON
/// keys.
#[derive(Debug, Clone, Deserialize)]
pub struct RecordedRequest {
    /// The HTTP method. The default is `POST`.
    #[serde(default = "post")]
    pub method: String,
    /// The public URL, or only path and query.
    pub url: Option<String>,
    /// The headers' names and values, in the order received.
    #[serde(default)]
    pub headers: Vec<(String, String)>,
    /// The body in standard base64.
    #[serde(default)]
    pub body_base64: String,
    /// The name of a preset. Ignored if there is a `config`.
    pub provider: Option<String>,
    /// A verifier, as in [`VerifierSettings::verifier`].
    pub config: Option<Value>,
    /// The secret, if there is just one. Ignored if there are `secrets`.
    pub secret: Option<String>,
    /// See [`VerifierSettings::secrets`].
    pub secrets: Option<Vec<String>>,
    /// The time to verify at, in seconds since 1970.
    pub now: Option<f64>,
    /// The maximum age in seconds, or `null` for no limit. The default is the scheme's.
    #[serde(default, deserialize_with = "keep_null")]
    pub tolerance: Option<Value>,
    /// How many seconds the signed time may be ahead, or `null` for no limit. The default is
    /// `tolerance`.
    #[serde(default, deserialize_with = "keep_null")]
    pub max_future: Option<Value>,
    /// Overrides the verifier's `public_key` (Braintree).
    pub public_key: Option<String>,
    /// See [`VerifierSettings::verify_token`].
    pub verify_token: Option<String>,
    /// The provider's certificate, so that none is fetched (SNS, PayPal).
    pub cert_pem: Option<String>,
    /// See [`VerifierSettings::cloudevents_origins`].
    #[serde(default)]
    pub cloudevents_origins: Vec<String>,
    /// The allowed IP addresses and networks; see [`VerifierSettings::allow`].
    #[serde(default)]
    pub allow: Vec<String>,
    /// The sender's IP address. The record may add a port.
    #[serde(default, deserialize_with = "sender")]
    pub remote_addr: Option<IpAddr>,
}

fn post() -> String {
    "POST".into()
}

/// Reads the sender's IP address, with or without a port. Anything else counts as unknown.
fn sender<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<IpAddr>, D::Error> {
    let text: Option<String> = Option::deserialize(deserializer)?;
    let text = text.as_deref().map(str::trim).unwrap_or_default();

    if let Ok(address) = text.parse::<IpAddr>() {
        return Ok(Some(address));
    }
    Ok(text.parse::<SocketAddr>().ok().map(|socket| socket.ip()))
}

/// Replaces keys of a verifier. Nested tables are merged key by key.
fn with_overrides(verifier: &Value, keys: Map<String, Value>) -> Value {
    let mut table = match verifier {
        Value::Object(table) => table.clone(),
        Value::String(name) if !keys.is_empty() => Map::from_iter([("preset".into(), json!(name))]),
        other => return other.clone(),
    };

    crate::presets::override_keys(&mut table, &keys);
    Value::Object(table)
}

/// Distinguishes `null` from a missing key.
fn keep_null<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<Value>, D::Error> {
    Value::deserialize(deserializer).map(Some)
}

/// A [`Request`] that owns its data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnedRequest {
    /// See [`Request::method`].
    pub method: String,
    /// See [`Request::target`].
    pub target: String,
    /// See [`Request::headers`].
    pub headers: Vec<Header>,
    /// See [`Request::body`].
    pub body: Vec<u8>,
    /// See [`Request::remote_addr`].
    pub remote_addr: Option<IpAddr>,
}

impl OwnedRequest {
    /// Borrows the request for verification.
    pub fn as_request(&self) -> Request<'_> {
        Request {
            method: &self.method,
            target: &self.target,
            headers: &self.headers,
            body: &self.body,
            remote_addr: self.remote_addr,
        }
    }
}

impl RecordedRequest {
    /// Parses a record.
    ///
    /// # Errors
    /// Names the invalid key, but never its value, which may be a secret.
    pub fn read(text: &[u8]) -> Result<Self, RecordError> {
        let value: Value = serde_json::from_slice(text).map_err(RecordError::NotJson)?;
        let Value::Object(mut record) = value else {
            return Err(RecordError::NotAnObject);
        };

        // `null` means no limit for these two, and is the same as a missing key for all others.
        record.retain(|key, value| {
            !value.is_null() || matches!(key.as_str(), "tolerance" | "max_future")
        });

        // Try each key by itself, because serde's error would quote the value.
        for (key, value) in &record {
            if Self::deserialize(json!({key: value})).is_err() {
                let expected = match key.as_str() {
                    "headers" => "a list of pairs of texts, [[name, value], …]",
                    "secrets" | "cloudevents_origins" | "allow" => "a list of strings",
                    "now" => "a number of seconds since 1970",
                    _ => "a string",
                };
                return Err(RecordError::WrongType {
                    key: key.clone(),
                    expected,
                });
            }
        }

        let recorded =
            Self::deserialize(Value::Object(record)).map_err(|_| RecordError::InvalidKeys)?;
        if recorded.now.is_some() && recorded.timestamp().is_none() {
            return Err(RecordError::TimeOutOfRange);
        }
        Ok(recorded)
    }

    /// The request, without the settings.
    ///
    /// # Errors
    /// When the body is not base64.
    pub fn request(&self) -> Result<OwnedRequest, RecordError> {
        let body = Encoding::Base64
            .decode(self.body_base64.as_bytes())
            .ok_or(RecordError::InvalidBody)?;

        let bytes = |text: &str| text.as_bytes().to_vec();
        Ok(OwnedRequest {
            method: self.method.clone(),
            target: self
                .address()
                .map_or("/", public_url::path_and_query)
                .to_owned(),
            headers: self
                .headers
                .iter()
                .map(|(name, value)| (bytes(name), bytes(value)))
                .collect(),
            body,
            remote_addr: self.remote_addr,
        })
    }

    /// The URL without its fragment, which clients never send.
    fn address(&self) -> Option<&str> {
        self.url.as_deref().and_then(|url| url.split('#').next())
    }

    /// The time to verify at, if the record has one.
    pub fn timestamp(&self) -> Option<OffsetDateTime> {
        let seconds = self.now.filter(|now| now.abs() < MAX_UNIX_SECONDS)?;
        let nanos = seconds * NANOSECONDS_PER_SECOND;
        OffsetDateTime::from_unix_timestamp_nanos(nanos as i128).ok()
    }

    /// The settings that the record contains.
    pub fn settings(&self) -> VerifierSettings {
        VerifierSettings {
            verifier: self.verifier(),
            secrets: self.secrets(),
            public_url: self
                .address()
                .filter(|url| url.contains("://") && !url.starts_with('/'))
                .map(str::to_owned),
            verify_token: self.verify_token.as_deref().map(Secret::from),
            cloudevents_origins: self.cloudevents_origins.clone(),
            allow: self
                .allow
                .iter()
                .filter_map(|text| network(text).ok())
                .collect(),
            ..VerifierSettings::default()
        }
    }

    /// The record's secrets.
    ///
    /// If all secrets are empty, the source counts as having none yet. An empty secret beside
    /// others stays in the list, so that the verifier reports it.
    fn secrets(&self) -> Vec<Secret> {
        let texts = self.secrets.as_deref().unwrap_or(self.secret.as_slice());
        if texts.iter().all(String::is_empty) {
            return Vec::new();
        }

        texts
            .iter()
            .map(|text| Secret::from(text.as_str()))
            .collect()
    }

    /// The record's `config`, or else its `provider`, with the record's other settings applied.
    fn verifier(&self) -> Value {
        let verifier = match (&self.config, &self.provider) {
            // For a list of alternatives, apply only the time limits. It would be unclear which
            // alternative the record's other settings are meant for.
            (Some(Value::Array(alternatives)), _) => {
                return alternatives
                    .iter()
                    .map(|alternative| with_overrides(alternative, self.time_limits(alternative)))
                    .collect();
            }
            (Some(config), _) => config.clone(),
            (None, Some(provider)) => json!({"preset": provider}),
            (None, None) => return Value::Null,
        };

        let mut keys = self.time_limits(&verifier);
        if let Some(key) = &self.public_key {
            keys.insert("public_key".into(), json!(key));
        }
        if let Some(pem) = &self.cert_pem {
            keys.insert("certificate".into(), json!(pem));
        }

        // Passes an invalid list on to the verifier, which reports the error.
        if self.allow.iter().any(|text| network(text).is_err()) {
            keys.insert("allow".into(), json!(self.allow));
        }

        with_overrides(&verifier, keys)
    }

    /// The record's time limits, as overrides for the verifier. Empty if the verifier has no
    /// timestamp.
    fn time_limits(&self, verifier: &Value) -> Map<String, Value> {
        let mut limits = Map::new();
        if let Some(max_age) = &self.tolerance {
            limits.insert("max_age".into(), max_age.clone());
        }
        if let Some(max_future) = self.max_future.as_ref().or(self.tolerance.as_ref()) {
            limits.insert("max_future".into(), max_future.clone());
        }

        let has_time = scheme_tree::tables(verifier)
            .iter()
            .any(|table| table.map.contains_key("timestamp"));
        if !has_time || limits.is_empty() {
            return Map::new();
        }

        Map::from_iter([("timestamp".to_owned(), limits.into())])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_names_the_key_but_not_the_value() {
        for (record, message) in [
            (
                json!({"secrets": "topsecret"}),
                "`secrets` must be a list of strings",
            ),
            (
                json!({"method": "POST", "secret": {"x": "topsecret"}}),
                "`secret` must be a string",
            ),
            (
                json!({"headers": [["topsecret"]]}),
                "`headers` must be a list of pairs of texts, [[name, value], …]",
            ),
            (json!({"now": 1e300}), "`now` is out of range"),
            (json!([]), "must be one JSON object"),
        ] {
            let error = RecordedRequest::read(record.to_string().as_bytes()).unwrap_err();

            assert_eq!(error.to_string(), message, "{record}");
        }

        assert!(
            RecordedRequest::read(b"{")
                .unwrap_err()
                .to_string()
                .starts_with("not JSON: ")
        );
        assert!(RecordedRequest::read(br#"{"method": null, "more": 1}"#).is_ok());
    }

    /// The verifier of a record that has this `config`, and three settings next to it.
    fn verifier(config: Value) -> Value {
        let mut record = json!({"public_key": "p", "cert_pem": "c", "tolerance": 10});
        record["config"] = config;

        let recorded = RecordedRequest::read(record.to_string().as_bytes()).unwrap();
        recorded.settings().verifier
    }

    #[test]
    fn settings_next_to_the_verifier_apply_to_all_its_forms() {
        let limits = json!({"max_age": 10, "max_future": 10});
        let whole =
            json!({"preset": "stripe", "public_key": "p", "certificate": "c", "timestamp": limits});

        assert_eq!(verifier(json!("stripe")), whole);
        assert_eq!(verifier(json!({"preset": "stripe"})), whole);
        assert_eq!(
            verifier(json!(["stripe", "github"])),
            json!([{"preset": "stripe", "timestamp": limits}, "github"])
        );
    }
}
