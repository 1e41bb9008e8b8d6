//! What operators set on a subscription. The same struct is read from `hooks.yaml` and the
//! API, stored as columns of `subscriptions`, shown by the inspector, and used by the worker.
//!
//! Code that must handle every setting names all fields, without `..`, so that a new setting breaks
//! its build.

use super::alerts::AlertFormat;
use super::encrypted::{BasicAuth, EncryptedSetting, EncryptedSettings, Headers, OAuth2, Tls};
use super::{Debounce, OrderingKey, RetrySchedule, Timeout};
use crate::{OnFailure, SigningScheme};
use hooks_core::FieldError;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_input::body;
use postgres_types::{FromSql, Json, Type as SqlType};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::{
    ArrayBuilder, ObjectBuilder, OneOfBuilder, Schema, SchemaType, Type,
};
use utoipa::{PartialSchema, ToSchema};

/// The highest `rate`, in requests per second.
const MAX_RATE: f32 = 100_000.0;

/// The settings of a subscription. In a `PATCH` request, missing members stay as they are; null
/// removes an optional setting. Only administrators see `headers`, `basic_auth`, `oauth2`, `tls`
/// and `transform`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SubscriptionSettings {
    /// Unique. Derived from source and host if it is missing at creation.
    pub name: String,
    /// The URL of the receiver.
    pub url: String,
    /// Only matching events (docs/guides/filter.md): an object, or a string in the short
    /// form.
    #[schema(schema_with = filter_schema, required = false)]
    pub r#where: Option<Value>,
    /// `hooks`, `standard_webhooks`, or the preset in whose scheme requests are signed.
    #[schema(value_type = String)]
    pub signing: SigningScheme,
    /// Renew the provider's signature when it is too old for the provider's SDK. Only with
    /// `signing: hooks`.
    pub renew_signatures: bool,
    /// The maximum number of concurrent requests, 1 to 1,000. The relay starts with 10, and sends
    /// more only if the receiver keeps up.
    pub max_in_flight: i32,
    /// Requests per second.
    pub rate: Option<f32>,
    /// How long to wait for a response, from `1s` to what `push.lease` allows, which is `45s` by
    /// default. Without it, `push.attempt_timeout` applies, except that a new subscription whose
    /// signature is as short-lived as Paddle's gets `3s`.
    #[schema(value_type = Option<String>)]
    pub timeout: Option<Timeout>,
    /// Send one event at a time, in the order of the log.
    pub ordered: bool,
    /// Events with the same value of this field are sent one at a time, in the order of the log.
    #[schema(schema_with = ordering_key_schema, required = false)]
    pub ordering_key: Option<OrderingKey>,
    /// A delivery waits this long, from `1s` to `1h`, and a newer event with the same key replaces
    /// it. Replaced events are not sent. Without `ordering_key`, all events have one key. Not with
    /// `ordered`.
    #[schema(value_type = Option<String>)]
    pub debounce: Option<Debounce>,
    /// With `ordered`, `ordering_key` or `debounce`, once a delivery is given up: `continue` sends
    /// the next event, and `stop` disables the subscription.
    pub on_failure: OnFailure,
    /// Send the stored method instead of `POST`.
    pub preserve_method: bool,
    /// Send the source's credential, such as `X-Gitlab-Token`, and the headers `Authorization` and
    /// `Cookie`, too. The receiver can then forge this source's events.
    pub forward_credentials: bool,
    /// Send the headers that proxies in front of the relay have added, too, such as
    /// `X-Forwarded-For`.
    pub keep_proxy_headers: bool,
    /// Bytes of each response to store, at most 1,024.
    pub recorded_response_bytes: i32,
    /// Statuses that count as success besides 2xx, such as 302 for Google Apps Script. Redirects
    /// are never followed.
    #[serde(default)]
    pub success_statuses: Vec<u16>,
    /// The waits between attempts, as `{schedule: [5s, 1m, …]}`; the service's own schedule if it
    /// is missing.
    #[schema(value_type = Option<Object>)]
    pub retry: Option<Value>,
    /// Append the path after the source's name, and the query, of the provider's request to `url`.
    #[serde(default)]
    pub preserve_path: bool,
    /// Headers to add, by name: at most 32, with 8 KiB together. Responses show each value as
    /// `***`.
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    pub headers: Option<Headers>,
    /// The credentials for HTTP Basic authentication.
    pub basic_auth: Option<BasicAuth>,
    /// The OAuth2 client that gets a token for the requests.
    pub oauth2: Option<OAuth2>,
    /// The certificates for an https receiver.
    pub tls: Option<Tls>,
    /// JavaScript that defines `handler(webhook)` and changes each request. At most 64 KiB.
    pub transform: Option<String>,
    /// Only for `hooks.system`: the chat service for which alerts are written. `auto` detects it
    /// from `url`, and `json` sends the event unchanged.
    #[serde(default)]
    pub format: AlertFormat,
}

impl Default for SubscriptionSettings {
    fn default() -> Self {
        Self {
            name: String::new(),
            url: String::new(),
            r#where: None,
            signing: SigningScheme::Hooks,
            renew_signatures: true,
            max_in_flight: 256,
            rate: None,
            timeout: None,
            ordered: false,
            ordering_key: None,
            debounce: None,
            on_failure: OnFailure::Continue,
            preserve_method: false,
            forward_credentials: false,
            keep_proxy_headers: false,
            recorded_response_bytes: 0,
            success_statuses: Vec::new(),
            retry: None,
            preserve_path: false,
            headers: None,
            basic_auth: None,
            oauth2: None,
            tls: None,
            transform: None,
            format: AlertFormat::Auto,
        }
    }
}

/// The settings in a row of `subscriptions`, read from the output of `to_jsonb`. Columns that are
/// not settings are ignored, so that an older build works with a newer schema. An invalid value
/// causes no error, because one bad row must not make a query for all subscriptions fail. The
/// encrypted settings are not included: see [`SubscriptionSettings::with_encrypted`].
#[derive(Debug, Clone)]
pub struct StoredSettings {
    /// The settings, in which defaults replace the values that cannot be used.
    pub settings: SubscriptionSettings,
    /// The name of the first column whose value cannot be used.
    pub unusable: Option<String>,
}

impl StoredSettings {
    fn read(text: &str) -> Self {
        if let Ok(settings) = serde_json::from_str::<SubscriptionSettings>(text)
            && settings.has_valid_rate()
        {
            return Self {
                settings,
                unusable: None,
            };
        }
        Self::read_each_column(text)
    }

    /// Applies one column after the other to the defaults, to find the one that cannot be used.
    fn read_each_column(text: &str) -> Self {
        let columns: BTreeMap<String, &RawValue> = serde_json::from_str(text).unwrap_or_default();
        let mut stored = Self {
            settings: SubscriptionSettings::default(),
            unusable: None,
        };
        let Ok(Value::Object(defaults)) = serde_json::to_value(&stored.settings) else {
            return stored;
        };

        for (name, column) in columns {
            if !defaults.contains_key(&name) {
                continue;
            }

            if let Some(settings) = stored.settings.with_column(&name, column) {
                stored.settings = settings;
            } else if stored.unusable.is_none() {
                stored.unusable = Some(name);
            }
        }
        stored
    }
}

impl<'a> FromSql<'a> for StoredSettings {
    fn from_sql(
        kind: &SqlType,
        raw: &'a [u8],
    ) -> Result<Self, Box<dyn std::error::Error + Sync + Send>> {
        let Json(row) = Json::<Box<RawValue>>::from_sql(kind, raw)?;
        Ok(Self::read(row.get()))
    }

    fn accepts(kind: &SqlType) -> bool {
        <Json<Value> as FromSql>::accepts(kind)
    }
}

impl From<StoredSettings> for SubscriptionSettings {
    fn from(stored: StoredSettings) -> Self {
        stored.settings
    }
}

/// Builds the error for a value of the wrong type. For encrypted settings, it doesn't quote the
/// value, which may be a secret.
fn type_error(name: &str, error: &serde_json::Error) -> FieldError {
    match name.parse::<EncryptedSetting>() {
        Ok(setting) => FieldError::new(name, setting.type_error_message()),
        Err(_) => body::describe(name, error),
    }
}

impl SubscriptionSettings {
    /// Returns a copy with `changes` applied, which is a JSON object of new values by setting name.
    ///
    /// # Errors
    /// One error for each member of `changes` that is unknown or has the wrong type. Ranges are not
    /// checked: see [`Self::errors`].
    pub fn with(&self, changes: &Map<String, Value>) -> Result<Self, Vec<FieldError>> {
        self.apply_changes(changes, &[])
    }

    /// Returns a copy with the value of a stored column, or None if that value cannot be used.
    fn with_column(&self, name: &str, column: &RawValue) -> Option<Self> {
        let value = serde_json::from_str(column.get()).ok()?;
        let change = Map::from_iter([(name.to_owned(), value)]);
        self.with(&change).ok().filter(Self::has_valid_rate)
    }

    fn has_valid_rate(&self) -> bool {
        match self.rate {
            Some(rate) => rate > 0.0 && rate <= MAX_RATE,
            None => true,
        }
    }

    /// Applies each change separately, so that every invalid one gets its own error.
    ///
    /// `extra_names` are valid members that the caller has read already. The error for an unknown
    /// member lists them, too.
    fn apply_changes(
        &self,
        changes: &Map<String, Value>,
        extra_names: &[&str],
    ) -> Result<Self, Vec<FieldError>> {
        let mut settings = self.clone();
        let mut errors = Vec::new();

        for (name, value) in changes {
            let Ok(Value::Object(mut members)) = serde_json::to_value(&settings) else {
                continue;
            };
            let Some(member) = members.get_mut(name) else {
                let mut valid_names = extra_names.to_vec();
                valid_names.extend(members.keys().map(String::as_str));
                errors.push(body::unknown(name, &valid_names));
                continue;
            };

            *member = value.clone();
            match serde_json::from_value(Value::Object(members)) {
                Ok(changed) => settings = changed,
                Err(error) => errors.push(type_error(name, &error)),
            }
        }

        if errors.is_empty() {
            Ok(settings)
        } else {
            Err(errors)
        }
    }

    /// Returns a copy of the settings that are stored encrypted.
    pub fn encrypted(&self) -> EncryptedSettings {
        let Self {
            headers,
            basic_auth,
            oauth2,
            tls,
            transform,
            ..
        } = self.clone();

        EncryptedSettings {
            headers,
            basic_auth,
            oauth2,
            tls,
            transform,
        }
    }

    /// Replaces all settings that are stored encrypted.
    pub fn with_encrypted(self, encrypted: EncryptedSettings) -> Self {
        let EncryptedSettings {
            headers,
            basic_auth,
            oauth2,
            tls,
            transform,
        } = encrypted;

        Self {
            headers,
            basic_auth,
            oauth2,
            tls,
            transform,
            ..self
        }
    }

    /// Returns the format in which alerts are sent, which is never `auto`. Returns None for a
    /// source other than `hooks.system`, or if a script builds the request. `self` must have the
    /// unmasked URL and the encrypted settings.
    pub fn alert_format(&self, source: &str) -> Option<AlertFormat> {
        if source != SYSTEM_SOURCE || self.transform.is_some() {
            return None;
        }

        match self.format {
            AlertFormat::Auto => Some(AlertFormat::detect(&self.url).unwrap_or(AlertFormat::Json)),
            format => Some(format),
        }
    }

    /// Whether the URL may be a chat service's webhook. The path of such a URL must be hidden,
    /// because anybody who knows it can post to the chat. This is not limited to `hooks.system`,
    /// because a script lets any source send to a chat.
    pub fn may_be_chat(&self, source: &str) -> bool {
        source == SYSTEM_SOURCE || AlertFormat::detect(&self.url).is_some()
    }

    /// Rejects a `format` that would have no effect.
    pub fn format_error(&self, source: &str) -> Option<FieldError> {
        if self.format == AlertFormat::Auto || self.alert_format(source).is_some() {
            return None;
        }

        let message = match source {
            SYSTEM_SOURCE => "cannot be combined with a script: remove the script, or use `auto`",
            _ => "applies only to the source hooks.system: use a script to change other events",
        };
        Some(FieldError::new("format", message))
    }

    /// Whether an event may have to wait for an earlier one.
    pub fn keeps_order(&self) -> bool {
        self.ordered || self.has_keys()
    }

    /// Whether the subscription's deliveries have ordering keys: see [`crate::KeyRule`].
    pub fn has_keys(&self) -> bool {
        self.ordering_key.is_some() || self.debounce.is_some()
    }

    /// Returns an error for each invalid setting. It doesn't check whether the URLs' addresses are
    /// allowed, nor the content of `tls` or the syntax of the script.
    pub fn errors(&self) -> Vec<FieldError> {
        let Self {
            name,
            url,
            r#where,
            signing,
            max_in_flight,
            recorded_response_bytes,
            success_statuses,
            retry,
            ordered,
            ordering_key,
            debounce,
            // Checked by `has_valid_rate`.
            rate: _,
            // Every value is valid.
            renew_signatures: _,
            on_failure: _,
            preserve_method: _,
            forward_credentials: _,
            keep_proxy_headers: _,
            preserve_path: _,
            // Checked as `self.encrypted()`.
            headers: _,
            basic_auth: _,
            oauth2: _,
            tls: _,
            transform: _,
            // Depends on the lease: see `TimeLimits::timeout_error`.
            timeout: _,
            // Depends on the source: see `format_error`.
            format: _,
        } = self;

        let mut errors = Vec::new();
        let mut reject =
            |field: &str, error: FieldError| errors.push(FieldError::new(field, error));

        if let Err(error) = check_name(name) {
            reject("name", error);
        }
        if let Err(error) = signing.check() {
            reject("signing", error);
        }

        if !(1..=1000).contains(max_in_flight) {
            reject("max_in_flight", "must be from 1 to 1000".into());
        }
        if !self.has_valid_rate() {
            let message = "must be above 0 and at most 100000 requests per second";
            reject("rate", message.into());
        }

        if let Some(key) = ordering_key {
            if let Err(error) = key.check() {
                reject("ordering_key", error);
            }
            if *ordered {
                let message = "cannot be combined with `ordered`: turn off one of them";
                reject("ordering_key", message.into());
            }
        }

        if let Some(period) = debounce {
            if let Err(error) = period.check() {
                reject("debounce", error);
            }
            if *ordered {
                let message = "cannot be combined with `ordered`: choose `ordered` to send every \
                               event, or `debounce` to send only the newest";
                reject("debounce", message.into());
            }
        }

        if !(0..=1024).contains(recorded_response_bytes) {
            reject(
                "recorded_response_bytes",
                "must be from 0 to 1024 bytes".into(),
            );
        }
        let is_status = |status: &u16| (200..600).contains(status);
        if success_statuses.len() > 32 || !success_statuses.iter().all(is_status) {
            let message = "must be at most 32 statuses from 200 to 599";
            reject("success_statuses", message.into());
        }

        if let Some(retry) = retry
            && let Err(error) = RetrySchedule::from_value(retry)
        {
            let path = format!("retry.{}", error.field);
            reject(path.trim_end_matches('.'), error.message.into());
        }

        if let Some(filter) = r#where {
            if has_nul(filter) {
                reject("where", "must not contain the character U+0000".into());
            }
            for (path, problem) in hooks_filter::check_setting(filter) {
                errors.push(FieldError::new(&path, problem));
            }
        }

        errors.extend(self.encrypted().errors(url, signing));
        errors
    }
}

/// Checks the name of a subscription, which commands take in place of its id.
fn check_name(name: &str) -> Result<(), FieldError> {
    if name.starts_with('-') {
        return Err("must not begin with `-`, because commands would read it as an option".into());
    }
    if name.starts_with("sub_") {
        return Err("must not begin with `sub_`, because commands would read it as an id".into());
    }
    hooks_input::name::check(name)
}

fn filter_schema() -> Schema {
    let types = SchemaType::from_iter([Type::Object, Type::String, Type::Null]);
    let about = "Only events that match this filter, such as \
                 `{\"type\": \"push\", \"body\": {\"amount\": {\"$gte\": 1000}}}` or, \
                 in the short form, `type=push amount>=1000`.";

    ObjectBuilder::new()
        .schema_type(types)
        .description(Some(about))
        .into()
}

fn ordering_key_schema() -> Schema {
    let of_type = |kind| ObjectBuilder::new().schema_type(kind);
    let list = ArrayBuilder::new().items(of_type(Type::String));
    let about = "Events with the same value of this field, such as `data.object.customer`, are \
                 sent one at a time, in order. In a list of up to four fields, the first that has \
                 a value decides. Not with `ordered`.";

    OneOfBuilder::new()
        .item(of_type(Type::String))
        .item(list)
        .item(of_type(Type::Null))
        .description(Some(about))
        .into()
}

/// Whether a value contains U+0000, which PostgreSQL cannot store.
fn has_nul(value: &Value) -> bool {
    match value {
        Value::String(text) => text.contains('\0'),
        Value::Array(values) => values.iter().any(has_nul),
        Value::Object(members) => members
            .iter()
            .any(|(name, value)| name.contains('\0') || has_nul(value)),
        _ => false,
    }
}

/// A subscription to create.
#[derive(derive_more::Debug, Clone, PartialEq, Serialize, ToSchema)]
pub struct NewSubscription {
    /// The name of the source whose events are sent.
    pub source: String,
    #[expect(missing_docs, reason = "a docstring would corrupt the inlined schema")]
    #[schema(inline, required = false)]
    pub start: StartPosition,
    /// The signing secret; generated if it is missing.
    #[serde(skip_serializing_if = "always_skip")]
    #[schema(write_only)]
    #[debug(skip)]
    pub secret: Option<String>,
    /// Set by `hooksctl subscriptions apply`, whose `--prune` deletes only such subscriptions.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub declared: bool,
    /// The settings, which can be changed later.
    #[serde(flatten)]
    pub settings: SubscriptionSettings,
}

/// Keeps a secret from being serialized. `skip_serializing` would also hide the member from the
/// API's description.
fn always_skip(_: &Option<String>) -> bool {
    true
}

impl NewSubscription {
    /// Creates a subscription with default settings.
    pub fn new(name: &str, source: &str, url: &str) -> Self {
        let settings = SubscriptionSettings {
            name: name.to_owned(),
            url: url.to_owned(),
            ..SubscriptionSettings::default()
        };

        Self {
            source: source.to_owned(),
            start: StartPosition::Latest,
            secret: None,
            declared: false,
            settings,
        }
    }

    /// Reads a subscription from the JSON object in an API request, or from its entry in
    /// `hooks.yaml`.
    ///
    /// # Errors
    /// One error for each member that is missing, unknown or has the wrong type. Ranges are not
    /// checked: see [`Self::errors`].
    pub fn read(mut members: Map<String, Value>) -> Result<Self, Vec<FieldError>> {
        let mut errors = Vec::new();
        let source = take(&mut members, "source", &mut errors);
        let start = take(&mut members, "start", &mut errors);
        let secret = take(&mut members, "secret", &mut errors);
        let declared = take(&mut members, "declared", &mut errors).unwrap_or(false);

        // Don't report the source as missing if it was already reported as invalid.
        if source.is_none() && !errors.iter().any(|error| error.field == "source") {
            errors.push(body::missing("source"));
        }
        if !members.contains_key("url") {
            errors.push(body::missing("url"));
        }

        let extra_names = ["source", "start", "secret", "declared"];
        let settings = match SubscriptionSettings::default().apply_changes(&members, &extra_names) {
            Ok(settings) => settings,
            Err(setting_errors) => {
                errors.extend(setting_errors);
                return Err(errors);
            }
        };

        match source {
            Some(source) if errors.is_empty() => Ok(Self {
                source,
                start: start.unwrap_or_default(),
                secret,
                declared,
                settings,
            }),
            _ => Err(errors),
        }
    }

    /// Returns the errors of [`SubscriptionSettings::errors`], and checks `format` and the secret
    /// too.
    pub fn errors(&self) -> Vec<FieldError> {
        let mut errors = self.settings.errors();
        errors.extend(self.settings.format_error(&self.source));

        if let Some(secret) = &self.secret
            && !is_valid_secret(secret)
        {
            errors.push(FieldError::new(
                "secret",
                "must be 16 to 512 printable ASCII characters without spaces",
            ));
        }
        errors
    }
}

fn is_valid_secret(secret: &str) -> bool {
    (16..=512).contains(&secret.len()) && secret.chars().all(|c| c.is_ascii_graphic())
}

/// Defaults `signing` to Standard Webhooks if the source `is_published`, which means that your own
/// applications publish its events. Receivers can verify that scheme with the official libraries.
pub fn sign_by_default(members: &mut Map<String, Value>, is_published: bool) {
    let has_scheme = members
        .get("signing")
        .and_then(Value::as_str)
        .is_some_and(|text| !text.is_empty());
    if is_published && !has_scheme {
        let scheme = SigningScheme::StandardWebhooks;
        members.insert("signing".to_owned(), scheme.as_str().into());
    }
}

/// Removes and reads a member. Returns None if it is missing, null or invalid.
fn take<T: serde::de::DeserializeOwned>(
    members: &mut Map<String, Value>,
    name: &str,
    errors: &mut Vec<FieldError>,
) -> Option<T> {
    match body::take::<Option<T>>(members, name) {
        Ok(member) => member.flatten(),
        Err(error) => {
            errors.push(error);
            None
        }
    }
}

/// Where a new subscription begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum StartPosition {
    /// After the newest event.
    #[default]
    Latest,
    /// After this sequence; 0 is the oldest stored event.
    After(i64),
}

impl<'de> Deserialize<'de> for StartPosition {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        use serde::de::Error;

        let value = Value::deserialize(deserializer)?;
        if value == "latest" {
            return Ok(StartPosition::Latest);
        }

        match value.as_i64() {
            Some(sequence) if sequence >= 0 => Ok(StartPosition::After(sequence)),
            _ => Err(D::Error::custom("must be `latest` or a sequence number")),
        }
    }
}

impl Serialize for StartPosition {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            StartPosition::Latest => serializer.serialize_str("latest"),
            StartPosition::After(sequence) => serializer.serialize_i64(*sequence),
        }
    }
}

impl PartialSchema for StartPosition {
    fn schema() -> RefOr<Schema> {
        let latest = ObjectBuilder::new()
            .schema_type(Type::String)
            .enum_values(Some(["latest"]));
        let after = ObjectBuilder::new()
            .schema_type(Type::Integer)
            .minimum(Some(0));
        let about = "`latest` (the default): only new events. A sequence: the events after it; 0 \
                     means all that are stored.";

        OneOfBuilder::new()
            .item(latest)
            .item(after)
            .description(Some(about))
            .into()
    }
}

impl ToSchema for StartPosition {}

#[cfg(test)]
mod tests;
