//! Moves events from the outboxes of applications to the log. `migrations/outbox.sql` describes an outbox.

mod mover;
mod pace;

use crate::routes::Ingest;
use hooks_core::config::Config;
use hooks_core::db::{Pool, Target};
use hooks_core::service::Refused;
use mover::Mover;
use tokio::sync::Mutex;
use tokio::task::JoinSet;

/// One task per outbox.
#[derive(Debug)]
pub struct Movers {
    ingest: Ingest,
    /// Connections to the relay's database, for status reports.
    pool: Pool,
    tasks: Mutex<JoinSet<()>>,
}

impl Movers {
    pub async fn start(ingest: Ingest, pool: Pool, config: &Config) -> Result<Self, Refused> {
        let movers = Self { ingest, pool, tasks: Mutex::default() };
        movers.restart(config).await?;
        Ok(movers)
    }

    /// Restarts all tasks with a new configuration. Stopping them is always safe, because a repeated move is
    /// recognised.
    pub async fn restart(&self, config: &Config) -> Result<(), Refused> {
        let targets = targets(config)?;
        let mut tasks = self.tasks.lock().await;
        tasks.shutdown().await;
        for ((name, outbox), target) in config.outboxes.iter().zip(targets) {
            let mover = Mover {
                name: name.clone(),
                publish: outbox.publish.clone(),
                target,
                ingest: self.ingest.clone(),
                pool: self.pool.clone(),
            };
            tasks.spawn(mover.run());
        }
        Ok(())
    }

    pub async fn stop(self) {
        self.tasks.into_inner().shutdown().await;
    }
}

/// How to connect to each outbox. A mover holds a lock and listens, so it bypasses a transaction pooler if it can.
pub fn targets(config: &Config) -> Result<Vec<Target>, Refused> {
    let target = |(name, outbox): (&String, &hooks_core::config::Outbox)| {
        let url = outbox.database.as_ref().unwrap_or(config.direct_database_url());
        Target::parse(url).map_err(|error| Refused::from(format!("outboxes.{name}.database: {error}")))
    };
    config.outboxes.iter().map(target).collect()
}
