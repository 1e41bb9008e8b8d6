//! Writes what other services need to know about each source: its head, its *rules* (settings such
//! as its retention and body limit), and the reason if it is invalid.

use super::{CurrentSources, ReadySource, ServedSource, Sources};
use crate::store;
use hooks_core::config::Config;
use hooks_core::sources::RecordedRetentions;
use hooks_postgres::{Connection, Pool, StoreError, query};
use hooks_verify::Locations;
use serde_json::{Map, Value, json};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::sync::Mutex;

/// Writes the rows of `sources` and `source_heads`. Cheap to clone.
#[derive(Debug, Clone)]
pub struct SourceRows {
    pool: Pool,
    sources: CurrentSources,
    /// The sources as of the last successful write. The lock is held during a write, so that older
    /// rules never replace newer ones.
    last_write: Arc<Mutex<Option<Arc<Sources>>>>,
}

impl SourceRows {
    pub fn new(pool: Pool, sources: CurrentSources) -> Self {
        Self {
            pool,
            sources,
            last_write: Arc::default(),
        }
    }

    /// Writes the sources that have changed since the last successful write.
    ///
    /// # Errors
    /// The database is unavailable. The next call includes these changes.
    pub async fn write_changed(&self) -> Result<(), StoreError> {
        let mut last_write = self.last_write.lock().await;
        *last_write = Some(self.write(last_write.as_deref()).await?);
        Ok(())
    }

    /// Writes all sources. This repairs rows that a restore or a failover has lost.
    ///
    /// # Errors
    /// The database is unavailable.
    pub async fn write_all(&self) -> Result<(), StoreError> {
        let mut last_write = self.last_write.lock().await;
        *last_write = Some(self.write(None).await?);
        Ok(())
    }

    /// Writes the sources that differ from `last_write`, and returns all that are now recorded.
    async fn write(&self, last_write: Option<&Sources>) -> Result<Arc<Sources>, StoreError> {
        let connection = self.pool.get().await?;
        let sources = self.sources.all();

        let recorded = RecordedRetentions::read(&connection, None).await?;
        let result = write_changes(&connection, last_write, &sources, &recorded).await;
        result.map_err(|error| {
            StoreError::from(error).unless_outage(|error| {
                format!("cannot create the head rows of the sources: {error}")
            })
        })?;
        Ok(sources)
    }
}

async fn write_changes(
    connection: &Connection,
    last_write: Option<&Sources>,
    sources: &Sources,
    recorded: &RecordedRetentions,
) -> Result<(), tokio_postgres::Error> {
    let SourceChanges {
        names,
        file,
        managed,
        with_new_secrets,
    } = SourceChanges::since(last_write, sources, recorded);

    let config = sources.snapshot.config();
    let is_same_file =
        last_write.is_some_and(|last_write| Arc::ptr_eq(last_write.snapshot.config(), config));
    if !is_same_file {
        let file_sources: Vec<&String> = config.file_sources().keys().collect();
        let query = query!(store::STOP_EXPECTING_EVENTS {
            file_sources,
            allows_managed: config.managed_sources
        });
        connection.run(query).await?;
        connection
            .run(query!(store::KEEP_RETENTION_OF_REMOVED { file_sources }))
            .await?;
    }

    if !file.is_empty() {
        let rules = Value::Array(file);
        let query = query!(store::REMEMBER_SOURCES { rules });
        connection.run(query).await?;
    }
    if !managed.is_empty() {
        let rules = Value::Array(managed);
        let query = query!(store::REMEMBER_MANAGED { rules });
        connection.run(query).await?;
    }

    for source in with_new_secrets {
        let age_seconds = source.compiled_at.elapsed().as_secs_f64();
        let query = query!(store::NOTE_CHANGED_SECRET {
            source: source.definition.name,
            age_seconds
        });
        connection.run(query).await?;
    }

    let handshake_names: Vec<&str> = names
        .iter()
        .copied()
        .filter(|name| expects_handshake(sources, name))
        .collect();
    let query = query!(store::EXPECT_HANDSHAKES {
        names,
        handshake_names
    });
    connection.run(query).await?;

    connection
        .run(query!(store::ENSURE_HEADS { names }))
        .await?;
    Ok(())
}

/// Records where the source's requests carry credentials, so that other services mask them. Writers
/// call this before they store the source's events, because [`SourceRows`] writes only after a
/// source is already in use.
pub async fn record_credentials(
    connection: &Connection,
    source: &ReadySource,
) -> Result<(), StoreError> {
    let are_recorded = &source.are_credentials_recorded;
    if are_recorded.load(Ordering::Relaxed) {
        return Ok(());
    }

    let credentials = Locations::from_verifier(&source.definition.verifier).credentials;
    if !credentials.is_empty() {
        let query = query!(store::REMEMBER_CREDENTIALS {
            source: source.definition.name,
            paused: source.definition.paused,
            credentials
        });
        connection.run(query).await?;
    }

    are_recorded.store(true, Ordering::Relaxed);
    Ok(())
}

/// The sources that have changed since the last write.
#[derive(Default)]
struct SourceChanges<'a> {
    names: Vec<&'a str>,
    /// The rules of the changed sources in hooks.yaml.
    file: Vec<Value>,
    /// The rules of the changed managed sources, or the problem if a source is invalid.
    managed: Vec<Value>,
    /// The sources whose secrets have changed. When such a source accepts its next event, its
    /// rejections count as fixed at once.
    with_new_secrets: Vec<&'a ReadySource>,
}

impl<'a> SourceChanges<'a> {
    fn since(
        last_write: Option<&Sources>,
        sources: &'a Sources,
        recorded: &RecordedRetentions,
    ) -> Self {
        let mut changes = Self::default();
        let config = sources.snapshot.config();

        // All processes apply a change of a managed source at the same time. A process with
        // different encryption keys may find the source invalid, and this process must not clear
        // the problem that the other one records.
        let follows_change = last_write.is_some_and(|last_write| {
            last_write.snapshot.is_loaded()
                && Arc::ptr_eq(last_write.snapshot.config(), sources.snapshot.config())
        });

        for (name, served) in sources.entries() {
            let previous = last_write.and_then(|last_write| last_write.served(name));
            if previous.is_some_and(|previous| previous.is_same(served)) {
                continue;
            }

            if let (Some(ServedSource::Ready(before)), ServedSource::Ready(after)) =
                (previous, served)
                && !before.has_same_secrets(after)
            {
                changes.with_new_secrets.push(after);
            }

            match served {
                ServedSource::Ready(source) if source.definition.managed.is_none() => {
                    changes.file.push(rules(source, config, recorded))
                }
                ServedSource::Ready(source) => {
                    let was_invalid = matches!(previous, Some(ServedSource::Invalid(_)));
                    let mut row = rules(source, config, recorded);
                    row["keeps_problem"] = (follows_change && !was_invalid).into();
                    changes.managed.push(row);
                }
                ServedSource::Invalid(source) => {
                    changes.managed.push(json!({
                        "name": name,
                        "version": source.version.map(|version| version.to_string()),
                        "problem": source.reason,
                    }));
                }
                ServedSource::Deleted => continue,
            }
            changes.names.push(name);
        }
        changes
    }
}

/// Whether the source has no configured secret, and its provider sends one.
fn expects_handshake(sources: &Sources, name: &str) -> bool {
    let Some(ServedSource::Ready(source)) = sources.served(name) else {
        return false;
    };
    source.definition.secrets.is_empty() && source.verifier.stores_secret()
}

/// The rules of a source, as `remember_sources.sql` and `remember_managed.sql` read them.
fn rules(source: &ReadySource, config: &Config, recorded: &RecordedRetentions) -> Value {
    let definition = &source.definition;
    let record = recorded.updated(config, definition);
    let Locations {
        credentials,
        scheme_headers,
    } = Locations::from_verifier(&definition.verifier);

    let mut renew_after = Map::new();
    if definition.renew_signatures {
        for scheme in source.verifier.renewals().into_iter().flatten() {
            renew_after.insert(scheme.id.to_string(), scheme.after.as_secs_f64().into());
        }
    }

    json!({
        "name": *source.name,
        "seconds": record.retention.seconds(),
        "has_own_retention": record.is_own,
        "ambiguous_retention": record.ambiguous_text,
        "paused": definition.paused,
        "credentials": credentials,
        "scheme_headers": scheme_headers,
        "renew_after": renew_after,
        "configured_body_limit": i64::try_from(source.configured_body_limit).unwrap_or(i64::MAX),
        "body_limit": i64::try_from(source.body_limit).unwrap_or(i64::MAX),
        "expect_every": definition.expect_every.map(|every| every.as_secs_f64()),
        "version": definition.managed.as_ref().map(|managed| managed.version.to_string()),
    })
}
