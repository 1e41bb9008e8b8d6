//! Reads the managed sources and their secrets from the database.

use super::{connect_checked, keyring, url};
use crate::error::CommandError;
use anyhow::Result;
use hooks_core::config::{self, Config, ReadConfig, Service, Source};
use hooks_core::sources::{RecordedRetentions, SourcesSnapshot};
use hooks_postgres::ConnectionOptions;
use hooks_verify::{Verifier, VerifierSettings};
use std::path::Path;
use std::sync::Arc;

/// The configuration of an empty hooks.yaml.
pub fn default_config<T: ReadConfig>(service: Service) -> Result<T> {
    let env = |name: &str| std::env::var(name).ok();
    let config = config::parse("hooks.yaml", "{}", Path::new(""), service, &env)?;
    Ok(config)
}

/// Whether hooksctl has the database's URL and the keys that decrypt its secrets.
pub fn can_read_secrets() -> bool {
    url().is_some() && keyring().is_ok()
}

/// All sources with the secrets of the managed ones. `None` without the database's URL or the keys.
pub(crate) async fn with_secrets(config: &Config) -> Result<Option<Arc<SourcesSnapshot>>> {
    let has_url = url().is_some();
    let Ok(keys) = keyring() else {
        return Ok(None);
    };
    if !has_url || !config.managed_sources {
        return Ok(None);
    }

    let connection = connect_checked(ConnectionOptions::service("hooksctl")).await?;
    let snapshot = SourcesSnapshot::load(config, &connection, Some(keys))
        .await
        .map_err(|error| {
            CommandError::failed(format!("the managed sources cannot be read: {error}"))
        })?;
    Ok(Some(snapshot))
}

/// The retentions that the database has recorded. There are none without its URL and keys.
pub(crate) async fn recorded_retentions() -> Result<RecordedRetentions> {
    if !can_read_secrets() {
        return Ok(RecordedRetentions::default());
    }

    let connection = connect_checked(ConnectionOptions::service("hooksctl")).await?;
    Ok(RecordedRetentions::read(&connection, None).await?)
}

/// The settings of a source's verifier. A managed source is valid before it has a secret.
pub fn verification(source: &Source, config: &Config) -> VerifierSettings {
    VerifierSettings {
        secret_is_optional: source.managed.is_some(),
        ..source.verification(config)
    }
}

/// Whether a managed source has no secret, although its scheme needs one.
pub fn needs_secret(source: &Source, config: &Config) -> bool {
    let Some(managed) = &source.managed else {
        return false;
    };
    if managed.secrets != 0 {
        return false;
    }

    Verifier::compile(&verification(source, config))
        .is_ok_and(|compiled| compiled.verifier.needs_secret())
}
