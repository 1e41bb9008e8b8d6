//! Regularly scans the database for subscriptions that have work, and puts them on the work list.
//! This is how a worker notices that a retry has become due, and how it finds work whose
//! notification was lost (invariant "notifications are hints").

use crate::attempt::config::LiveConfig;
use crate::store;
use crate::work::list::WorkList;
use hooks_postgres::{ListenState, Pool, StoreError};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// The pause after a scan lasts at least this many times as long as the scan, so that slow scans
/// take only about 5 % of the time.
const PAUSE_FACTOR: u32 = 20;
/// The longest pause between scans, which bounds how late a retry starts.
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// Fills the work list at every poll, until shutdown.
pub async fn run(
    pool: Pool,
    config: LiveConfig,
    work: Arc<WorkList>,
    listen: ListenState,
    shutdown: CancellationToken,
) {
    loop {
        let scan_duration = scan(&pool, &config, &work).await.unwrap_or_else(|error| {
            log::debug!("cannot look for due deliveries, trying again: {error}");
            Duration::ZERO
        });

        let pause = listen
            .poll_interval()
            .max(scan_duration * PAUSE_FACTOR)
            .min(MAX_PAUSE);
        let scan_request = async {
            // Rest first, so that constant scan requests cannot keep the database busy all the
            // time.
            sleep(scan_duration).await;
            work.scan_requested().await;
        };

        tokio::select! {
            () = scan_request => {}
            () = sleep(pause) => {}
            () = shutdown.cancelled() => return,
        }
    }
}

/// Adds all subscriptions with work to the list. Returns how long that took.
async fn scan(pool: &Pool, config: &LiveConfig, work: &WorkList) -> Result<Duration, StoreError> {
    let connection = pool.get().await?;
    let began = Instant::now();

    let subscriptions = store::with_work(&connection, &config.current().paused_sources).await?;
    work.add_all(&subscriptions);
    Ok(began.elapsed())
}
