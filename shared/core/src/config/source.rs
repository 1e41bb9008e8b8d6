//! The sources of `hooks.yaml`. Each is an endpoint for one provider.

use super::recover::RecoverSettings;
use super::retention::{Retention, RetentionSetting};
use crate::{FieldError, Secret};
use hooks_input::settings::{Span, parsed};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::time::Duration;
use time::OffsetDateTime;
use uuid::Uuid;

/// The maximum length of a source's name, in bytes.
const MAX_NAME_BYTES: usize = 63;

/// How long another request with the same dedupe key counts as a duplicate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DedupeWindow {
    /// Duplicates are detected for this long.
    For(Duration),
    /// Duplicates are stored like new events.
    Off,
}

impl DedupeWindow {
    /// The window of a source for which nothing is configured. Stripe retries for this long.
    pub(super) const DEFAULT: DedupeWindow = DedupeWindow::For(Duration::from_hours(72));
    /// The default for idempotency keys. Senders choose those, and may use one again on another
    /// day for a new event.
    pub(super) const DEFAULT_FOR_KEYS: Duration = Duration::from_hours(24);
    /// The maximum window. `erase_events()` keeps the dedupe key of an erased event for this long.
    const MAX: Duration = Duration::from_hours(72);

    /// Parses a duration or `off`.
    ///
    /// # Errors
    /// If the text is neither, or the duration is not from one second to 72 hours.
    pub fn parse(text: &str) -> Result<Self, FieldError> {
        if text == "off" {
            return Ok(DedupeWindow::Off);
        }

        let window = hooks_input::duration::parse(text)?;
        if window > Self::MAX {
            return Err(format!("`{text}` is too long: use at most 72h, or `off`").into());
        }
        if window < Duration::from_secs(1) {
            return Err(format!("`{text}` is too short: use at least 1s, or `off`").into());
        }
        Ok(DedupeWindow::For(window))
    }
}

impl<'de> Deserialize<'de> for DedupeWindow {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        parsed(from, Self::parse)
    }
}

hooks_input::schema!(DedupeWindow, "dedupe_window", |generator| {
    "anyOf": [generator.subschema_for::<Span<0>>(), {"enum": ["off"]}],
});

/// The facts about a managed source that every service knows, even if it cannot read the secrets.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ManagedState {
    /// A value that changes with the settings and the secrets. Nil if the source is not stored yet.
    pub version: Uuid,
    /// How many signing secrets are valid, not counting a secret captured in a handshake.
    pub secrets: usize,
    /// When the last secret that a rotation has replaced expires.
    pub previous_secret_until: Option<OffsetDateTime>,
    /// Whether a `verify_token` is stored.
    pub has_verify_token: bool,
}

/// The settings of a source. `hooks_verify` interprets and checks the verifier.
#[derive(Debug, Clone)]
pub struct Source {
    /// The unique name, which is also part of the source's path.
    pub name: String,
    /// The state of a managed source. None for a source in `hooks.yaml`.
    pub managed: Option<ManagedState>,
    /// The name of a preset, a mapping, or a list of mappings.
    pub verifier: Value,
    /// The signing secrets. Empty for services that do not verify signatures.
    pub secrets: Vec<Secret>,
    /// The environment variables or the file that contain the secrets. Empty if `hooks.yaml`
    /// contains them itself.
    pub secret_names: Vec<String>,
    /// How far a signed timestamp may differ from the clock. None if it is not set or zero.
    pub skew_window: Option<Duration>,
    /// The top-level `skew_window`, unless it is zero.
    pub default_skew: Option<Duration>,
    /// How long duplicates are detected: the source's own setting, or else the window that recovery
    /// needs, the top-level setting, or 72 hours.
    pub dedupe_window: DedupeWindow,
    /// The same for events that only an idempotency key identifies, with a default of one day. The
    /// sender has asked for deduplication by sending a key, so `dedupe_window: off` doesn't apply.
    pub idempotency_key_window: Duration,
    /// The source's own retention, or else the top-level one. A longer one may apply, which
    /// [`crate::sources::RecordedRetentions`] knows.
    pub retention: Retention,
    /// The source's own key `retention`.
    pub own_retention: Option<RetentionSetting>,
    /// The source's own limit for a request's body, in bytes.
    pub body_size_limit: Option<u64>,
    /// The top-level `body_size_limit`, in bytes.
    pub default_body_limit: Option<u64>,
    /// The HTTP methods that the source accepts.
    pub methods: Vec<String>,
    /// The URL that the provider calls, for schemes that sign it.
    pub public_url: Option<String>,
    /// The token that the provider must present in its handshake.
    pub verify_token: Option<Secret>,
    /// The senders that may pass the CloudEvents handshake.
    pub cloudevents_origins: Vec<String>,
    /// Whether events are only stored, and not yet passed to streams and subscriptions.
    pub paused: bool,
    /// Whether push-workers and hooksctl may renew the provider's signatures.
    pub renew_signatures: bool,
    /// If no event arrives for this long, the inspector reports the problem `silent`.
    pub expect_every: Option<Duration>,
    /// Whether published data is stored inside `{"type", "timestamp", "data"}`.
    pub envelope: bool,
    /// The response to an accepted request, if it is not the default.
    pub ack: Option<Value>,
    /// The response to a request that fails verification, if it is not the default.
    pub reject: Option<Value>,
    /// Whether rejected requests are recorded for the inspector.
    pub record_rejected: bool,
    /// How to recover missed events. For a source in `hooks.yaml`, this is always `None` in
    /// services that do not verify signatures.
    pub recover: Option<RecoverSettings>,
    /// Whether the setting `recover` is present. Unlike `recover`, this is right in every service.
    pub has_recover: bool,
    /// Whether the source has `skew_window: 0`, which causes a warning.
    pub(super) skew_window_is_zero: bool,
}

impl Source {
    /// The path to which the provider sends events.
    pub fn path(&self) -> String {
        let prefix = if self.is_published() {
            "publish"
        } else {
            "ingest"
        };
        format!("/{prefix}/{}", self.name)
    }

    /// Whether your own applications publish the events (`verifier: publish`).
    pub fn is_published(&self) -> bool {
        hooks_verify::is_published(&self.verifier)
    }

    /// If the source's own retention is ambiguous, the error with which commands refuse it.
    pub fn ambiguous_retention(&self) -> Option<FieldError> {
        self.own_retention.as_ref()?.ambiguity(Retention::KEY)
    }

    /// The settings of the verifier: the source's own and the top-level ones. Ingest and
    /// `hooksctl sources check` both use this function, so they always agree.
    pub fn verification(&self, config: &super::Config) -> hooks_verify::VerifierSettings {
        hooks_verify::VerifierSettings {
            verifier: self.verifier.clone(),
            secrets: self.secrets.clone(),
            secrets_are_newest_first: self.managed.is_some(),
            skew_window: self.skew_window,
            default_skew: self.default_skew,
            retention: match self.retention {
                Retention::For(duration) => Some(duration),
                Retention::Forever => None,
            },
            public_url: self.public_url.clone(),
            public_url_is_editable: self.managed.is_some() && self.public_url.is_some(),
            base_url: config.ingest_url.clone(),
            verify_token: self.verify_token.clone(),
            cloudevents_origins: self.cloudevents_origins.clone(),
            // As in YAML, null means not set.
            ack: self.ack.clone().filter(|ack| !ack.is_null()),
            reject: self.reject.clone().filter(|reject| !reject.is_null()),
            ..hooks_verify::VerifierSettings::default()
        }
    }
}

/// The top-level keys that apply to every source.
#[derive(Debug, Clone, Default)]
pub(super) struct SourceDefaults {
    pub body_size_limit: Option<u64>,
    pub dedupe_window: Option<DedupeWindow>,
    pub skew_window: Option<Duration>,
    pub retention: Retention,
}

/// Checks the name of a source.
///
/// # Errors
/// Unless the name has 1 to 63 lower-case letters, digits, `_` and `-`, begins with a letter or
/// digit, and is not a reserved token scope such as `admin`.
pub fn check_name(name: &str) -> Result<(), FieldError> {
    // A source's name is also a token scope, so a token for a source named `admin` would have an
    // administrator's rights.
    if crate::secrets::token::is_reserved_scope(name) {
        return Err(
            format!("`{name}` is reserved for a scope of tokens: choose another name").into(),
        );
    }

    if has_form_of_name(name) {
        return Ok(());
    }

    if name.starts_with("hooks.") {
        return Err(
            "names that begin with `hooks.` belong to the relay: choose another name".into(),
        );
    }

    let mut message = format!(
        "`{name}` is not a valid source name: use at most 63 lower-case letters, digits, _ and -, \
         and begin with a letter or digit"
    );
    let similar = name.trim().to_ascii_lowercase().replace([' ', '.'], "-");
    if has_form_of_name(&similar) && !crate::secrets::token::is_reserved_scope(&similar) {
        message += &format!(", as in `{similar}`");
    }
    Err(message.into())
}

fn has_form_of_name(name: &str) -> bool {
    let is_letter_or_digit = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
    name.len() <= MAX_NAME_BYTES
        && name.bytes().next().is_some_and(is_letter_or_digit)
        && name
            .bytes()
            .all(|b| is_letter_or_digit(b) || b == b'_' || b == b'-')
}
