//! Waits until the running services use a change.

use crate::sources::store::managed as store;
use crate::state::AppState;
use hooks_net::backoff::Backoff;
use hooks_postgres::StoreError;
use std::time::Duration;
use tokio::time::timeout;

/// How long to wait for the services. They poll every second, so a service that takes longer has a
/// problem.
const MAX_WAIT: Duration = Duration::from_secs(5);
/// The pauses between two checks. With NOTIFY, services need a few milliseconds.
const CHECKS: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(100));

/// Whether all running services reported `revision` or a later one in time.
pub(super) async fn wait(state: &AppState, revision: i64) -> bool {
    let waiting = async {
        let mut backoff = CHECKS;
        // The change is committed, so an error only means that the answer is not known yet.
        while !is_applied(state, revision).await.unwrap_or(false) {
            backoff.wait().await;
        }
    };

    timeout(MAX_WAIT, waiting).await.is_ok()
}

async fn is_applied(state: &AppState, revision: i64) -> Result<bool, StoreError> {
    store::is_applied(&*state.connection().await?, revision).await
}
