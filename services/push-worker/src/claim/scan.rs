//! Finds the subscriptions with work in the database. This is how retries become due, and it finds whatever a hint has
//! missed (L13).

use crate::attempt::config::LiveConfig;
use crate::store;
use crate::work::list::WorkList;
use hooks_core::db::{ListenState, Pool, StoreError};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// With many subscriptions, periodic scans take at most this part of the time.
const SCAN_SHARE: u32 = 20;

/// Fills the work list at every poll, until shutdown.
pub async fn run(
    pool: Pool,
    config: LiveConfig,
    work: Arc<WorkList>,
    listen: ListenState,
    shutdown: CancellationToken,
) {
    loop {
        let took = scan(&pool, &config, &work).await.unwrap_or_else(|error| {
            log::debug!("cannot look for due deliveries, trying again: {error}");
            Duration::ZERO
        });
        let requested = async {
            sleep(took).await;
            work.scan_requested().await;
        };
        tokio::select! {
            () = requested => {}
            () = sleep(listen.poll_interval().max(took * SCAN_SHARE).min(Duration::from_secs(5))) => {}
            () = shutdown.cancelled() => return,
        }
    }
}

/// Returns how long the statement took.
async fn scan(pool: &Pool, config: &LiveConfig, work: &WorkList) -> Result<Duration, StoreError> {
    let connection = pool.get().await?;
    let began = Instant::now();
    store::with_work(&connection, &config.current().paused_sources)
        .await?
        .iter()
        .for_each(|id| work.add(id));
    Ok(began.elapsed())
}
