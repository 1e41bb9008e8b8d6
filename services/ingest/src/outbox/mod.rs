//! Moves events from the outboxes of applications to the log. `migrations/outbox.sql` describes an
//! outbox.

mod mover;
mod pace;
mod row;

use crate::config::IngestConfig;
use crate::intake::state::Ingest;
use crate::metrics::OutboxLabel;
use crate::store;
use hooks_core::db::{Pool, StoreError, Target};
use hooks_core::query;
use hooks_core::service::StartError;
use hooks_core::tasks::restarting;
use hooks_core::timing::backoff::ReconnectBackoff;
use hooks_core::{ExposeSecret as _, Secret};
use hooks_ingest_api::outbox::Outbox;
use mover::{Mover, OldestEvent};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::{Mutex, Notify, watch};
use tokio_util::task::AbortOnDropHandle;

/// The running movers, one task per outbox.
#[derive(Debug)]
pub struct Movers {
    ingest: Ingest,
    /// Connections to the relay's database, for status reports.
    pool: Pool,
    tasks: Mutex<Tasks>,
}

#[derive(Debug, Default)]
struct Tasks {
    movers: BTreeMap<String, MoverTask>,
    /// The task that records the names of the outboxes in the relay's database.
    registration: Option<AbortOnDropHandle<()>>,
}

/// A running mover, and the settings that it uses.
#[derive(Debug)]
struct MoverTask {
    outbox: Outbox,
    url: Secret,
    reloaded: Arc<Notify>,
    handle: AbortOnDropHandle<()>,
}

impl MoverTask {
    fn has_settings(&self, outbox: &Outbox, config: &IngestConfig) -> bool {
        self.outbox.publish == outbox.publish
            && self.outbox.database.is_some() == outbox.database.is_some()
            && self.url.expose_secret() == url(outbox, config).expose_secret()
    }

    /// Stops the mover. That is safe at any point, because the log recognises an event that is
    /// moved twice.
    async fn stop(self) {
        self.handle.abort();
        let _ = self.handle.await;
    }
}

impl Movers {
    pub async fn start(
        ingest: Ingest,
        pool: Pool,
        config: &IngestConfig,
    ) -> Result<Self, StartError> {
        let movers = Self {
            ingest,
            pool,
            tasks: Mutex::default(),
        };
        movers.reload(config).await?;
        Ok(movers)
    }

    /// Restarts the movers whose outbox has other settings. The others keep their connection and
    /// their lease, and retry the events that they could not move.
    pub async fn reload(&self, config: &IngestConfig) -> Result<(), StartError> {
        let targets = targets(config)?;
        let mut tasks = self.tasks.lock().await;

        for (name, task) in std::mem::take(&mut tasks.movers) {
            if let Some(outbox) = config.outboxes.get(&name)
                && task.has_settings(outbox, config)
            {
                task.reloaded.notify_one();
                tasks.movers.insert(name, task);
            } else {
                task.stop().await;
                let label = OutboxLabel { outbox: name };
                self.ingest.metrics.outbox_oldest_seconds.remove(&label);
            }
        }

        let names = config.outboxes.keys().cloned().collect();
        let registration = tokio::spawn(register(self.pool.clone(), names));
        tasks.registration = Some(AbortOnDropHandle::new(registration));

        for ((name, outbox), target) in config.outboxes.iter().zip(targets) {
            tasks
                .movers
                .entry(name.clone())
                .or_insert_with(|| self.spawn(name, outbox, target, config));
        }
        Ok(())
    }

    fn spawn(
        &self,
        name: &str,
        outbox: &Outbox,
        target: Target,
        config: &IngestConfig,
    ) -> MoverTask {
        let reloaded = Arc::new(Notify::new());
        let mover = Mover {
            name: name.to_owned(),
            publish: outbox.publish.clone(),
            target,
            ingest: self.ingest.clone(),
            pool: self.pool.clone(),
            checks_role: outbox.database.is_some(),
            last_key: 0.into(),
            oldest: watch::Sender::new(OldestEvent::unknown()),
            reloaded: reloaded.clone(),
        };

        let moving = restarting("outbox", async move || mover.run().await);
        let handle = AbortOnDropHandle::new(tokio::spawn(moving));
        MoverTask {
            outbox: outbox.clone(),
            url: url(outbox, config).clone(),
            reloaded,
            handle,
        }
    }

    pub async fn stop(self) {
        for task in self.tasks.into_inner().movers.into_values() {
            task.stop().await;
        }
    }
}

/// Records which outboxes are configured. Retries until the database is there.
async fn register(pool: Pool, names: Vec<String>) {
    let mut pause = ReconnectBackoff::default();
    while let Err(reason) = write_names(&pool, &names).await {
        log::debug!("cannot record the outboxes: {reason}");
        pause.wait().await;
    }
}

async fn write_names(pool: &Pool, names: &[String]) -> Result<(), StoreError> {
    let connection = pool.get().await?;
    connection
        .run(query!(store::LIST_OUTBOXES { names }))
        .await?;
    Ok(())
}

/// The URL of an outbox's database. A mover keeps a lock and listens, so it bypasses a transaction
/// pooler if it can.
fn url<'a>(outbox: &'a Outbox, config: &'a IngestConfig) -> &'a Secret {
    outbox
        .database
        .as_ref()
        .unwrap_or(config.direct_database_url())
}

/// Parses the database URL of each outbox, in the order of their names.
pub fn targets(config: &IngestConfig) -> Result<Vec<Target>, StartError> {
    let mut targets = Vec::new();
    for (name, outbox) in &config.outboxes {
        let target = Target::parse(url(outbox, config))
            .map_err(|error| format!("outboxes.{name}.database: {error}"))?;
        targets.push(target);
    }
    Ok(targets)
}
