//! Reports on `hooks.system` when trouble has lasted for minutes, and when it has ended. The view `incident_changes` has the
//! rules. Every worker looks, and the database lets only one of them report.

use crate::context::Context;
use crate::store;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::db::{StoreError, notify_once};
use std::sync::Arc;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(5);

/// Runs until shutdown.
pub async fn run(context: Arc<Context>) {
    loop {
        match report_next(&context).await {
            Ok(true) => continue,
            Ok(false) => {}
            Err(error) => log::debug!("cannot report incidents, trying again later: {error}"),
        }
        tokio::select! {
            () = context.new_incidents.notified() => {}
            () = tokio::time::sleep(INTERVAL) => {}
            () = context.shutdown.cancelled() => return,
        }
    }
}

/// Returns false if there is nothing to report.
async fn report_next(context: &Context) -> Result<bool, StoreError> {
    let connection = context.pool.get().await?;
    let Some(reported) = store::report_incident(&connection, context.config().public_url.as_deref()).await?
    else {
        return Ok(false);
    };
    log::warn!("reported on {SYSTEM_SOURCE}: {reported}");
    notify_once(&connection, SYSTEM_SOURCE).await;
    Ok(true)
}
