//! Sends notifications, so that processes need not wait for their next poll.

use super::CHANNEL;
use super::connection::Connection;

crate::statements! {
    NOTIFY = "select pg_notify($channel, $payload)";
}

/// Sends `payload` on the channel.
///
/// # Errors
/// If the connection is lost or read-only.
pub async fn notify(connection: &Connection, payload: &str) -> Result<(), tokio_postgres::Error> {
    connection
        .run(crate::query!(NOTIFY {
            channel: CHANNEL,
            payload
        }))
        .await?;
    Ok(())
}

/// Sends a notification after a committed change. Only logs a failure, because processes also poll.
pub async fn notify_or_log(connection: &Connection, payload: &str) {
    if let Err(error) = notify(connection, payload).await {
        log::warn!(
            "cannot send a notification, so services see the change at their next poll: {error}"
        );
    }
}
