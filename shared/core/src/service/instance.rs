//! The row of this process in `service_instances`. The inspector and `hooksctl doctor` show these rows.

use crate::db::{Pool, StoreError};
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);
/// The pause after a failed heartbeat. The API waits five seconds for a revision.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

crate::statements! {
    HEARTBEAT =
        "insert into hooks_relay.service_instances (id, service, version, config_hash, max_connections, started_at,
             seen_at, revision)
         values ($1, $2, $3, $4, $5, now(), now(), $6)
         on conflict (id) do update
         set seen_at = now(), config_hash = excluded.config_hash, revision = excluded.revision";
    REMOVE = "delete from hooks_relay.service_instances where id = $1";
}

/// The identity of this process.
#[derive(Debug, Clone)]
pub struct Instance {
    pub id: Uuid,
    pub service: &'static str,
    applied: watch::Sender<Applied>,
}

/// The configuration that a process uses.
#[derive(Debug, Clone)]
struct Applied {
    config_hash: String,
    /// The revision of the managed sources.
    revision: Option<i64>,
}

impl Instance {
    pub fn new(service: &'static str, config_hash: String) -> Self {
        Self {
            id: Uuid::new_v4(),
            service,
            applied: watch::Sender::new(Applied {
                config_hash,
                revision: None,
            }),
        }
    }

    /// The hash of the current configuration.
    pub fn config_hash(&self) -> String {
        self.applied.borrow().config_hash.clone()
    }

    /// Reports the hash of a new configuration.
    pub fn reconfigured(&self, config_hash: &str) {
        self.applied
            .send_modify(|applied| config_hash.clone_into(&mut applied.config_hash));
    }

    /// Reports the revision of the managed sources that this process serves.
    pub(super) fn serves(&self, revision: Option<i64>) {
        self.applied.send_if_modified(|applied| {
            std::mem::replace(&mut applied.revision, revision) != revision
        });
    }

    /// Updates the row regularly and after every report. Removes it at shutdown.
    pub fn keep_alive(
        self,
        pool: Pool,
        max_connections: i64,
        shutdown: CancellationToken,
    ) -> tokio::task::JoinHandle<()> {
        tokio::spawn(async move {
            let mut reports = self.applied.subscribe();
            while !shutdown.is_cancelled() {
                let applied = reports.borrow_and_update().clone();
                let began = tokio::time::Instant::now();
                let stored = self.store(&pool, &applied, max_connections).await;
                let stored = stored
                    .inspect_err(|error| log::debug!("cannot update service_instances: {error}"));
                // The row has the time at which its statement began. After a long wait for a standby, that is too old.
                let pause = if stored.is_ok() {
                    HEARTBEAT_INTERVAL.saturating_sub(began.elapsed())
                } else {
                    RETRY_INTERVAL
                };
                tokio::select! {
                    () = tokio::time::sleep(pause) => {}
                    _ = reports.changed() => {}
                    () = shutdown.cancelled() => {}
                }
            }
            if let Ok(connection) = pool.get().await {
                let _ = connection.run(REMOVE, &[&self.id]).await;
            }
        })
    }

    async fn store(
        &self,
        pool: &Pool,
        applied: &Applied,
        max_connections: i64,
    ) -> Result<u64, StoreError> {
        let (
            version,
            Applied {
                config_hash,
                revision,
            },
        ) = (env!("CARGO_PKG_VERSION"), applied);
        let connection = pool.get().await?;
        Ok(connection
            .run(
                HEARTBEAT,
                &[
                    &self.id,
                    &self.service,
                    &version,
                    config_hash,
                    &max_connections,
                    revision,
                ],
            )
            .await?)
    }
}
