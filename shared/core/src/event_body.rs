//! Loads the body of one event, with enough time for its size.

use crate::day::Day;
use crate::db::{BYTES_PER_SECOND, Connection, FromRow, pipeline};
use tokio_postgres::Error;

crate::statements! {
    /// The body of the event $2 of source $1, received in [$3, $4). It is omitted if it has more than $5 bytes.
    BODY =
        "select case when octet_length(body) > $5::int then ''::bytea else body end as bytes,
             octet_length(body) as size, erased_at is not null as is_erased
         from hooks_relay.events
         where source = $1 and sequence = $2 and received_at >= $3 and received_at < $4";
}

/// The body of an event.
#[derive(Debug, FromRow)]
pub struct Body {
    /// Empty if the event was erased.
    pub bytes: Vec<u8>,
    pub is_erased: bool,
    size: i32,
}

/// Returns None if the event does not exist on that day. `connection` must not be in a transaction.
///
/// # Errors
/// If the database cannot be read.
pub async fn load(
    connection: &Connection,
    source: &str,
    sequence: i64,
    day: Day,
) -> Result<Option<Body>, Error> {
    let statement = &connection.statement(BODY).await?;
    let up_to = |limit: i32| async move {
        let row = connection
            .query_opt(
                statement,
                &[&source, &sequence, &day.start(), &day.end(), &limit],
            )
            .await?;
        row.as_ref().map(Body::try_from_row).transpose()
    };
    match up_to(BYTES_PER_SECOND as i32).await? {
        Some(Body { bytes, size, .. }) if bytes.len() < size as usize => {
            pipeline(connection, size as usize, up_to(i32::MAX)).await
        }
        whole => Ok(whole),
    }
}
