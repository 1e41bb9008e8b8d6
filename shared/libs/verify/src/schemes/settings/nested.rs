//! The mappings inside a scheme. Their comments are the texts of the configuration reference.

use super::values::Environment;
use crate::Secret;
use crate::config::formats::{Locations, checked};
use crate::config::report::ValidationReport;
use crate::config::schema_transforms::without_null;
use crate::config::scheme_tree::Table;
use crate::keys::encoding::Encoding;
use crate::keys::mac::Hash;
use crate::request::selector::Selector;
use crate::schemes::timestamp::{TimeLocation, TimeUnit};
use hooks_input::settings::{Reader, SecretText};
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use time::Duration;

/// The largest limit that a table may set: about 300 years.
const MAX_LIMIT_SECONDS: f64 = 1e10;

/// Under `verifier.timestamp`. A `skew_window` on the source replaces `max_age` and `stale_after`.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "timestamp", title = "Signed timestamp", transform = without_null)]
#[schemars(extend("x-level" = "advanced"))]
pub(crate) struct TimestampSettings {
    /// Where the time is. `signature` means `{timestamp}` in `format`.
    #[serde(deserialize_with = "time_location")]
    #[schemars(with = "Locations")]
    pub(crate) from: TimeLocation,
    /// The format of the time.
    pub(crate) unit: TimeUnit,
    /// Rejects older requests. `null` means no limit.
    #[schemars(extend("x-otherwise" = "top-level `skew_window`"))]
    pub(crate) max_age: LimitSetting,
    /// Rejects requests that are further ahead. `null` means no limit.
    #[schemars(extend("x-otherwise" = "`max_age`"))]
    pub(crate) max_future: LimitSetting,
    /// Backfill skips events that are older than this or than `max_age`. With `null`, it skips
    /// none. If you set this key, ingest detects duplicates at least while a signature is valid,
    /// whatever `dedupe_window` is.
    #[schemars(extend("x-otherwise" = "`max_age`"))]
    pub(crate) stale_after: LimitSetting,
    /// The age that the provider's SDK accepts. Push-workers renew signatures before then.
    #[schemars(extend("x-otherwise" = "`stale_after` or `max_age`, if you set one"))]
    pub(crate) sdk_max_age: LimitSetting,
}

impl TimestampSettings {
    /// Reads only a table's `timestamp`, so that its other keys may have unresolved variables.
    /// Reports invalid keys, which count as missing.
    pub(crate) fn read(table: &Table, report: &ValidationReport) -> Option<Self> {
        let written = table.map.get("timestamp")?;
        let (settings, errors) = Reader::STRICT.read_all(written);
        report.errors_in(&table.key_path("timestamp"), errors);

        if !written.is_object() {
            return None;
        }
        Some(settings)
    }
}

fn time_location<'de, D: Deserializer<'de>>(from: D) -> Result<TimeLocation, D::Error> {
    match Vec::<String>::deserialize(from)?.as_slice() {
        [] => Ok(TimeLocation::Nowhere),
        [only] if only == "signature" => Ok(TimeLocation::Signature),
        texts => texts
            .iter()
            .map(|text| Selector::parse(text).map_err(D::Error::custom))
            .collect::<Result<_, _>>()
            .map(TimeLocation::Selectors),
    }
}

/// A time limit as a table sets it.
#[derive(Clone, Copy, Default)]
pub(crate) enum LimitSetting {
    /// The key is missing.
    #[default]
    Unset,
    /// The key is `null`.
    Unlimited,
    Limited(Duration),
}

impl<'de> Deserialize<'de> for LimitSetting {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let requirement = "must be a number of seconds, or null for no limit";
        checked(from, requirement, |value| match value.as_f64() {
            Some(seconds @ 0.0..=MAX_LIMIT_SECONDS) => {
                Some(Self::Limited(Duration::seconds_f64(seconds)))
            }
            None if value.is_null() => Some(Self::Unlimited),
            _ => None,
        })
    }
}

hooks_input::schema!(LimitSetting, "seconds", |_| {
    "title": "seconds or `null`",
    "type": ["number", "null"],
    "minimum": 0,
});

/// Under `verifier.body_hash`.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "body_hash", title = "Body digest in a token", transform = without_null)]
#[schemars(extend("x-level" = "advanced"))]
pub(crate) struct BodyHashSettings {
    /// The claim that holds the digest. Required.
    pub(crate) claim: Option<String>,
    /// The hash of the digest.
    pub(crate) algorithm: Hash,
    /// The encoding of the digest.
    #[schemars(extend("x-level" = "unstable"))]
    pub(crate) encoding: Encoding,
}

/// Under `verifier.key_api`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "key_api", title = "Plaid account")]
#[schemars(extend("x-level" = "advanced"))]
pub(crate) struct KeyApiSettings {
    /// The account's client id.
    pub(crate) client_id: String,
    /// The account's secret for this environment.
    #[schemars(with = "SecretText")]
    pub(crate) client_secret: Secret,
    /// The environment that sends the webhooks.
    #[serde(default)]
    pub(crate) environment: Environment,
}

/// A value that a request must contain.
#[derive(Deserialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct Requirement {
    /// The location of the value.
    #[schemars(with = "String")]
    pub(crate) at: Selector,
    /// The text that it must be.
    pub(crate) equals: String,
}
