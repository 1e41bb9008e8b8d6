//! Requests that create and change *managed* sources. These are stored in the database instead of
//! hooks.yaml, so changing them needs no reload of that file.

use super::Source;
use hooks_core::FieldError;
use hooks_input::body::{missing, take, unknown};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};
use utoipa::ToSchema;

/// How long the previous secrets stay valid by default, in seconds: one day, as for
/// subscriptions.
pub const DEFAULT_OVERLAP_SECONDS: u32 = 86_400;

/// The source settings that are allowed only in hooks.yaml, because they name files or further
/// credentials.
const FILE_ONLY: [&str; 2] = ["secret_file", "secrets"];

/// Defines [`SourceSettings`] and its parser from one list.
macro_rules! source_settings {
    ($($(#[$about:meta])* $name:ident: $type:ty,)+) => {
        /// The settings of a managed source, with the names, defaults and checks of hooks.yaml. In
        /// a request, a missing member keeps its value, and null restores the default. A response
        /// has only the settings that were set.
        // `None` is a missing member, and `Some(None)` is null.
        #[derive(Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
        pub struct SourceSettings {
            $(
                #[serde(default, deserialize_with = "nullable_member")]
                #[serde(skip_serializing_if = "Option::is_none")]
                #[schema(value_type = Option<$type>)]
                $(#[$about])*
                pub $name: Option<Option<$type>>,
            )+
        }

        impl SourceSettings {
            /// The names of all settings.
            pub const NAMES: &[&str] = &[$(stringify!($name)),+];

            /// Reads the members of a request. Only their types are checked.
            ///
            /// # Errors
            /// Names a member that is unknown or has the wrong type, without its value.
            pub fn parse(mut members: Map<String, Value>) -> Result<Self, FieldError> {
                check_names(&members, &[], Self::NAMES)?;
                Ok(Self { $($name: take(&mut members, stringify!($name))?),+ })
            }
        }
    };
}

source_settings! {
    /// The name of a preset such as `github`, a mapping that describes a scheme, or a list of them.
    /// Required for a new source. The source's secret, `verify_token` and `recover` are bound to
    /// it, so a change needs them again, or `erase_secrets`.
    verifier: Value,
    /// How long events are stored, such as `7d`, `6mo` or `forever`. The unit `m` is refused,
    /// because it can mean months or minutes. A shorter retention also expires stored events.
    retention: String,
    /// How long a repeated event counts as a duplicate, such as `24h` or `off`.
    dedupe_window: String,
    /// How far a signed time may differ from the relay's clock, such as `5m`.
    skew_window: String,
    /// The size of the largest body: a number of bytes, or a text such as `5MiB`.
    body_size_limit: Value,
    /// The HTTP methods that carry events.
    methods: Vec<String>,
    /// The URL that the provider calls, if it differs from the relay's.
    public_url: String,
    /// The token that the provider sends in its handshake. It is stored encrypted and never
    /// returned.
    verify_token: String,
    /// The origins that may send CloudEvents.
    cloudevents_origins: Vec<String>,
    /// Whether events are stored but not delivered.
    paused: bool,
    /// Whether push-workers may renew the provider's signatures.
    renew_signatures: bool,
    /// The longest expected time between events, such as `1h`. A longer gap is reported as the
    /// problem `silent`.
    expect_every: String,
    /// Whether published data is stored inside `{"type", "timestamp", "data"}`.
    envelope: bool,
    /// The response to an accepted request.
    ack: Value,
    /// The status for rejected requests.
    reject: Value,
    /// Whether ingest records rejected requests.
    record_rejected: bool,
    /// Asks GitHub or Stripe for missed events, such as `{"with": "stripe", "key": "rk_…"}`.
    /// `api_url` needs hooks.yaml. A request replaces the whole mapping. Its `key` or `token` is
    /// stored encrypted and never returned.
    recover: Value,
}

impl SourceSettings {
    /// The settings as the members of a JSON object, in which null restores a default.
    pub fn to_members(&self) -> Map<String, Value> {
        match serde_json::to_value(self) {
            Ok(Value::Object(members)) => members,
            _ => Map::new(),
        }
    }
}

/// Shows only the names, because `verify_token` and `recover` have secrets.
impl std::fmt::Debug for SourceSettings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.to_members().keys()).finish()
    }
}

/// The body of `POST /api/sources`.
#[derive(Clone, Default, Serialize, ToSchema, derive_more::Debug)]
pub struct NewSource {
    /// The last part of the source's URL: at most 63 lower-case letters, digits, `_` and `-`.
    pub name: String,
    /// The provider's signing secret or public key. A source that needs one responds with 503 until
    /// it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[debug(skip)]
    pub secret: Option<String>,
    /// Let the relay choose the secret. The response has it.
    pub generate_secret: bool,
    /// Reuse the name of a deleted source. Its tokens, members and subscriptions then get the new
    /// events.
    pub restore: bool,
    /// Respond with 409 and the number of events if the retention would expire stored events.
    /// `false` accepts that loss.
    #[schema(required = false, default = true)]
    pub keep_stored_events: bool,
    /// The settings of the source. `verifier` is required.
    #[serde(flatten)]
    pub settings: SourceSettings,
}

impl NewSource {
    /// Reads the members of a request. Only their types are checked.
    ///
    /// # Errors
    /// Names a member that is missing, unknown or has the wrong type, without its value.
    pub fn parse(mut members: Map<String, Value>) -> Result<Self, FieldError> {
        check_names(
            &members,
            &[
                "name",
                "secret",
                "generate_secret",
                "restore",
                "keep_stored_events",
            ],
            SourceSettings::NAMES,
        )?;

        Ok(Self {
            name: optional(&mut members, "name")?.ok_or_else(|| missing("name"))?,
            secret: optional(&mut members, "secret")?,
            generate_secret: optional(&mut members, "generate_secret")?.unwrap_or(false),
            restore: optional(&mut members, "restore")?.unwrap_or(false),
            keep_stored_events: optional(&mut members, "keep_stored_events")?.unwrap_or(true),
            settings: SourceSettings::parse(members)?,
        })
    }
}

/// The body of `PATCH /api/sources/{name}`.
#[derive(Clone, Default, Serialize, ToSchema, derive_more::Debug)]
pub struct SourceChange {
    /// The provider's signing secret. Setting, changing or removing `recover` requires it, if the
    /// source has one. It must then be the source's newest secret. With a new `verifier`, it is the
    /// secret for that verifier. Earlier secrets become invalid at once.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[debug(skip)]
    pub secret: Option<String>,
    /// Respond with 409 and the number of events if the retention would expire stored events.
    /// `false` accepts that loss.
    #[schema(required = false, default = true)]
    pub keep_stored_events: bool,
    /// Let a new `verifier` erase the secret, `verify_token` and `recover`. Without this, the
    /// response is 409 unless the request has each of them that the source has.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub erase_secrets: bool,
    /// The settings to change.
    #[serde(flatten)]
    pub settings: SourceSettings,
}

impl SourceChange {
    /// Reads the members of a request. Only their types are checked.
    ///
    /// # Errors
    /// Names a member that is unknown or has the wrong type, without its value.
    pub fn parse(mut members: Map<String, Value>) -> Result<Self, FieldError> {
        check_names(
            &members,
            &["secret", "keep_stored_events", "erase_secrets"],
            SourceSettings::NAMES,
        )?;

        // `secret` is allowed only together with a setting that it is bound to. Otherwise it is
        // left in `members`, so that `SourceSettings::parse` rejects it.
        let secret = if members.contains_key("recover") || members.contains_key("verifier") {
            optional(&mut members, "secret")?
        } else {
            None
        };

        Ok(Self {
            secret,
            erase_secrets: optional(&mut members, "erase_secrets")?.unwrap_or(false),
            keep_stored_events: optional(&mut members, "keep_stored_events")?.unwrap_or(true),
            settings: SourceSettings::parse(members)?,
        })
    }
}

/// The body of `POST /api/sources/{name}/secret`. It needs either `secret` or `generate_secret`.
#[derive(Clone, Default, Serialize, ToSchema, derive_more::Debug)]
pub struct NewSourceSecret {
    /// The provider's signing secret or public key.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[debug(skip)]
    pub secret: Option<String>,
    /// Let the relay choose the secret. The response has it.
    pub generate_secret: bool,
    /// How long the previous secrets stay valid at most. 0 ends them now. The default is one day, or
    /// longer if an earlier rotation's overlap lasts longer.
    /// After 0, push does not renew the signatures of events that only the previous secrets verify.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overlap_seconds: Option<u32>,
}

impl NewSourceSecret {
    /// Reads the members of a request. Only their types are checked.
    ///
    /// # Errors
    /// Names a member that is unknown or has the wrong type, without its value.
    pub fn parse(mut members: Map<String, Value>) -> Result<Self, FieldError> {
        check_names(
            &members,
            &["secret", "generate_secret", "overlap_seconds"],
            &[],
        )?;

        Ok(Self {
            secret: optional(&mut members, "secret")?,
            generate_secret: optional(&mut members, "generate_secret")?.unwrap_or(false),
            overlap_seconds: optional(&mut members, "overlap_seconds")?,
        })
    }
}

/// A source after a change.
#[derive(Clone, Serialize, Deserialize, ToSchema, derive_more::Debug)]
pub struct ChangedSource {
    /// The source as lists show it.
    #[serde(flatten)]
    pub source: Source,
    /// Whether all running services use the change. If not, it is saved, and they use it as soon as
    /// they can.
    pub applied: bool,
    /// The secret that `generate_secret` asked for. No other response has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[debug(skip)]
    pub secret: Option<String>,
    /// Probable mistakes, and what was removed from a secret, such as quotes around it.
    pub warnings: Vec<String>,
}

/// Deserialises null as `Some(None)`, so that it differs from a missing member, which is `None`.
fn nullable_member<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    reader: D,
) -> Result<Option<Option<T>>, D::Error> {
    Option::deserialize(reader).map(Some)
}

/// Takes a member for which null means the same as leaving it out.
fn optional<T: DeserializeOwned>(
    members: &mut Map<String, Value>,
    name: &str,
) -> Result<Option<T>, FieldError> {
    Ok(take::<Option<T>>(members, name)?.flatten())
}

/// Rejects a member that is neither in `request_members` nor in `settings`.
fn check_names(
    members: &Map<String, Value>,
    request_members: &[&str],
    settings: &[&str],
) -> Result<(), FieldError> {
    let known = [request_members, settings].concat();
    let Some(name) = members.keys().find(|name| !known.contains(&name.as_str())) else {
        return Ok(());
    };

    let message = match name.as_str() {
        "name" => "cannot be changed: create another source",
        "secret" | "generate_secret" => "is not a setting: use POST /api/sources/{name}/secret",
        name if FILE_ONLY.contains(&name) => {
            "is not available for a managed source: use hooks.yaml"
        }
        _ => return Err(unknown(name, &known)),
    };
    Err(FieldError::new(name, message))
}
