//! Takes a sample per minute. All processes try; the minute is part of the key, so only one
//! succeeds.

use crate::sources::store::samples;
use crate::state::State;
use hooks_core::db::StoreError;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The time between two tries. Several fall into each minute, so one failure leaves no gap.
const INTERVAL: Duration = Duration::from_secs(20);

/// Takes samples until shutdown.
pub(crate) async fn run(state: State, shutdown: CancellationToken) {
    loop {
        if let Err(error) = take(&state).await {
            log::debug!("taking a sample failed, will retry: {error}");
        }

        tokio::select! {
            () = tokio::time::sleep(INTERVAL) => {}
            () = shutdown.cancelled() => return,
        }
    }
}

async fn take(state: &State) -> Result<(), StoreError> {
    let db = state.connection().await?;
    samples::take(&db).await
}
