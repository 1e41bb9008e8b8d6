//! Checks whether PostgreSQL's notifications arrive, which they don't through a transaction pooler.

use hooks_core::db::{CHANNEL, notify};
use hooks_postgres::{ConnectionOptions, DatabaseTarget, StoreError, connect, connect_and_listen};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Sends a notification from one session to another, and returns how long it took to arrive.
///
/// The services receive `payload` too, so it must be a text that they ignore. The check needs two
/// sessions, because a pooler may run one session's LISTEN and NOTIFY on the same server
/// connection, and then the notification arrives anyway. The error says which step failed.
pub(crate) async fn notify_round_trip(
    target: &DatabaseTarget,
    payload: &str,
    limit: Duration,
) -> Result<Duration, StoreError> {
    let options = ConnectionOptions::service("hooksctl doctor");
    let (_listener, mut notifications) = connect_and_listen(target, &options, CHANNEL).await?;
    let notifier = connect(target, &options).await?;

    let started = Instant::now();
    notify(&notifier, payload).await?;

    let arrival = async {
        while let Some(notification) = notifications.recv().await {
            if notification == payload {
                return Ok(started.elapsed());
            }
        }
        Err(StoreError::Unusable(
            "the connection ended before the notification came".to_owned(),
        ))
    };
    let result = timeout(limit, arrival).await;
    result.map_err(|_| {
        StoreError::Unusable(format!("no notification came within {} s", limit.as_secs()))
    })?
}
