//! The keys of a scheme. Their comments are the texts of the configuration reference.
//!
//! A [`Written`] key is read elsewhere: `preset` when the verifier is resolved to tables, and the
//! others once for the whole verifier.

mod nested;
mod type_keys;
mod values;

pub(crate) use nested::{BodyHashSettings, KeyApiSettings, LimitSetting, TimestampSettings};
pub(crate) use values::{AlgorithmName, BodySize, Environment};

use super::body_start::BodyStart;
use super::event_type::EventTypeLocation;
use super::template::Template;
use crate::config::formats::{Locations, Mapping, PresetSchema, Strings};
use crate::config::report::ValidationReport;
use crate::config::responses::{AckSettings, RejectSettings};
use crate::config::schema_transforms::{one_of, with_null};
use crate::config::scheme_tree::Table;
use crate::config::scheme_type::SchemeType;
use crate::handshake::HandshakeSettings;
use crate::keys::encoding::Encoding;
use crate::keys::key_set::KeySet;
use crate::keys::mac::Hash;
use crate::keys::spec::KeySpec;
use crate::request::public_url::PublicUrl;
use crate::request::selector::Selector;
use crate::{DuplicatePolicy, Secret, SettingsError, VerifierSettings};
use hooks_input::settings::{HttpUrl, Id, Reader, SecretText, Written};
use nested::Requirement;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Deserialize;
use serde_json::{Map, Value};
use std::sync::Arc;

/// The `format` of a header that has nothing but the signature.
pub(crate) const PLAIN_FORMAT: &str = "{sig}";

/// Under `sources.<name>.verifier`. A verifier is a preset's name, a mapping with the keys below, a
/// list of alternatives, or a [combination](#combined-verifiers). [Verifiers](verifiers.md)
/// explains them with examples. A mapping needs `preset` or `type`. With `preset`, the preset's
/// values replace the defaults below, and `null` removes one. "Signature types" are `hmac`, `hash`,
/// `ed25519` and `ecdsa_p256_sha256`.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "scheme", title = "Verifier", transform = with_null)]
#[schemars(extend("x-level" = "advanced"))]
#[schemars(extend("anyOf" = [{"required": ["preset"]}, {"required": ["type"]}]))]
pub(crate) struct SchemeSettings {
    /// The preset to start from, such as `paypal`. The other keys override its keys.
    pub(crate) preset: Written<PresetSchema>,
    /// The kind of check. `hash` is a plain digest, `token` a fixed value, and `basic` a user and
    /// password.
    #[schemars(schema_with = "type_names")]
    pub(crate) r#type: Option<SchemeType>,
    /// `paypal`: the id that PayPal shows for the webhook. The source's `secret` may hold it
    /// instead.
    #[schemars(with = "Strings")]
    pub(crate) webhook_id: Vec<String>,
    /// `sns`: the topics that may send. The source's secrets may hold them instead. One is
    /// required, because SNS signs for every AWS account.
    #[schemars(with = "Strings")]
    pub(crate) topic_arns: Vec<String>,
    /// `app_store`: the bundle id of your app. Required, because Apple signs for every developer
    /// with the same key.
    #[serde(deserialize_with = "values::bundle_id")]
    pub(crate) bundle_id: Option<String>,
    /// `app_store`: where the purchases are made. Required, because those in the sandbox are free.
    pub(crate) environment: Option<Environment>,
    /// `app_store`: the Apple ID of your app. Required in production, and not compared in the
    /// sandbox, which leaves it out.
    #[serde(deserialize_with = "values::app_id")]
    #[schemars(with = "Id")]
    pub(crate) app_id: Option<u64>,
    /// `jws`: the accepted values of the claim `aud`. Required for Google's tokens.
    #[serde(deserialize_with = "values::parties")]
    #[schemars(with = "Strings")]
    pub(crate) audience: Vec<String>,
    /// `jws`: the accepted values of the claim `email`, which must be verified. Required for
    /// Google's tokens, because Google signs any audience for any customer.
    #[serde(deserialize_with = "values::parties")]
    #[schemars(with = "Strings")]
    pub(crate) service_account: Vec<String>,
    /// `jws`: the accepted values of the claim `iss`.
    #[serde(deserialize_with = "values::parties")]
    #[schemars(with = "Strings", extend("x-level" = "unstable"))]
    pub(crate) issuer: Vec<String>,
    /// `jws` with `RS256`: the HTTPS address of the provider's
    /// [key set](verifiers.md#tokens-and-key-sets). A managed source cannot set it.
    #[serde(deserialize_with = "values::key_set_url")]
    #[schemars(with = "HttpUrl", extend("x-level" = "unstable"))]
    pub(crate) key_set_url: Option<String>,
    /// `jws` with `RS256`: the keys themselves, as a JWK Set.
    #[serde(deserialize_with = "values::key_set")]
    #[schemars(with = "Mapping", extend("x-otherwise" = "fetched from `key_set_url`"))]
    pub(crate) key_set: Option<Arc<KeySet>>,
    /// `paypal`, `sns`: the signing certificate in PEM format. `app_store`: a root that replaces
    /// Apple's, for tests.
    #[schemars(extend("x-otherwise" = "fetched from the provider"))]
    pub(crate) certificate: Option<String>,
    /// `braintree`: the public key, unless the secret is `public key|private key`.
    pub(crate) public_key: Option<String>,
    /// `twilio`: shared keys by their ids, besides or instead of the auth token.
    #[serde(deserialize_with = "values::shared_keys")]
    #[schemars(with = "Mapping")]
    pub(crate) shared_keys: Vec<(String, Secret)>,
    /// `jws`: the Plaid account from which keys are fetched.
    pub(crate) key_api: Option<KeyApiSettings>,
    /// `ip`: the addresses or ranges that may send. Required.
    #[schemars(with = "Strings")]
    pub(crate) allow: Vec<String>,
    /// `token`: where the token is. Required.
    #[schemars(with = "Locations")]
    pub(crate) from: Vec<Selector>,
    /// `token`, `jws`: the word before the token in a header, such as `Bearer`.
    pub(crate) prefix: Option<String>,
    /// Signature types, `jws`: where the signature is. Required. The first location that is present
    /// counts.
    #[schemars(with = "Locations")]
    pub(crate) signature: Vec<Selector>,
    /// Signature types: tries all locations of `signature`.
    pub(crate) signature_any: bool,
    /// Signature types: the [template](verifiers.md#templates) of the signed text, such as
    /// `{timestamp}.{body}`. Required. If you list several, one must match.
    #[schemars(with = "Strings")]
    pub(crate) signed: Vec<Template>,
    /// The hash of `hmac` and `hash`. `jws` requires `HS256`, `ES256` or `RS256`. A request never
    /// chooses the algorithm.
    #[schemars(extend("default" = Hash::default()))]
    pub(crate) algorithm: Option<AlgorithmName>,
    /// Signature types: the encoding of the signature.
    pub(crate) encoding: Encoding,
    /// Signature types: the text around the signature, such as `sha256={sig}`,
    /// `t={timestamp},v1={sig}` or `{timestamp},{sig}`. In `t={timestamp},v1={key_id}:{sig}`, the
    /// name of the key is skipped.
    #[schemars(extend("default" = PLAIN_FORMAT))]
    pub(crate) format: Option<String>,
    /// A regular expression for the start of a genuine body. Set it if the provider signs other
    /// texts with the same secret.
    #[schemars(with = "String", extend("x-otherwise" = "any body"))]
    pub(crate) body_begins: Option<BodyStart>,
    /// `hmac`: also accepts Hook0's signature `v1`, which covers the headers that the entry `h`
    /// names.
    #[schemars(extend("x-level" = "unstable"))]
    pub(crate) hook0_v1: bool,
    /// Signature types: the header repeats the whole format for each signature, with spaces
    /// between. The first timestamp counts.
    #[schemars(extend("x-level" = "unstable"))]
    pub(crate) repeat_format: bool,
    /// Signature types: the separator between entries.
    #[serde(deserialize_with = "values::separator")]
    #[schemars(schema_with = "separators", extend("x-otherwise" = "one entry"))]
    pub(crate) split: Option<char>,
    /// Signature types: the relay signs with only one secret, although `split` is set. For SDKs
    /// that read only one signature.
    pub(crate) single_signature: bool,
    /// Signature types: values that the request must contain besides the signature.
    #[schemars(title = "list of `{at, equals}`", extend("x-level" = "unstable"))]
    pub(crate) require: Vec<Requirement>,
    /// `jws`: claims that must have these values.
    #[schemars(with = "Mapping", extend("x-level" = "unstable"))]
    pub(crate) claims: Map<String, Value>,
    /// `jws`: the claim with the digest of the body.
    pub(crate) body_hash: Option<BodyHashSettings>,
    /// `jws`: treats the token as a credential although it has a `body_hash`. For handlers that
    /// don't check that digest.
    #[schemars(extend("x-level" = "unstable"))]
    pub(crate) mask_token: bool,
    /// `jws`: for how many seconds a token is valid that hooks signs, as in `hooksctl send`.
    #[serde(deserialize_with = "values::token_lifetime")]
    #[schemars(range(min = 1, max = 86_400))]
    #[schemars(extend("x-level" = "unstable", "x-otherwise" = "no `exp`"))]
    pub(crate) token_lifetime: Option<i64>,
    /// How the key is derived from the secret.
    #[schemars(extend("x-otherwise" = "the secret as written"))]
    pub(crate) key: KeySpec,
    /// The signed time and its limits.
    #[schemars(extend("x-otherwise" = "no time check"))]
    pub(crate) timestamp: Option<TimestampSettings>,
    /// Where the provider's id of the event is, by which
    /// [duplicates](../concepts/guarantees.md#providers-retries) are recognised.
    #[schemars(with = "Locations")]
    pub(crate) id: Vec<Selector>,
    /// Several values that together form the id.
    #[schemars(with = "Locations")]
    pub(crate) id_join: Vec<Selector>,
    /// The values that form the id if `id` or `id_join` finds none.
    #[schemars(with = "Locations")]
    pub(crate) id_join_fallback: Vec<Selector>,
    /// Makes the event type part of the id.
    #[schemars(extend("x-level" = "unstable"))]
    pub(crate) id_with_event_type: bool,
    /// Where the event's API version is. Requests that
    /// [differ in it](verifiers.md#one-id-for-several-events) are not duplicates.
    #[schemars(with = "Locations")]
    pub(crate) version: Vec<Selector>,
    /// Where the [event's type](verifiers.md#event-types) is.
    #[schemars(with = "Locations")]
    pub(crate) event_type: Vec<EventTypeLocation>,
    /// When a request with a known id is a duplicate: if its body matches, too, or always.
    /// `redelivery` is like `same_body`, but delivers a late duplicate again. `signed_body`
    /// [ignores the id](verifiers.md#signed-bodies). The default differs for
    /// [one-time tokens](verifiers.md#one-time-tokens).
    #[schemars(extend("default" = DuplicatePolicy::default()))]
    pub(crate) duplicates: Option<DuplicatePolicy>,
    /// Treats equal bodies as duplicates if there is no id. Every body must contain a unique value.
    pub(crate) unique_bodies: bool,
    /// A person waits for the response, as for a chat command. Ingest does not hold such a request
    /// in an outage.
    #[schemars(extend("x-level" = "unstable"))]
    pub(crate) interactive: bool,
    /// Like `interactive`, but only for requests without an id, such as Slack's slash commands.
    #[schemars(extend("x-level" = "unstable"))]
    pub(crate) interactive_without_id: bool,
    /// Locations and their values. This alternative applies only to requests that match.
    #[serde(deserialize_with = "values::conditions")]
    #[schemars(with = "Mapping")]
    pub(crate) only_if: Vec<(Selector, String)>,
    /// The handshakes with which the provider tests the URL.
    pub(crate) challenge: Vec<HandshakeSettings>,
    /// The URL that you entered at the provider.
    #[schemars(with = "HttpUrl", extend("x-otherwise" = "the source's `public_url`"))]
    pub(crate) url: Option<String>,
    /// A secret for only this part of the verifier.
    #[schemars(with = "SecretText", extend("x-otherwise" = "the source's"))]
    pub(crate) secret: Option<Vec<Secret>>,
    /// Several secrets for only this part of the verifier.
    #[schemars(with = "Strings", extend("x-otherwise" = "the source's"))]
    pub(crate) secrets: Option<Vec<Secret>>,
    /// Overrides the source's key of this name.
    #[schemars(with = "SecretText", extend("x-otherwise" = "the source's"))]
    pub(crate) verify_token: Option<Secret>,
    /// Overrides the source's `cloudevents_origins`.
    #[schemars(with = "Strings", extend("x-level" = "unstable", "x-otherwise" = "the source's"))]
    pub(crate) allowed_origins: Vec<String>,
    /// The largest body that the provider sends. The source's key overrides it.
    pub(crate) body_size_limit: Written<BodySize>,
    /// The response that the provider expects. The source's key overrides it.
    pub(crate) ack: Written<AckSettings>,
    /// The response to a rejected request. The source's key overrides it.
    pub(crate) reject: Written<RejectSettings>,
}

fn type_names(_: &mut SchemaGenerator) -> Schema {
    one_of(SchemeType::NAMES.map(|(name, _)| name))
}

fn separators(_: &mut SchemaGenerator) -> Schema {
    one_of(values::SEPARATORS)
}

impl SchemeSettings {
    /// Reads a table, and reports its invalid keys. They count as missing, so that a renewal
    /// survives a key from a newer build.
    ///
    /// Returns `None` for an error inside a nested mapping or list, because the scheme would mean
    /// something else without that whole value.
    pub(crate) fn read(table: &Table, report: &ValidationReport) -> Option<Self> {
        let own_keys = type_keys::without_foreign_keys(table, report);
        let (settings, mut errors) = Reader::STRICT.read_all(&Value::Object(own_keys));
        let has_nested_error = errors.iter().any(|error| !table.has(&error.field));
        for error in &mut errors {
            type_keys::offer_own_keys(error, table);
        }
        report.errors_in(&table.path, errors);

        if has_nested_error {
            return None;
        }
        Some(settings)
    }

    /// Reads the valid keys of a table that need not compile.
    pub(crate) fn valid_keys(table: &Table) -> Self {
        let (settings, _errors) = Reader::STRICT.read_all(&Value::Object(table.map.clone()));
        settings
    }

    /// The scheme's own secrets, or else the source's.
    pub(crate) fn secrets(&self, source: &VerifierSettings) -> Vec<Secret> {
        if self.secret.is_none() && self.secrets.is_none() {
            return source.secrets.clone();
        }

        let lists = self.secret.iter().chain(&self.secrets);
        lists.flatten().cloned().collect()
    }

    /// The public URL: the scheme's `url`, or else the source's `public_url`, or else a URL based
    /// on the relay's.
    pub(crate) fn address(&self, source: &VerifierSettings) -> Result<PublicUrl, SettingsError> {
        let url = self.url.as_deref().or(source.public_url.as_deref());
        PublicUrl::new(url, source.base_url.as_deref())
    }
}
