//! Reads and validates `hooks.yaml`. This module has the top-level keys and the sources, which all
//! programs read. Each service defines its own section, and adds it with [`ReadConfig`].
//!
//! A program resolves only the environment references that it needs, so a worker never sees a
//! provider's secret. The errors are reported together, each with its key and, if possible, its
//! line.
//!
//! Each key is a field of a struct that derives `Deserialize` and `JsonSchema`. The comments of
//! those structs and fields are written for users, because `cargo generate` makes the reference of
//! them. `services/README.md` explains the attributes.

pub mod dev;
mod managed;
mod recover;
mod retention;
pub mod retention_key;
mod sections;
mod source;
mod source_keys;
mod top_level;

pub use recover::{RecoverSettings, RecoveryProvider};
pub use retention::{Retention, RetentionSetting};
pub use sections::{MAX_CONNECTIONS, Sections};
pub use source::{DedupeWindow, ManagedState, Source, check_name};
pub use top_level::TopLevelKeys;

use crate::{FieldError, Secret};
use hooks_input::limited::Limit;
use hooks_input::settings::Reader;
use hooks_input::variables::{self, Env};
use hooks_input::yaml;
use ipnet::IpNet;
use serde::Deserialize;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

/// The source of the relay's own events.
pub const SYSTEM_SOURCE: &str = "hooks.system";

/// Default of `body_size_limit`, in bytes.
pub const DEFAULT_BODY_LIMIT: u64 = 25 << 20;

/// The program that reads the configuration. Which keys are resolved depends on the program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    /// Receives and stores webhooks.
    Ingest,
    /// Streams events to listeners.
    Subscribe,
    /// Delivers events to receivers.
    PushWorker,
    /// Serves the web interface and its API.
    Inspector,
    /// hooksctl, when it needs secrets or the database.
    Hooksctl,
    /// hooksctl, when it needs neither secrets nor a database.
    HooksctlWithoutSecrets,
}

impl Service {
    /// The environment variable for the database URL of this service alone.
    pub fn database_variable(self) -> Option<&'static str> {
        match self {
            Service::Ingest => Some("HOOKS_INGEST_DATABASE_URL"),
            Service::Subscribe => Some("HOOKS_SUBSCRIBE_DATABASE_URL"),
            Service::PushWorker => Some("HOOKS_PUSH_WORKER_DATABASE_URL"),
            Service::Inspector => Some("HOOKS_INSPECTOR_DATABASE_URL"),
            Service::Hooksctl | Service::HooksctlWithoutSecrets => None,
        }
    }

    /// The environment variable for the URL of a standby, if this service can read from one.
    fn read_database_variable(self) -> Option<&'static str> {
        match self {
            Service::Subscribe => Some("HOOKS_SUBSCRIBE_READ_DATABASE_URL"),
            Service::Inspector => Some("HOOKS_INSPECTOR_READ_DATABASE_URL"),
            _ => None,
        }
    }

    /// The short name of the service, such as `push-worker`.
    pub fn name(self) -> &'static str {
        match self {
            Service::Ingest => "ingest",
            Service::Subscribe => "subscribe",
            Service::PushWorker => "push-worker",
            Service::Inspector => "inspector",
            Service::Hooksctl | Service::HooksctlWithoutSecrets => "hooksctl",
        }
    }

    /// The name of the executable.
    pub fn program(self) -> &'static str {
        match self {
            Service::Ingest => "hooks-ingest",
            Service::Subscribe => "hooks-subscribe",
            Service::PushWorker => "hooks-push-worker",
            Service::Inspector => "hooks-inspector",
            Service::Hooksctl | Service::HooksctlWithoutSecrets => "hooksctl",
        }
    }

    /// Whether the program reads the secrets of sources.
    pub fn needs_secrets(self) -> bool {
        matches!(self, Service::Ingest | Service::Hooksctl)
    }
}

/// How to open the LISTEN connection.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(from = "String")]
pub enum ListenSetting {
    /// Connect to `database_url`.
    #[default]
    Same,
    /// Connect to another URL, which bypasses a transaction pooler.
    Url(Secret),
    /// Don't use LISTEN, and only poll.
    Off,
}

impl From<String> for ListenSetting {
    fn from(text: String) -> Self {
        match text.as_str() {
            "" => Self::Same,
            "off" => Self::Off,
            _ => Self::Url(text.into()),
        }
    }
}

hooks_input::schema!(ListenSetting, "listen", |_| {
    "anyOf": [{"type": "string"}, {"enum": ["off"]}],
});

/// The part of hooks.yaml that one program reads: the common keys, and the sections that it needs.
pub trait ReadConfig {
    /// Reads the program's sections from `file`, which also collects the errors.
    fn read(common: Config, file: &mut Sections<'_>) -> Self;
}

impl ReadConfig for Config {
    fn read(common: Config, _file: &mut Sections<'_>) -> Self {
        common
    }
}

/// The top-level keys and the sources.
#[derive(Debug, Clone)]
pub struct Config {
    /// The primary database. Empty if hooksctl runs without one.
    pub database_url: Secret,
    /// The setting `listen_database_url`.
    pub listen: ListenSetting,
    /// A standby from which subscribe and the inspector read events.
    pub read_database_url: Option<Secret>,
    /// The URL at which people reach the console, without a slash at the end.
    pub public_url: Option<String>,
    /// The URL at which providers reach ingest: the key `ingest_url`, or else `public_url`.
    pub ingest_url: Option<String>,
    /// The proxies whose `X-Forwarded-For` is believed.
    pub trusted_proxies: Vec<IpNet>,
    /// The sources in the file. This field is private, so that nobody takes it for all sources and
    /// overlooks the managed sources.
    sources: BTreeMap<String, Source>,
    /// Whether the sources in the database are served, and new ones can be created.
    pub managed_sources: bool,
    /// The top-level `retention`. It also applies to sources that the file does not list, such as
    /// `hooks.system`.
    pub retention: RetentionSetting,
    /// The first 16 hex digits of the file's SHA-256. `hooksctl doctor` compares it between
    /// services.
    pub hash: String,
    /// Warnings about settings of sources that are valid but probably a mistake.
    pub warnings: Vec<String>,
    /// The program that has read the file.
    pub service: Service,
    source_defaults: source::SourceDefaults,
}

impl Config {
    /// The sources in the file. Services use a [`crate::sources::SourcesSnapshot`] instead, which
    /// also has the managed sources.
    pub fn file_sources(&self) -> &BTreeMap<String, Source> {
        &self.sources
    }
}

/// All errors of a configuration file, with their lines.
#[derive(Debug)]
pub struct ConfigError {
    /// The file's path, for messages.
    pub file: String,
    /// Each error with its line, counted from 1, if that is known.
    pub errors: Vec<(Option<usize>, FieldError)>,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = self.errors.len();
        let plural = if count == 1 { "" } else { "s" };
        write!(f, "the configuration has {count} error{plural}:")?;

        for (line, error) in &self.errors {
            let line = line.map(|line| format!(":{line}")).unwrap_or_default();
            write!(f, "\n  {}{line}: {error}", self.file)?;
        }
        Ok(())
    }
}

impl std::error::Error for ConfigError {}

impl ConfigError {
    /// Adds line numbers to errors that were found after the file at `path` was parsed.
    pub fn in_file(path: &Path, errors: Vec<FieldError>) -> Self {
        let text = Limit::SETTINGS.read_text(path).unwrap_or_default();
        Self::with_lines(&path.display().to_string(), &text, errors)
    }

    fn with_lines(file: &str, text: &str, errors: Vec<FieldError>) -> Self {
        let with_line = |error: FieldError| (yaml::find_line(text, &error.field), error);
        Self {
            file: file.to_owned(),
            errors: errors.into_iter().map(with_line).collect(),
        }
    }
}

/// Reads the configuration file with the environment of this process.
///
/// # Errors
/// If the file cannot be read, and as [`parse`].
pub fn load<T: ReadConfig>(path: &Path, service: Service) -> Result<T, ConfigError> {
    load_with(path, service, &|name| std::env::var(name).ok())
}

/// Like [`load`], but looks up environment variables in `env`.
///
/// # Errors
/// As [`load`].
pub fn load_with<T: ReadConfig>(
    path: &Path,
    service: Service,
    env: Env<'_>,
) -> Result<T, ConfigError> {
    let file = path.display().to_string();
    let text = Limit::SETTINGS.read_text(path).map_err(|error| {
        let message = format!(
            "the file cannot be read: {error}; select another one with --config or HOOKS_CONFIG, \
             or create one with `hooksctl dev`"
        );
        ConfigError {
            file: file.clone(),
            errors: vec![(None, FieldError::new("", message))],
        }
    })?;

    let folder = path.parent().map(Path::to_path_buf).unwrap_or_default();
    parse(&file, &text, &folder, service, env)
}

/// The maximum length of a text that [`parse_yaml`] accepts. A typical verifier has a few hundred
/// bytes.
const MAX_SNIPPET_BYTES: usize = 256 * 1024;

/// Parses a part of a configuration, such as one verifier.
///
/// # Errors
/// If the text is too long or not valid YAML. The message has the line, if it is known.
pub fn parse_yaml(text: &str) -> Result<serde_json::Value, FieldError> {
    if text.len() > MAX_SNIPPET_BYTES {
        return Err(format!(
            "has {} bytes, but must not have more than {MAX_SNIPPET_BYTES}",
            text.len()
        )
        .into());
    }

    yaml::parse(text).map_err(|invalid| {
        let line = invalid
            .line
            .map(|line| format!("line {line}: "))
            .unwrap_or_default();
        format!("{line}{}", invalid.error).into()
    })
}

/// Reads a configuration from `text`. A relative `secret_file` is resolved against `folder`.
///
/// # Errors
/// The invalid keys together, each with its line if that is known.
pub fn parse<T: ReadConfig>(
    file: &str,
    text: &str,
    folder: &Path,
    service: Service,
    env: Env<'_>,
) -> Result<T, ConfigError> {
    let tree = yaml::parse(text).map_err(|invalid| ConfigError {
        file: file.to_owned(),
        errors: vec![(invalid.line, invalid.error)],
    })?;
    let mut sections = Sections {
        written: &tree,
        reader: Reader::with_variables(env),
        service,
        errors: Vec::new(),
    };

    let hash = hex::encode(&Sha256::digest(text.as_bytes())[..8]);
    let common = top_level::read(&mut sections, folder, hash);
    let config = T::read(common, &mut sections);

    if sections.errors.is_empty() {
        Ok(config)
    } else {
        variables::conceal(&mut sections.errors, &tree, env);
        Err(ConfigError::with_lines(file, text, sections.errors))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_snippet_is_rejected() {
        let long = format!("a: {}", "x".repeat(MAX_SNIPPET_BYTES));
        let error = parse_yaml(&long).unwrap_err();
        assert!(error.message.contains("must not have more than"));
    }
}
