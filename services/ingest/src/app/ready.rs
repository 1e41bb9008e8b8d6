//! Readiness checks: every source needs its row and its head, and the event log needs partitions
//! for today and tomorrow. Whatever is missing is created here.

use crate::sources::rows::SourceRows;
use crate::store::partitions;
use hooks_core::service::key_check::SECRET_KEYS;
use hooks_postgres::{Pool, StoreError};
use hooks_telemetry::readiness::Readiness;
use hooks_telemetry::tasks::restarting;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The condition that the managed sources were loaded at least once.
pub const SOURCES: &str = "sources";
/// The condition that every source has its row and its head.
pub const HEADS: &str = "heads";
/// The condition that today's and tomorrow's partitions exist.
pub const PARTITION: &str = "partition";
pub const CONDITIONS: [&str; 4] = [SOURCES, HEADS, PARTITION, SECRET_KEYS];

/// The time between checks while they pass.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// The time between checks while one fails.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Checks and repairs the heads and the partitions until shutdown.
pub fn start(pool: Pool, rows: SourceRows, readiness: Readiness, shutdown: CancellationToken) {
    tokio::spawn(restarting("heads and partitions", async move || {
        watch(&pool, &rows, &readiness, &shutdown).await;
    }));
}

async fn watch(
    pool: &Pool,
    rows: &SourceRows,
    readiness: &Readiness,
    shutdown: &CancellationToken,
) {
    loop {
        let heads = rows.write_all().await;
        let partition = create_partitions(pool).await;
        readiness.report(HEADS, heads.as_ref().copied());
        readiness.report(PARTITION, partition.as_ref().copied());

        let is_ready = heads.is_ok() && partition.is_ok();
        let pause = if is_ready {
            CHECK_INTERVAL
        } else {
            RETRY_INTERVAL
        };
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            () = shutdown.cancelled() => return,
        }
    }
}

async fn create_partitions(pool: &Pool) -> Result<(), StoreError> {
    let connection = pool.get().await?;
    partitions::create_missing(&connection).await?;
    Ok(())
}
