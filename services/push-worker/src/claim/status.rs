//! Updates the readiness condition `protocol` (L12) and the metrics about pending deliveries and maintenance.

use crate::metrics::Metrics;
use crate::store;
use hooks_core::admin::Readiness;
use hooks_core::db::{self, Pool};
use std::time::Duration;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// Runs until shutdown. `ours` is the worker's version of the claim protocol.
pub async fn run(pool: Pool, ours: i32, metrics: Metrics, readiness: Readiness, shutdown: CancellationToken) {
    loop {
        let known = update(&pool, ours, &metrics, &readiness).await;
        let pause = Duration::from_secs(if known { 10 } else { 1 });
        tokio::select! {
            () = sleep(pause) => {}
            () = shutdown.cancelled() => return,
        }
    }
}

async fn update(pool: &Pool, ours: i32, metrics: &Metrics, readiness: &Readiness) -> bool {
    let Ok(connection) = pool.get().await else { return false };
    match store::protocol(&connection).await {
        Ok(theirs) if theirs > ours => readiness.fail(
            "protocol",
            format!("this worker uses claim protocol {ours}, but the database needs {theirs}, so it claims nothing; start a newer build"),
        ),
        Ok(_) => readiness.hold("protocol"),
        Err(error) => {
            log::debug!("cannot read the claim protocol: {}", db::describe(&error));
            return false;
        }
    }
    if let Ok(depth) = store::depth(&connection).await {
        metrics.open_deliveries.set(depth.open);
        metrics.due_deliveries.set(depth.due);
        metrics.oldest_due_seconds.set(depth.oldest);
    }
    if let Ok(last) = store::last_maintenance(&connection).await {
        metrics.maintenance_completed_timestamp_seconds.set(last.completed_at);
        metrics.maintenance_deadline_timestamp_seconds.set(last.late_at);
    }
    if let Ok(failing) = store::failing_longest(&connection).await {
        metrics.set_failing(failing);
    }
    true
}
