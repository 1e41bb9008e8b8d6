//! Raises the basic alerts while no inspector evaluates problems (ADR 54). `fallback.sql` has the
//! rules. Every worker looks, and the database lets only one of them report.

use crate::attempt::config::LiveConfig;
use crate::store;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::db::{Pool, StoreError, notify_or_log};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// How often to look for incidents. They open only after minutes, so this adds little delay.
const INTERVAL: Duration = Duration::from_secs(5);

/// Reports incidents until shutdown. `new_incidents` wakes it before the next interval.
pub async fn run(
    pool: Pool,
    config: LiveConfig,
    new_incidents: Arc<Notify>,
    shutdown: CancellationToken,
) {
    loop {
        match report_next(&pool, &config).await {
            Ok(true) => continue,
            Ok(false) => {}
            Err(error) => log::debug!("cannot report incidents, trying again later: {error}"),
        }

        tokio::select! {
            () = new_incidents.notified() => {}
            () = tokio::time::sleep(INTERVAL) => {}
            () = shutdown.cancelled() => return,
        }
    }
}

/// Reports the next batch of incidents. Returns false if there is nothing to report.
async fn report_next(pool: &Pool, config: &LiveConfig) -> Result<bool, StoreError> {
    let connection = pool.get().await?;
    let events =
        store::report_incidents(&connection, config.current().public_url.as_deref()).await?;
    if events.is_empty() {
        return Ok(false);
    }

    for event in &events {
        log::warn!("reported on {SYSTEM_SOURCE}: {event}");
    }
    notify_or_log(&connection, SYSTEM_SOURCE).await;
    Ok(true)
}
