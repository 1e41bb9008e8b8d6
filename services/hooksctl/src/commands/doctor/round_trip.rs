//! Checks whether notifications arrive. Through a transaction pooler they do not.

use hooks_core::db::{ConnectionOptions, StoreError, Target, connect, connect_and_listen, notify};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Listens on the channel and waits for a notification from another session, with a word that no service knows. One
/// session is not enough: a pooler may use the same server connection for both steps, and then the notification arrives
/// anyway. The error says which step failed.
pub async fn notify_round_trip(
    target: &Target,
    application_name: &'static str,
    word: &str,
    limit: Duration,
) -> Result<Duration, StoreError> {
    let options = ConnectionOptions::service(application_name);
    let (_listener, mut notes) = connect_and_listen(target, &options).await?;
    let notifier = connect(target, &options).await?;
    let started = Instant::now();
    notify(&notifier, word).await?;
    let trip = async {
        while let Some(payload) = notes.recv().await {
            if payload == word {
                return Ok(started.elapsed());
            }
        }
        Err(StoreError::Unusable(
            "the connection ended before the notification came".to_owned(),
        ))
    };
    let done = timeout(limit, trip).await;
    done.map_err(|_| {
        StoreError::Unusable(format!("no notification came within {} s", limit.as_secs()))
    })?
}
