//! The keys of a source, and how they become a [`Source`].

use super::recover::{RecoverKeys, RecoverSettings, RecoveryProvider};
use super::retention::RetentionSetting;
use super::source::{DedupeWindow, Source, SourceDefaults};
use crate::{ExposeSecret as _, FieldError, Secret};
use hooks_input::settings::{HttpUrl, MINUTE, Reader, SecretText, Size, Span, Written, default};
use hooks_input::variables::variable_name;
use hooks_verify::schema::{AckSchema, RejectSchema, VerifierSchema};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;

/// The keys of a verifier that select the scheme and its time limits. All services need them, and
/// none is a secret.
const PUBLIC_KEYS: [&str; 3] = ["preset", "type", "timestamp"];

/// # Sources
///
/// Under `sources.<name>`. A name has up to 63 lower-case letters, digits, `_` and `-`, and begins
/// with a letter or digit. The provider sends to `/ingest/<name>`. The
/// [provider pages](providers.md) say which keys each provider needs.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "source", extend("x-reload" = true, "x-read-by" = ["ingest"]))]
#[schemars(extend("required" = ["verifier"], "not" = several_kinds_of_secrets()))]
pub(super) struct SourceKeys {
    /// How requests are verified: a preset such as `stripe`, or a mapping. `publish` accepts only
    /// [your own events](../guides/publish.md).
    #[serde(default)]
    #[schemars(with = "VerifierSchema")]
    #[schemars(extend("x-read-by" = ["ingest", "subscribe", "inspector"]))]
    verifier: Written<Value>,

    /// The provider's signing secret. Set only one of `secret`, `secrets` and `secret_file`.
    #[serde(default)]
    secret: Written<SecretText>,

    /// Up to 10 secrets, of which one must match. Use it to
    /// [rotate a secret](../operate/team.md#rotate-secrets).
    #[serde(default)]
    #[schemars(length(min = 1))]
    secrets: Written<Vec<SecretText>>,

    /// A file that contains only the secret. A relative path starts at the folder of `hooks.yaml`.
    #[serde(default)]
    secret_file: Written<String>,

    /// A token of your choice that the provider must send in its handshake. Meta and WhatsApp need
    /// it: enter the same value in the app's webhook settings.
    #[serde(default)]
    verify_token: Written<SecretText>,

    /// The senders that may subscribe with the CloudEvents handshake. `*` allows all. For browsers,
    /// see `subscribe.allow_origins`.
    #[serde(default)]
    cloudevents_origins: Vec<String>,

    /// The source's full URL, exactly as you entered it at the provider. Schemes that sign the URL
    /// use it.
    #[serde(with = "HttpUrl", default)]
    #[schemars(extend("x-otherwise" = "top-level `ingest_url` and the request's path"))]
    public_url: Option<String>,

    /// The accepted HTTP methods, in capital letters. Others get 405.
    /// [Some presets](verifiers.md#methods-and-responses) add to the default.
    #[schemars(length(min = 1), inner(pattern(r"^[A-Z-]+$|\$\{")))]
    #[schemars(extend("default" = ["POST", "PUT"]))]
    methods: Option<Vec<String>>,

    /// How long this source's events are stored, at least `60s`.
    #[schemars(extend("x-otherwise" = "top-level value", "x-read-by" = ["ingest", "push-worker"]))]
    retention: Option<RetentionSetting>,

    /// How long a repeated request counts as a duplicate. With `recover` from Stripe, the default
    /// is `72h` whatever the top-level value.
    #[schemars(extend("x-otherwise" = "top-level value"))]
    dedupe_window: Option<DedupeWindow>,

    /// How far a signed timestamp may differ from the clock. A short window rejects late retries. A
    /// long one lets a captured request be replayed for longer. Listeners that catch up skip events
    /// older than this.
    #[serde(with = "Span::<0>", default)]
    #[schemars(extend("x-otherwise" = "the scheme's limit, else top-level value"))]
    #[schemars(extend("x-read-by" = ["ingest", "subscribe"]))]
    skew_window: Option<Duration>,

    /// Larger requests get 413. Ingest lowers a limit above `ingest.byte_budget` or
    /// `HOOKS_MAX_BODY_SIZE`.
    #[serde(with = "Size::<0>", default)]
    #[schemars(extend("x-otherwise" = "the preset's or top-level value"))]
    body_size_limit: Option<u64>,

    /// Stores events, but holds them back from streams and subscriptions.
    #[serde(default)]
    #[schemars(extend("x-read-by" = ["ingest", "subscribe", "inspector"]))]
    paused: bool,

    /// Lets push-workers, and replays in the folder of `hooksctl dev`, renew the provider's
    /// [stale signatures](../concepts/guarantees.md#subscriptions-renew-old-signatures).
    #[serde(default = "default::yes")]
    #[schemars(extend("x-read-by" = ["ingest", "inspector"]))]
    renew_signatures: bool,

    /// Raises an [alert](../operate/monitoring.md#send-alerts-to-your-chat) of the kind `silent`
    /// after this time without an event. At least `1m`.
    #[serde(with = "Span::<MINUTE>", default)]
    expect_every: Option<Duration>,

    /// Stores published data inside `{"type", "timestamp", "data"}`. Only with `verifier: publish`.
    #[serde(default)]
    envelope: bool,

    /// Stores recent rejected requests with their cause, so that you can inspect them.
    #[serde(default = "default::yes")]
    record_rejected: bool,

    /// The response to a stored event.
    #[schemars(with = "Option<AckSchema>")]
    ack: Option<Value>,

    /// The response to a rejected request.
    #[schemars(with = "Option<RejectSchema>")]
    reject: Option<Value>,

    /// Asks GitHub or Stripe for events that never arrived.
    #[serde(default)]
    recover: Written<RecoverKeys>,
}

/// The schema of a source that sets more than one of `secret`, `secrets` and `secret_file`.
fn several_kinds_of_secrets() -> Value {
    let set = json!({"not": {"type": "null"}});
    let pairs = [
        ["secret", "secrets"],
        ["secret", "secret_file"],
        ["secrets", "secret_file"],
    ];
    let both_set = |[a, b]: [&str; 2]| json!({"required": [a, b], "properties": {a: set, b: set}});
    json!({"anyOf": pairs.map(both_set)})
}

/// Reads sources for one program.
pub(super) struct SourceReader<'a> {
    pub reader: Reader<'a>,
    pub defaults: &'a SourceDefaults,
    /// The folder against which a relative `secret_file` is resolved.
    pub folder: &'a Path,
    pub with_secrets: bool,
    /// Whether to read `recover` with its token or API key.
    pub with_recovery_credential: bool,
}

impl SourceReader<'_> {
    /// Reads one source. The paths of the errors begin below it.
    pub fn read(&self, name: &str, settings: &Value) -> Result<Source, Vec<FieldError>> {
        let (keys, mut errors) = self.reader.read_all(settings);
        match self.source(name, keys) {
            Ok(source) if errors.is_empty() => return Ok(source),
            Ok(_) => {}
            Err(error) => errors.push(error),
        }
        Err(errors)
    }

    fn source(&self, name: &str, keys: SourceKeys) -> Result<Source, FieldError> {
        let verifier = self.verifier(&keys.verifier.value)?;
        let (secrets, verify_token) = if self.with_secrets {
            let secrets = self.secrets(&keys)?;
            let token = keys.verify_token.read(self.reader, "verify_token")?;
            (secrets, token.map(|token| token.0.into()))
        } else {
            (Vec::new(), None)
        };
        let recover = self.recover(&keys.recover)?;
        if keys.envelope && !hooks_verify::is_published(&verifier) {
            let message =
                "needs `verifier: publish`, because webhooks are stored unchanged: remove it";
            return Err(FieldError::new("envelope", message));
        }

        let default_window = match recover.as_ref().map(|recover| &recover.provider) {
            // Stripe does not know that an event was recovered, so it keeps retrying the event.
            Some(RecoveryProvider::Stripe { .. }) => DedupeWindow::DEFAULT,
            _ => self.defaults.dedupe_window.unwrap_or(DedupeWindow::DEFAULT),
        };

        Ok(Source {
            name: name.to_owned(),
            managed: None,
            secrets,
            secret_names: secret_names(&keys),
            skew_window: keys.skew_window.filter(|skew| !skew.is_zero()),
            default_skew: self.defaults.skew_window,
            dedupe_window: keys.dedupe_window.unwrap_or(default_window),
            idempotency_key_window: match keys.dedupe_window.or(self.defaults.dedupe_window) {
                Some(DedupeWindow::For(window)) => window,
                Some(DedupeWindow::Off) | None => DedupeWindow::DEFAULT_FOR_KEYS,
            },
            retention: keys
                .retention
                .as_ref()
                .map_or(self.defaults.retention, RetentionSetting::value),
            own_retention: keys.retention,
            body_size_limit: keys.body_size_limit,
            default_body_limit: self.defaults.body_size_limit,
            methods: methods(keys.methods, &verifier)?,
            verifier,
            public_url: keys.public_url,
            verify_token,
            cloudevents_origins: keys.cloudevents_origins,
            paused: keys.paused,
            renew_signatures: keys.renew_signatures,
            expect_every: keys.expect_every,
            envelope: keys.envelope,
            ack: keys.ack,
            reject: keys.reject,
            record_rejected: keys.record_rejected,
            recover,
            has_recover: keys.recover.is_set(),
            skew_window_is_zero: keys.skew_window.is_some_and(|skew| skew.is_zero()),
        })
    }

    fn verifier(&self, written: &Value) -> Result<Value, FieldError> {
        if written.is_null() {
            let message = "is missing: set it to a preset such as `github`, or to a mapping that \
                describes the scheme";
            return Err(FieldError::new("verifier", message));
        }

        if self.with_secrets {
            self.reader.read("verifier", written)
        } else {
            Ok(self.with_public_variables(written))
        }
    }

    /// Resolves a verifier for services that may not see secrets. Variables are replaced only in a
    /// preset's name and below [`PUBLIC_KEYS`]. A variable that is not set stays as written,
    /// because it may be set only for ingest.
    fn with_public_variables(&self, verifier: &Value) -> Value {
        let resolved = |value: &Value| {
            self.reader
                .read("", value)
                .unwrap_or_else(|_| value.clone())
        };
        match verifier {
            Value::Array(items) => items
                .iter()
                .map(|item| self.with_public_variables(item))
                .collect(),
            Value::Object(map) => {
                let entries = map.iter().map(|(key, value)| match key.as_str() {
                    "of" => (key.clone(), self.with_public_variables(value)),
                    public if PUBLIC_KEYS.contains(&public) => (key.clone(), resolved(value)),
                    _ => (key.clone(), value.clone()),
                });
                Value::Object(entries.collect())
            }
            name => resolved(name),
        }
    }

    fn recover(&self, keys: &Written<RecoverKeys>) -> Result<Option<RecoverSettings>, FieldError> {
        if !self.with_secrets && !self.with_recovery_credential {
            return Ok(None);
        }
        let Some(keys) = keys.read(self.reader, "recover")? else {
            return Ok(None);
        };

        let credential_reader = self.with_recovery_credential.then_some(self.reader);
        let settings = keys.into_settings(credential_reader);
        settings.map(Some).map_err(|error| error.within("recover"))
    }

    fn secrets(&self, keys: &SourceKeys) -> Result<Vec<Secret>, FieldError> {
        let kinds = [
            keys.secret.is_set(),
            keys.secrets.is_set(),
            keys.secret_file.is_set(),
        ];
        if kinds.into_iter().filter(|is_set| *is_set).count() > 1 {
            let message = "set only one of `secret`, `secrets` and `secret_file`";
            return Err(FieldError::new("secret", message));
        }

        if let Some(secret) = keys.secret.read(self.reader, "secret")? {
            return Ok(vec![non_empty("secret", secret.0.into())?]);
        }
        if let Some(path) = keys.secret_file.read(self.reader, "secret_file")? {
            return Ok(vec![non_empty("secret_file", self.secret_file(&path)?)?]);
        }
        match keys.secrets.read(self.reader, "secrets")? {
            None => Ok(Vec::new()),
            Some(secrets) if secrets.is_empty() => Err(FieldError::new(
                "secrets",
                "is empty: list at least one secret",
            )),
            Some(secrets) => secrets
                .into_iter()
                .enumerate()
                .map(|(index, secret)| non_empty(&format!("secrets[{index}]"), secret.0.into()))
                .collect(),
        }
    }

    fn secret_file(&self, path: &str) -> Result<Secret, FieldError> {
        hooks_input::secret_file::read_setting(self.folder.join(path)).map_err(|error| {
            let message = format!("{error}; a relative path starts at the configuration file");
            FieldError::new("secret_file", message)
        })
    }
}

fn non_empty(key: &str, secret: Secret) -> Result<Secret, FieldError> {
    if secret.expose_secret().is_empty() {
        let message = "is empty: enter the provider's signing secret here, or in the variable or \
            file to which this refers";
        return Err(FieldError::new(key, message));
    }
    Ok(secret)
}

/// The variables or the file from which the source takes its secrets.
fn secret_names(keys: &SourceKeys) -> Vec<String> {
    if let Value::String(path) = &keys.secret_file.value {
        return vec![path.clone()];
    }

    let secrets = match &keys.secrets.value {
        Value::Array(secrets) if !keys.secret.is_set() => secrets.as_slice(),
        _ => std::slice::from_ref(&keys.secret.value),
    };
    let names = secrets.iter().filter_map(variable_name);
    names.map(str::to_owned).collect()
}

fn methods(written: Option<Vec<String>>, verifier: &Value) -> Result<Vec<String>, FieldError> {
    let Some(methods) = written else {
        return Ok(hooks_verify::default_methods(verifier));
    };
    if methods.is_empty() {
        let message = "is empty: list at least one HTTP method";
        return Err(FieldError::new("methods", message));
    }

    for method in &methods {
        if method.is_empty() || !method.bytes().all(|b| b.is_ascii_uppercase() || b == b'-') {
            let message =
                format!("`{method}` is not an HTTP method: use capital letters, such as POST");
            return Err(FieldError::new("methods", message));
        }
    }
    Ok(methods)
}
