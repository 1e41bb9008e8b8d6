//! The row of this process in `service_instances`. The inspector and `hooksctl doctor` show these
//! rows.

use super::settings::{RetentionSettings, ServiceConfig};
use crate::config::Service;
use crate::sources::RecordedRetentions;
use hooks_postgres::{Connection, Pool, StoreError, query};
use hooks_telemetry::tasks::restarting;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);
/// The pause after a failed heartbeat. It is short because, after a source has changed, the
/// inspector's API waits only five seconds for the heartbeats to report the new revision.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

hooks_postgres::statements! {
    HEARTBEAT =
        "with recorded_file as (
             insert into hooks_relay.config_files (config_hash) values ($config_hash)
             on conflict do nothing)
         insert into hooks_relay.service_instances
             (id, service, version, config_hash, max_connections, started_at, seen_at, revision,
                 has_wrong_keys)
         values ($id, $service, $version, $config_hash, $max_connections, now(), now(), $revision,
             $has_wrong_keys)
         on conflict (id) do update
         set seen_at = now(), config_hash = excluded.config_hash, revision = excluded.revision,
             has_wrong_keys = excluded.has_wrong_keys";
    RECORD_RETENTION =
        "insert into hooks_relay.retention_settings (name, retention, ambiguous_retention)
         values ($name, make_interval(secs => $seconds), $ambiguous_text)
         on conflict (name) do update
         set retention = excluded.retention, ambiguous_retention = excluded.ambiguous_retention";
    LAST_HEARTBEAT = "update hooks_relay.service_instances set seen_at = now() where id = $id";
    REMOVE = "delete from hooks_relay.service_instances where id = $id";
}

/// The identity of this process.
#[derive(Debug, Clone)]
pub struct Instance {
    pub id: Uuid,
    service: Service,
    applied: watch::Sender<AppliedConfig>,
}

/// The configuration that a process uses.
#[derive(Debug, Clone)]
struct AppliedConfig {
    config_hash: String,
    retention: RetentionSettings,
    /// The revision of the managed sources.
    revision: Option<i64>,
    has_wrong_keys: bool,
}

impl Instance {
    pub fn new(service: Service, config: &impl ServiceConfig) -> Self {
        Self {
            id: Uuid::new_v4(),
            service,
            applied: watch::Sender::new(AppliedConfig {
                config_hash: config.hash.clone(),
                retention: config.retention_settings(),
                revision: None,
                has_wrong_keys: false,
            }),
        }
    }

    /// Makes the heartbeat report a new configuration.
    pub fn reconfigured(&self, config: &impl ServiceConfig) {
        self.applied.send_modify(|applied| {
            applied.config_hash = config.hash.clone();
            applied.retention = config.retention_settings();
        });
    }

    /// Reports the revision of the managed sources that this process serves.
    pub(super) fn report_revision(&self, revision: Option<i64>) {
        self.applied.send_if_modified(|applied| {
            let has_changed = applied.revision != revision;
            applied.revision = revision;
            has_changed
        });
    }

    /// Reports whether this process can decrypt none of the stored secrets that it needs.
    pub(crate) fn report_wrong_keys(&self, has_wrong_keys: bool) {
        self.applied.send_if_modified(|applied| {
            let has_changed = applied.has_wrong_keys != has_wrong_keys;
            applied.has_wrong_keys = has_wrong_keys;
            has_changed
        });
    }

    /// Starts the *heartbeat*, a task that updates the row regularly and after every reported
    /// change, and removes it at shutdown.
    pub fn keep_alive(
        self,
        pool: Pool,
        max_connections: i64,
        shutdown: CancellationToken,
    ) -> tokio::task::JoinHandle<()> {
        tokio::spawn(restarting("heartbeat", async move || {
            let mut reports = self.applied.subscribe();
            let mut recorded = RetentionSettings::default();

            while !shutdown.is_cancelled() {
                let applied = reports.borrow_and_update().clone();
                let started_at = tokio::time::Instant::now();
                let result = self
                    .store(&pool, &applied, max_connections, &mut recorded)
                    .await;

                let pause = match result {
                    // Count from the start of the write, because `seen_at` is the time at which the
                    // statement began. After a long wait for a standby, it is already old.
                    Ok(()) => HEARTBEAT_INTERVAL.saturating_sub(started_at.elapsed()),
                    Err(error) => {
                        log::debug!("cannot update service_instances: {error}");
                        RETRY_INTERVAL
                    }
                };

                tokio::select! {
                    () = tokio::time::sleep(pause) => {}
                    _ = reports.changed() => {}
                    () = shutdown.cancelled() => {}
                }
            }

            if let Ok(connection) = pool.get().await {
                // After a database outage, this process may be recorded as vanished. Only a
                // heartbeat clears that record, so send one before removing the row.
                let _ = connection.run(query!(LAST_HEARTBEAT { id: self.id })).await;
                let _ = connection.run(query!(REMOVE { id: self.id })).await;
            }
        }))
    }

    /// Writes one heartbeat, and the retention settings if they differ from `recorded`, which is
    /// what this process has last written.
    async fn store(
        &self,
        pool: &Pool,
        applied: &AppliedConfig,
        max_connections: i64,
        recorded: &mut RetentionSettings,
    ) -> Result<(), StoreError> {
        let connection = pool.get().await?;

        if *recorded != applied.retention {
            record_retentions(&connection, &applied.retention).await?;
            *recorded = applied.retention.clone();
        }

        let service = self.service.name();
        let query = query!(HEARTBEAT {
            id: self.id,
            service,
            version: env!("CARGO_PKG_VERSION"),
            config_hash: applied.config_hash,
            max_connections,
            revision: applied.revision,
            has_wrong_keys: applied.has_wrong_keys
        });
        connection.run(query).await?;
        Ok(())
    }
}

/// Records a service's retention settings, and logs those that don't apply as they are written.
async fn record_retentions(
    connection: &Connection,
    settings: &RetentionSettings,
) -> Result<(), StoreError> {
    let recorded = RecordedRetentions::read(connection, Some(&[])).await?;

    for (name, setting) in settings {
        let retention = setting.over(recorded.setting(name));
        let seconds = retention.seconds();
        let ambiguous_text = setting.ambiguous_text();
        let query = query!(RECORD_RETENTION {
            name,
            seconds,
            ambiguous_text
        });
        connection.run(query).await?;

        if let Some(error) = setting.ambiguity(name) {
            log::warn!("{error}; until then, nothing is deleted by this setting");
        } else if retention != setting.value() {
            log::warn!("`{name}` is not set, so it stays {retention}; to shorten it, set it");
        }
    }
    Ok(())
}
