//! The sources of `hooks.yaml`. Each is an endpoint for one provider.

use super::recover::{RecoverSettings, RecoveryProvider};
use super::retention::{Retention, RetentionSetting};
use super::table::ConfigTable;
use crate::{FieldError, Secret};
use hooks_input::variables::variable_name;
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use time::OffsetDateTime;
use uuid::Uuid;

/// The maximum length of a source's name, in bytes.
const MAX_NAME_BYTES: usize = 63;
/// The settings that give a source its signing secrets. A source may use only one of them.
const SECRET_KEYS: [&str; 3] = ["secret", "secrets", "secret_file"];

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
    const DEFAULT: DedupeWindow = DedupeWindow::For(Duration::from_hours(72));
    /// The default for idempotency keys. Senders choose those, and may use one again on another
    /// day for a new event.
    const DEFAULT_FOR_KEYS: Duration = Duration::from_hours(24);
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

/// Reads the settings of one source.
pub(super) struct SourceReader<'a> {
    pub name: &'a str,
    pub defaults: &'a SourceDefaults,
    /// The folder against which a relative `secret_file` is resolved.
    pub folder: &'a Path,
    pub with_secrets: bool,
    /// Whether to read `recover` with its token or API key.
    pub with_recovery_credential: bool,
}

impl SourceReader<'_> {
    pub fn read(&self, table: ConfigTable<'_>) -> Source {
        let verifier = self.verifier(&table);

        let secrets = if self.with_secrets {
            self.secrets(&table)
        } else {
            Vec::new()
        };
        let verify_token = if self.with_secrets {
            table.text("verify_token").map(Secret::from)
        } else {
            None
        };
        let secret_names = secret_names(&table);
        table.skip(&["secret", "secrets", "secret_file", "verify_token"]);

        let recover = self.recover(&table);
        let written_skew = table.duration("skew_window");
        let own_retention = RetentionSetting::read(&table, Retention::KEY, Retention::SHORTEST);
        let written_window = table.parsed("dedupe_window", DedupeWindow::parse);

        let source = Source {
            name: self.name.to_owned(),
            managed: None,
            secrets,
            secret_names,
            skew_window: written_skew.filter(|skew| !skew.is_zero()),
            default_skew: self.defaults.skew_window,
            dedupe_window: written_window.unwrap_or(self.default_dedupe_window(recover.as_ref())),
            idempotency_key_window: match written_window.or(self.defaults.dedupe_window) {
                Some(DedupeWindow::For(window)) => window,
                Some(DedupeWindow::Off) | None => DedupeWindow::DEFAULT_FOR_KEYS,
            },
            retention: own_retention
                .as_ref()
                .map_or(self.defaults.retention, RetentionSetting::value),
            own_retention,
            body_size_limit: table.size("body_size_limit"),
            default_body_limit: self.defaults.body_size_limit,
            methods: methods(&table, &verifier),
            verifier,
            public_url: table.parsed("public_url", hooks_input::url::absolute_url),
            verify_token,
            cloudevents_origins: table.texts("cloudevents_origins").unwrap_or_default(),
            paused: table.flag("paused").unwrap_or(false),
            renew_signatures: table.flag("renew_signatures").unwrap_or(true),
            expect_every: table.duration("expect_every"),
            envelope: table.flag("envelope").unwrap_or(false),
            ack: table.value("ack"),
            reject: table.value("reject"),
            record_rejected: table.flag("record_rejected").unwrap_or(true),
            recover,
            has_recover: table.has("recover"),
            skew_window_is_zero: written_skew.is_some_and(|skew| skew.is_zero()),
        };

        if let Some(interval) = source.expect_every
            && interval < Duration::from_mins(1)
        {
            table.reject("expect_every", "is too short: use at least 1m");
        }
        if source.envelope && !source.is_published() {
            table.reject(
                "envelope",
                "needs `verifier: publish`, because webhooks are stored unchanged: remove it",
            );
        }

        table.finish();
        source
    }

    fn verifier(&self, table: &ConfigTable<'_>) -> Value {
        let Some(raw) = table.raw("verifier") else {
            table.reject(
                "verifier",
                "is missing: set it to a preset such as `github`, or to a mapping that describes \
                 the scheme",
            );
            return Value::Null;
        };

        if self.with_secrets {
            table.value("verifier").unwrap_or_else(|| raw.clone())
        } else {
            with_public_variables(raw, table)
        }
    }

    fn recover(&self, table: &ConfigTable<'_>) -> Option<RecoverSettings> {
        table.skip(&["recover"]);

        let is_needed = self.with_secrets || self.with_recovery_credential;
        if !is_needed || !table.has("recover") {
            return None;
        }
        RecoverSettings::read(table.table("recover"), self.with_recovery_credential)
    }

    fn default_dedupe_window(&self, recover: Option<&RecoverSettings>) -> DedupeWindow {
        match recover.map(|recover| &recover.provider) {
            // Stripe does not know that an event was recovered, so it keeps retrying the event.
            Some(RecoveryProvider::Stripe { .. }) => DedupeWindow::DEFAULT,
            _ => self.defaults.dedupe_window.unwrap_or(DedupeWindow::DEFAULT),
        }
    }

    fn secrets(&self, table: &ConfigTable<'_>) -> Vec<Secret> {
        let keys_in_use = SECRET_KEYS.iter().filter(|key| table.has(key)).count();
        if keys_in_use > 1 {
            table.reject(
                "secret",
                "set only one of `secret`, `secrets` and `secret_file`",
            );
        }

        if table.has("secret") {
            table
                .text("secret")
                .map(|text| vec![self.non_empty_secret(table, "secret", text)])
                .unwrap_or_default()
        } else if table.has("secrets") {
            let texts = table.texts("secrets").unwrap_or_default();
            if texts.is_empty() {
                table.reject("secrets", "is empty: list at least one secret");
            }
            texts
                .into_iter()
                .enumerate()
                .map(|(index, text)| {
                    self.non_empty_secret(table, &format!("secrets[{index}]"), text)
                })
                .collect()
        } else if table.has("secret_file") {
            table
                .text("secret_file")
                .map(|path| self.secret_file(table, &path))
                .unwrap_or_default()
        } else {
            Vec::new()
        }
    }

    fn non_empty_secret(&self, table: &ConfigTable<'_>, key: &str, text: String) -> Secret {
        if text.is_empty() {
            table.reject(
                key,
                "is empty: enter the provider's signing secret here, or in the variable or file \
                 to which this refers",
            );
        }
        Secret::from(text)
    }

    fn secret_file(&self, table: &ConfigTable<'_>, path: &str) -> Vec<Secret> {
        match hooks_input::secret_file::read(self.folder.join(path)) {
            Ok(secret) => vec![self.non_empty_secret(
                table,
                "secret_file",
                crate::ExposeSecret::expose_secret(&secret).to_owned(),
            )],
            Err(error) => {
                table.reject(
                    "secret_file",
                    format!(
                        "`{path}` cannot be read: {error}; a relative path starts at the \
                         configuration file"
                    ),
                );
                Vec::new()
            }
        }
    }
}

/// The keys of a verifier that select the scheme and its time limits. All services need them, and
/// none is a secret.
const PUBLIC_KEYS: [&str; 3] = ["preset", "type", "timestamp"];

/// Resolves a verifier for services that may not see secrets. Variables are replaced only in a
/// preset's name and below [`PUBLIC_KEYS`]. A variable that is not set stays as written, because it
/// may be set only for ingest.
fn with_public_variables(verifier: &Value, table: &ConfigTable<'_>) -> Value {
    let resolved = |value: &Value| table.resolve(value).unwrap_or_else(|_| value.clone());
    match verifier {
        Value::Array(items) => items
            .iter()
            .map(|item| with_public_variables(item, table))
            .collect(),
        Value::Object(map) => {
            let entries = map.iter().map(|(key, value)| match key.as_str() {
                "of" => (key.clone(), with_public_variables(value, table)),
                public if PUBLIC_KEYS.contains(&public) => (key.clone(), resolved(value)),
                _ => (key.clone(), value.clone()),
            });
            Value::Object(entries.collect())
        }
        name => resolved(name),
    }
}

/// The variables or the file from which the source takes its secrets.
fn secret_names(table: &ConfigTable<'_>) -> Vec<String> {
    if let Some(Value::String(path)) = table.raw("secret_file") {
        return vec![path.clone()];
    }

    if let Some(secret) = table.raw("secret") {
        return variable_name(secret).into_iter().collect();
    }
    if let Some(Value::Array(secrets)) = table.raw("secrets") {
        return secrets.iter().filter_map(variable_name).collect();
    }
    Vec::new()
}

fn methods(table: &ConfigTable<'_>, verifier: &Value) -> Vec<String> {
    let Some(methods) = table.texts("methods") else {
        return hooks_verify::default_methods(verifier);
    };

    if methods.is_empty() {
        table.reject("methods", "is empty: list at least one HTTP method");
    }
    for method in &methods {
        if method.is_empty() || !method.bytes().all(|b| b.is_ascii_uppercase() || b == b'-') {
            table.reject(
                "methods",
                format!("`{method}` is not an HTTP method: use capital letters, such as POST"),
            );
        }
    }
    methods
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

    let is_letter_or_digit = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
    let is_valid = name.len() <= MAX_NAME_BYTES
        && name.bytes().next().is_some_and(is_letter_or_digit)
        && name
            .bytes()
            .all(|b| is_letter_or_digit(b) || b == b'_' || b == b'-');
    if is_valid {
        return Ok(());
    }

    if name.starts_with("hooks.") {
        return Err(
            "names that begin with `hooks.` belong to the relay: choose another name".into(),
        );
    }
    Err(FieldError::from(format!(
        "`{name}` is not a valid source name: use at most 63 lower-case letters, digits, _ and -, \
         and begin with a letter or digit"
    )))
}
