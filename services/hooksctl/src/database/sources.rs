//! Reads the sources from the database: their status, and the secrets of managed ones.

use super::{connect, expect_schema, failed, keyring, store, url};
use crate::error::CommandError;
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_core::config::{self, Config, ReadConfig, SYSTEM_SOURCE, Service, Source};
use hooks_core::db::{Connection, ConnectionOptions};
use hooks_core::query;
use hooks_core::sources::{SourceEntry, SourcesSnapshot};
use hooks_inspector_api::sources::{self, ManagedBy, SourceStatus, TURNED_OFF};
use hooks_verify::{Verifier, VerifierSettings};
use serde::Serialize;
use std::path::Path;
use std::sync::Arc;
use time::OffsetDateTime;

/// A source's status, in the same form whether it was read from the database or the inspector.
#[derive(Debug, Serialize)]
pub struct SourceSummary {
    pub name: String,
    /// Whether the source is defined. `None` if only hooks.yaml could tell, and that file is not
    /// here.
    pub configured: Option<bool>,
    pub managed_by: ManagedBy,
    /// `None` in the same case as `configured`.
    pub status: Option<SourceStatus>,
    pub status_reason: Option<String>,
    /// Whether hooks.yaml defines a source with the same name as a managed source, which it
    /// overrides.
    pub overrides_managed: bool,
    pub paused: bool,
    /// Why the last request was rejected, if the source currently rejects all requests.
    pub rejecting: Option<String>,
    pub last_sequence: i64,
    pub last_received_at: Option<Timestamp>,
    pub listeners: i64,
    pub subscriptions: i64,
}

impl From<&sources::Source> for SourceSummary {
    fn from(source: &sources::Source) -> Self {
        Self {
            name: source.name.clone(),
            configured: Some(source.configured),
            managed_by: source.managed_by,
            status: Some(source.status),
            status_reason: source.status_reason.clone(),
            overrides_managed: source.overrides_managed,
            paused: source.paused,
            rejecting: source.rejecting.clone(),
            last_sequence: source.last_sequence,
            last_received_at: source.last_received_at,
            listeners: source.listeners,
            subscriptions: source.subscriptions,
        }
    }
}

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

    let connection = connect(ConnectionOptions::service("hooksctl")).await?;
    expect_schema(&connection).await?;

    let snapshot = SourcesSnapshot::load(config, &connection, Some(keys))
        .await
        .map_err(unreadable)?;
    Ok(Some(snapshot))
}

fn unreadable(error: impl std::fmt::Display) -> CommandError {
    CommandError::failed(format!("the managed sources cannot be read: {error}"))
}

/// Every source that was ever defined. `config` is the local hooks.yaml, read without secrets.
pub(crate) async fn summaries(
    connection: &Connection,
    config: Option<&Config>,
) -> Result<Vec<SourceSummary>> {
    let defaults = default_config(Service::HooksctlWithoutSecrets)?;
    let snapshot = SourcesSnapshot::load(config.unwrap_or(&defaults), connection, None)
        .await
        .map_err(unreadable)?;

    let rows = connection
        .rows(query!(store::LIST_SOURCES))
        .await
        .map_err(failed)?;
    Ok(rows
        .iter()
        .map(|row| summary(row, &snapshot, config))
        .collect())
}

/// Who manages a source, and its status. The fields are those of [`SourceSummary`].
struct SourceState {
    managed_by: ManagedBy,
    status: Option<SourceStatus>,
    status_reason: Option<String>,
}

impl SourceState {
    fn of(row: &tokio_postgres::Row, snapshot: &SourcesSnapshot, file: Option<&Config>) -> Self {
        let name: &str = row.get("source");
        let problem: Option<String> = row.get("problem");
        let is_managed: bool = row.get("is_managed");

        match snapshot.entry(name) {
            Some(SourceEntry::Defined(source)) if source.managed.is_none() => {
                Self::in_file(Some(SourceStatus::Active))
            }
            Some(SourceEntry::Defined(_)) if problem.is_some() => {
                Self::managed(SourceStatus::Invalid, problem)
            }
            Some(SourceEntry::Defined(source)) if needs_secret(source, snapshot.config()) => {
                Self::managed(SourceStatus::NeedsSecret, None)
            }
            Some(SourceEntry::Defined(_)) => Self::managed(SourceStatus::Active, None),
            Some(SourceEntry::Invalid { reason, .. }) => {
                Self::managed(SourceStatus::Invalid, Some(reason.clone()))
            }
            Some(SourceEntry::Deleted(_)) => Self::managed(SourceStatus::Deleted, None),
            None if name == SYSTEM_SOURCE => Self::in_file(Some(SourceStatus::Active)),
            None if is_managed && !snapshot.config().managed_sources => {
                Self::managed(SourceStatus::Deleted, Some(TURNED_OFF.to_owned()))
            }
            None if file.is_some() => Self::in_file(Some(SourceStatus::Deleted)),
            None => Self::in_file(None),
        }
    }

    fn in_file(status: Option<SourceStatus>) -> Self {
        Self {
            managed_by: ManagedBy::File,
            status,
            status_reason: None,
        }
    }

    fn managed(status: SourceStatus, status_reason: Option<String>) -> Self {
        Self {
            managed_by: ManagedBy::Api,
            status: Some(status),
            status_reason,
        }
    }
}

fn summary(
    row: &tokio_postgres::Row,
    snapshot: &SourcesSnapshot,
    file: Option<&Config>,
) -> SourceSummary {
    let name: String = row.get("source");
    let last_received_at: Option<OffsetDateTime> = row.get("last_received_at");
    let SourceState {
        managed_by,
        status,
        status_reason,
    } = SourceState::of(row, snapshot, file);

    // Any other status already explains why requests are rejected.
    let rejecting = match status {
        None | Some(SourceStatus::Active) => row.get("rejecting"),
        Some(_) => None,
    };

    SourceSummary {
        configured: status.map(|status| status != SourceStatus::Deleted),
        overrides_managed: snapshot.shadowed().contains(&name),
        name,
        managed_by,
        status,
        status_reason,
        paused: row.get("paused"),
        rejecting,
        last_sequence: row.get("last_sequence"),
        last_received_at: last_received_at.map(Timestamp),
        listeners: row.get("listeners"),
        subscriptions: row.get("subscriptions"),
    }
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
