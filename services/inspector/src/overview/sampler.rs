//! Stores figures such as the backlog once per minute, for plots. Every inspector process tries to,
//! but the minute is part of a sample's key, so only one of them succeeds.

use crate::sources::store::samples;
use crate::state::AppState;
use hooks_postgres::StoreError;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How often a process tries to take a sample. It does so several times per minute, so that one
/// failure leaves no gap.
const INTERVAL: Duration = Duration::from_secs(20);

/// Takes samples until shutdown.
pub(crate) async fn run(state: AppState, shutdown: CancellationToken) {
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

async fn take(state: &AppState) -> Result<(), StoreError> {
    let db = state.connection().await?;
    samples::take(&db).await
}
