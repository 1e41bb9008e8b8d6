//! Creates `hooks.yaml` if it is missing, checks it before anything starts, and watches it for
//! changes.

use super::folder::Folder;
use super::secrets;
use super::secrets::DEMO_SECRET;
use super::supervisor::ConfigChange;
use crate::client::signing;
use crate::discovery::NAME;
use crate::durable::{self, Access};
use crate::error::CommandError;
use crate::output::indented_prose;
use crate::whole_config::WholeConfig;
use anyhow::{Context, Result};
use hooks_core::config::{self, Service};
use hooks_input::limited::Limit;
use hooks_verify::mistaken_secrets;
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::path::{Path, PathBuf};

/// The source for test events in a new configuration file.
const DEMO_SOURCE: &str = "demo";

/// The JSON Schema in `.hooks` that lets editors complete and check `hooks.yaml`.
const SCHEMA_FILE: &str = "hooks.schema.json";
const SCHEMA: &str = include_str!("../../../../docs/reference/hooks.schema.json");

/// The settings that a push-worker reads only at its start, as JSON pointers.
const WORKER_START_KEYS: [&str; 4] = [
    "/database_url",
    "/listen_database_url",
    "/push/max_connections",
    "/push/concurrency",
];

/// The configuration file and its contents.
#[derive(Debug)]
pub struct ConfigFile {
    path: PathBuf,
    pub config: WholeConfig,
    /// The values of [`WORKER_START_KEYS`].
    worker_start_values: Vec<Option<Value>>,
    /// Hash of the secret files that the configuration names.
    secrets_hash: String,
    /// True if [`ConfigFile::open`] created the file.
    pub is_new: bool,
}

impl ConfigFile {
    /// Reads and checks the file. Creates it and its secrets first if they are missing.
    pub fn open(path: &Path, folder: &Folder) -> Result<Self> {
        secrets::ensure_demo_secret(folder)?;
        folder.write(SCHEMA_FILE, SCHEMA)?;

        let is_new = !path.exists();
        if is_new {
            durable::write(path, &first_config(), Access::Default)
                .with_context(|| format!("{} cannot be written", path.display()))?;
        }

        let config = read(path)?;
        let text = Limit::SETTINGS.read_text(path).unwrap_or_default();
        Ok(Self {
            path: path.to_owned(),
            config,
            worker_start_values: worker_start_values(&text),
            secrets_hash: hash_secret_files(path, &text),
            is_new,
        })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Reads the file again if it or one of its secret files has changed, otherwise returns `None`.
    /// If the new file is invalid, returns an error and keeps the old configuration.
    pub fn reload_if_changed(&mut self) -> Result<Option<ConfigChange>> {
        let Ok(text) = Limit::SETTINGS.read_text(&self.path) else {
            return Ok(None);
        };
        let secrets_hash = hash_secret_files(&self.path, &text);
        if hash(&text) == self.config.hash && secrets_hash == self.secrets_hash {
            return Ok(None);
        }

        self.secrets_hash = secrets_hash;
        let outcome = read(&self.path);
        // Report each invalid version of the file only once.
        self.config.common.hash = hash(&text);

        let old_config = std::mem::replace(&mut self.config, outcome?);
        let old_worker_values =
            std::mem::replace(&mut self.worker_start_values, worker_start_values(&text));

        let change = if !self.config.needs_restart(&old_config) {
            ConfigChange::Sources
        } else if old_worker_values == self.worker_start_values {
            ConfigChange::Settings
        } else {
            ConfigChange::Anything
        };
        Ok(Some(change))
    }

    /// The source for the example commands that `dev` prints at its start: `demo`, or else the
    /// first source.
    pub fn example_source(&self) -> &str {
        let sources = self.config.file_sources();
        if sources.contains_key(DEMO_SOURCE) {
            return DEMO_SOURCE;
        }
        sources.keys().next().map_or("SOURCE", String::as_str)
    }

    /// A warning for each secret that is probably wrong, such as an API key or one in quotes.
    pub fn mistaken_secrets(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for source in self.config.file_sources().values() {
            for mistake in mistaken_secrets(&source.verification(&self.config)) {
                warnings.push(format!("sources.{}.{mistake}", source.name));
            }
        }
        warnings
    }

    pub fn sources(&self) -> Vec<String> {
        self.config.file_sources().keys().cloned().collect()
    }
}

fn worker_start_values(text: &str) -> Vec<Option<Value>> {
    let file = config::parse_yaml(text).unwrap_or_default();
    WORKER_START_KEYS
        .iter()
        .map(|key| file.pointer(key).cloned())
        .collect()
}

fn hash_secret_files(path: &Path, text: &str) -> String {
    let file = config::parse_yaml(text).unwrap_or_default();
    let sources = file.get("sources").and_then(Value::as_object);
    let names = sources
        .into_iter()
        .flat_map(|all| all.values())
        .filter_map(|source| source["secret_file"].as_str());

    let folder = path.parent().unwrap_or(Path::new(""));
    let contents = names.map(|name| {
        Limit::SETTINGS
            .read_text(folder.join(name))
            .unwrap_or_default()
    });
    hash(&contents.collect::<Vec<_>>().join("\n"))
}

/// Hashes a text in the same way as [`hooks_core::Config::hash`], so that the two can be compared.
fn hash(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..8])
}

/// Reads the file, and fails on every error that would keep a service from starting.
fn read(path: &Path) -> Result<WholeConfig> {
    let config = config::load::<WholeConfig>(path, Service::Hooksctl)
        .map_err(|error| CommandError::failed(indented_prose(&error.to_string())))?;
    signing::check(path, &config)?;
    Ok(config)
}

fn first_config() -> String {
    format!(
        "# yaml-language-server: $schema={NAME}/{SCHEMA_FILE}\n\
         # Created by `hooksctl dev`, which applies changes at once.\n\
         \n\
         push:\n\
         \x20 # Allow subscriptions to send to this machine and its network.\n\
         \x20 allow_destinations: [loopback, private]\n\
         \x20 # Store up to 1 KiB of error responses. Off by default, because they can \
         contain personal data.\n\
         \x20 record_error_responses: true\n\
         \n\
         sources:\n\
         \x20 # `hooksctl send demo` sends signed test events.\n\
         \x20 {DEMO_SOURCE}:\n\
         \x20   verifier: standard_webhooks\n\
         \x20   secret_file: {NAME}/{DEMO_SECRET}\n\
         \n\
         \x20 # Add providers in the console, with `hooksctl sources add`, or here:\n\
         \x20 # github:\n\
         \x20 #   verifier: github\n\
         \x20 #   secret: ${{GITHUB_WEBHOOK_SECRET}}\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_configuration_is_valid_and_changes_are_reported_once() {
        let parent = tempfile::tempdir().expect("a folder");
        let folder = Folder::open(parent.path()).expect("open");
        let path = parent.path().join("hooks.yaml");

        let mut file = ConfigFile::open(&path, &folder).expect("written and read");

        assert!(file.is_new);
        assert_eq!(file.sources(), ["demo"]);
        assert_eq!(file.example_source(), "demo");
        assert!(file.reload_if_changed().expect("unchanged").is_none());

        folder
            .write(
                DEMO_SECRET,
                "whsec_YW5vdGhlci1zZWNyZXQtb2YtdGhpcy1zb3VyY2U=\n",
            )
            .expect("write");
        assert_eq!(
            file.reload_if_changed().expect("valid"),
            Some(ConfigChange::Sources)
        );
        assert!(file.reload_if_changed().expect("unchanged").is_none());

        let more = format!(
            "{}  more: {{verifier: github, secret: a-secret}}\n",
            first_config()
        );
        std::fs::write(&path, &more).expect("write");
        assert_eq!(
            file.reload_if_changed().expect("valid"),
            Some(ConfigChange::Sources)
        );

        std::fs::write(
            &path,
            format!("{more}subscribe: {{allow_origins: ['https://a.example']}}\n"),
        )
        .expect("write");
        assert_eq!(
            file.reload_if_changed().expect("valid"),
            Some(ConfigChange::Settings)
        );

        std::fs::write(&path, more.replace("push:\n", "push:\n  concurrency: 7\n")).expect("write");
        assert_eq!(
            file.reload_if_changed().expect("valid"),
            Some(ConfigChange::Anything)
        );

        std::fs::write(&path, "sources: {broken: {}}\n").expect("spoil it");
        let error = file.reload_if_changed().expect_err("faulty").to_string();
        assert!(error.contains("sources"), "{error}");
        assert!(file.reload_if_changed().expect("told already").is_none());
        assert_eq!(file.sources(), ["demo", "more"]);

        std::fs::write(
            &path,
            "sources:\n  github: {verifier: github, secret: a-secret}\n",
        )
        .expect("write");
        file.reload_if_changed().expect("valid");
        assert_eq!(file.example_source(), "github");
    }

    #[test]
    fn first_configuration_refers_to_a_schema_that_each_start_replaces() {
        let parent = tempfile::tempdir().expect("a folder");
        let folder = Folder::open(parent.path()).expect("open");
        let path = parent.path().join("hooks.yaml");
        ConfigFile::open(&path, &folder).expect("written and read");

        let text = std::fs::read_to_string(&path).expect("read");
        let link = text
            .lines()
            .find_map(|line| line.strip_prefix("# yaml-language-server: $schema="));
        let schema = parent.path().join(link.expect("a link to the schema"));

        std::fs::write(&schema, "of an older version").expect("write");
        ConfigFile::open(&path, &folder).expect("read again");

        assert_eq!(std::fs::read_to_string(schema).expect("read"), SCHEMA);
    }

    #[test]
    fn invalid_declared_subscriptions_are_reported() {
        let parent = tempfile::tempdir().expect("a folder");
        let folder = Folder::open(parent.path()).expect("open");
        let path = parent.path().join("hooks.yaml");
        let mut file = ConfigFile::open(&path, &folder).expect("written and read");

        for (subscriptions, expected) in [
            ("    - name: shop", "push.subscriptions: must be a mapping"),
            (
                "    shop: {source: demo}",
                "push.subscriptions.shop.url: is required",
            ),
            (
                "    shop: {source: No!, url: 'http://127.0.0.1:1/'}",
                "push.subscriptions.shop.source",
            ),
            (
                "    shop: {source: demo, url: 'http://127.0.0.1:1/', signing: morse}",
                "push.subscriptions.shop.signing",
            ),
        ] {
            let text = first_config().replace(
                "push:\n",
                &format!("push:\n  subscriptions:\n{subscriptions}\n"),
            );

            std::fs::write(&path, text).expect("write");
            let error = file.reload_if_changed().expect_err(expected).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
