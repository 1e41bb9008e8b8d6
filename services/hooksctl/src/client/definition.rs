//! Finds the definition of a source: in `hooks.yaml`, in the database, or through the inspector.

use super::Inspector;
use crate::database::sources::{
    can_read_secrets, default_config, needs_secret, verification, with_secrets,
};
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::output::{Hint, hooksctl, indented_prose, printable, with_commands};
use anyhow::Result;
use hooks_core::config::{self, ConfigError, Service, Source};
use hooks_core::sources::SourceEntry;
use hooks_core::{Config, Secret};
use hooks_input::limited::Limit;
use hooks_inspector_api::sources::{self, ManagedBy, SourceStatus};
use hooks_verify::VerifierSettings;
use serde_json::Value;
use std::path::{Path, PathBuf};

/// Where a definition comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DefinitionOrigin {
    File(PathBuf),
    /// A managed source, with its secrets.
    Database,
    /// A managed source without its secrets, because the API never returns them.
    Inspector,
}

/// A source with the configuration that supplies its defaults.
#[derive(Debug)]
pub struct Definition {
    pub config: Config,
    pub source: Source,
    pub origin: DefinitionOrigin,
}

impl Definition {
    /// Finds a source in the file, or else in the database.
    ///
    /// The database is used only if hooksctl has its URL and encryption keys, as it does in a
    /// folder where `dev` runs.
    pub async fn find(path: &Path, name: &str) -> Result<Option<Self>> {
        let config = local_config(path, name)?;
        if let Some(source) = config.file_sources().get(name).cloned() {
            return Ok(Some(Self {
                config,
                source,
                origin: DefinitionOrigin::File(path.to_owned()),
            }));
        }

        let Some(snapshot) = with_secrets(&config).await? else {
            return Ok(None);
        };
        match snapshot.entry(name) {
            Some(SourceEntry::Defined(source)) => Ok(Some(Self {
                config,
                source: Source::clone(source),
                origin: DefinitionOrigin::Database,
            })),
            Some(SourceEntry::Invalid { reason, .. }) => {
                let message = format!("`{name}` is invalid: {}", printable(reason));
                Err(CommandError::failed(message).into())
            }
            Some(SourceEntry::Deleted(_)) => {
                Err(CommandError::not_found(format!("`{name}` was deleted")).into())
            }
            None => Ok(None),
        }
    }

    /// Finds a source as [`Definition::find`] does. If that finds nothing and there is a token,
    /// asks the inspector.
    pub async fn find_or_ask(
        path: &Path,
        name: &str,
        inspector: Option<Inspector>,
    ) -> Result<Option<Self>> {
        if let Some(definition) = Self::find(path, name).await? {
            return Ok(Some(definition));
        }

        match inspector {
            Some(inspector) if inspector.has_token() => {
                Self::ask(&inspector, local_config(path, name)?, name).await
            }
            _ => Ok(None),
        }
    }

    /// Reads a managed source through the inspector.
    async fn ask(inspector: &Inspector, config: Config, name: &str) -> Result<Option<Self>> {
        let api_source = match inspector.source(name).await {
            Ok(source) => source,
            Err(error) if error.is_exit(Exit::NotFound) => return Ok(None),
            Err(error) => return Err(error),
        };
        if api_source.managed_by != ManagedBy::Api || api_source.status == SourceStatus::Deleted {
            return Ok(None);
        }

        // Only administrators see the settings. For other users, fall back to the preset's name,
        // which is enough in most cases.
        let mut settings = api_source
            .settings
            .map(|settings| settings.to_members())
            .unwrap_or_default();
        let verifier = settings
            .remove("verifier")
            .unwrap_or_else(|| Value::from(api_source.verifier));
        if let Some(recover) = settings.get_mut("recover")
            && recover.is_object()
        {
            // The API never returns the provider's API key for recovery. Only ingest uses that key,
            // so a placeholder is enough.
            let key = hooks_core::config::RecoverSettings::credential_name(recover);
            recover[key] = "placeholder".into();
        }

        let mut source = config
            .read_managed(name, &verifier, &settings)
            .map_err(|errors| {
                let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
                let message = format!("`{name}` is invalid: {}", errors.join("; "));
                CommandError::failed(printable(&message))
            })?;
        source.public_url = source.public_url.or(api_source.url);

        Ok(Some(Self {
            config,
            source,
            origin: DefinitionOrigin::Inspector,
        }))
    }

    /// If `secret` is given, makes it the source's only secret.
    pub fn with_secret(mut self, secret: Option<Secret>) -> Self {
        if let Some(secret) = secret {
            self.source.secrets = vec![secret];
        }
        self
    }

    /// Returns the settings of the source's verifier.
    pub fn settings(&self) -> VerifierSettings {
        let settings = verification(&self.source, &self.config);
        VerifierSettings {
            secret_is_optional: !matches!(self.origin, DefinitionOrigin::File(_)),
            ..settings
        }
    }

    /// Whether this is a managed source that rejects events until it has a secret.
    pub fn needs_secret(&self) -> bool {
        self.source.secrets.is_empty() && needs_secret(&self.source, &self.config)
    }
}

/// The verifier of a managed source, as the inspector shows it to administrators.
pub fn verifier(source: &sources::Source) -> Option<&Value> {
    source.settings.as_ref()?.verifier.as_ref()?.as_ref()
}

/// Whether a managed source has `verifier: publish`.
pub fn is_published(source: &sources::Source) -> bool {
    verifier(source).is_some_and(hooks_verify::is_published)
}

/// Loads the file, or the defaults if there is none. Managed sources need no file.
fn local_config(path: &Path, name: &str) -> Result<Config> {
    if path.exists() {
        load(path, name)
    } else {
        default_config(Service::Hooksctl)
    }
}

/// Returns the error for a source that was not found. `instead` suggests another way to supply a
/// managed source's secret.
pub fn not_found(path: &Path, name: &str, instead: &Hint) -> anyhow::Error {
    let list = hooksctl!("sources list");
    let advice = if can_read_secrets() {
        [("list all sources", &list)]
    } else {
        [("for a managed source", instead)]
    };

    if !path.exists() && !can_read_secrets() {
        let text = format!(
            "hooksctl doesn't know the secret of `{name}`, because there is no {} here",
            path.display()
        );
        return CommandError::usage(with_commands(&text, &advice)).into();
    }

    let config = match load(path, name) {
        Ok(config) => config,
        Err(error) => {
            return CommandError::usage(with_commands(&error.to_string(), &advice)).into();
        }
    };

    let names: Vec<&str> = config.file_sources().keys().map(String::as_str).collect();
    let name_list = if names.is_empty() {
        "none".to_owned()
    } else {
        names.join(", ")
    };
    let text = format!(
        "{} has no source `{name}`; it has {name_list}",
        path.display()
    );
    CommandError::not_found(with_commands(&text, &advice)).into()
}

/// Loads the file. Ignores errors that only concern other sources, such as a variable that is set
/// only where ingest runs.
fn load(path: &Path, name: &str) -> Result<Config> {
    let error = match config::load(path, Service::Hooksctl) {
        Ok(config) => return Ok(config),
        Err(error) => error,
    };

    let message = indented_prose(&error.to_string());
    let affects_source = error
        .errors
        .iter()
        .any(|(_, problem)| concerns(&problem.field, name));
    if affects_source {
        return Err(CommandError::usage(message).into());
    }

    load_with_placeholders(path).map_err(|_| CommandError::usage(message).into())
}

/// Whether an error at this key path affects the source `name`.
fn concerns(key: &str, name: &str) -> bool {
    match key.strip_prefix("sources.") {
        Some(rest) => rest == name || rest.starts_with(&format!("{name}.")),
        None => true,
    }
}

/// Loads the file with a placeholder for every variable that is not set.
fn load_with_placeholders(path: &Path) -> Result<Config, ConfigError> {
    let text = Limit::SETTINGS.read_text(path).unwrap_or_default();
    let folder = path.parent().unwrap_or(Path::new("")).to_owned();
    let lookup = |name: &str| Some(std::env::var(name).unwrap_or_else(|_| "unset".to_owned()));

    config::parse(
        &path.display().to_string(),
        &text,
        &folder,
        Service::Hooksctl,
        &lookup,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_other_sources_are_ignored() {
        assert!(concerns("sources.demo.secret", "demo"));
        assert!(concerns("sources.demo", "demo"));
        assert!(concerns("push.lease", "demo"));
        assert!(!concerns("sources.demo2.secret", "demo"));
    }
}
