//! Raises the alert `evaluation.stopped` when no inspector has checked for problems for ten
//! minutes, because most other alerts depend on those checks (docs/design/console.md#alerts). Every
//! worker watches for this, and the database lets only one of them raise the alert.

use crate::attempt::config::LiveConfig;
use crate::store;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::db::notify_or_log;
use hooks_postgres::{Pool, StoreError};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How often to ask the database. Most calls change nothing, because the database updates the time
/// since the last check only about once a minute.
const INTERVAL: Duration = Duration::from_secs(5);

/// Watches the inspectors' checks until shutdown.
pub async fn run(pool: Pool, config: LiveConfig, shutdown: CancellationToken) {
    loop {
        if let Err(error) = check(&pool, &config).await {
            log::debug!("cannot check that problems are evaluated, trying again later: {error}");
        }

        tokio::select! {
            () = tokio::time::sleep(INTERVAL) => {}
            () = shutdown.cancelled() => return,
        }
    }
}

async fn check(pool: &Pool, config: &LiveConfig) -> Result<(), StoreError> {
    let connection = pool.get().await?;
    let config = config.current();

    if store::report_stopped_evaluation(&connection, config.public_url.as_deref()).await? {
        log::warn!("no inspector has checked for problems for ten minutes, so most alerts are off");
        notify_or_log(&connection, SYSTEM_SOURCE).await;
    }
    Ok(())
}
