//! Replay requests: an operator asks to send an event again to all current listeners, or a user
//! asks to send it to their own forwarder.

use hooks_postgres::{Connection, FromRow, query};
use time::OffsetDateTime;
use tokio_postgres::Error;
use uuid::Uuid;

hooks_postgres::statements! {
    /// The number of the newest replay request.
    REPLAY_HEAD = "select last_number from hooks_relay.replay_head";

    /// The next 100 replay requests after number `$number`, in order. Numbers are assigned under
    /// the lock of the head row, so a lower number never appears after a higher one was read.
    REPLAYS =
        "select number, source, sequence, received_at, listener_id
         from hooks_relay.replay_requests
         where number > $number
         order by number
         limit 100";
}

/// A replay request.
#[derive(Debug, Clone, FromRow)]
pub struct ReplayRow {
    pub number: i64,
    pub source: String,
    pub sequence: i64,
    /// When the event arrived.
    pub received_at: OffsetDateTime,
    /// The only listener that gets the replay. None if all listeners get it.
    pub listener_id: Option<Uuid>,
}

/// Reads the number of the newest request.
pub async fn replay_head(connection: &Connection) -> Result<i64, Error> {
    connection.value(query!(REPLAY_HEAD)).await
}

/// Reads the next requests after `number`, in order, at most 100.
pub async fn replays(connection: &Connection, number: i64) -> Result<Vec<ReplayRow>, Error> {
    // Usually there are no new requests, so check the newest number first. That statement is
    // cheaper, because it has no parameters and so is not planned again each time.
    if replay_head(connection).await? <= number {
        return Ok(Vec::new());
    }

    connection.list(query!(REPLAYS { number })).await
}
