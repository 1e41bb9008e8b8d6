//! Loads the body of one event, with longer time limits if the body is large.

use crate::timing::day::Day;
use bytes::Bytes;
use hooks_postgres::{BYTES_PER_SECOND, Connection, FromRow, pipeline, query};
use tokio_postgres::{Error, Row};

hooks_postgres::statements! {
    /// The body of one event. It is omitted if it has more than `$max_bytes`.
    BODY =
        "select
             case when octet_length(body) > $max_bytes::int then ''::bytea else body end as bytes,
             octet_length(body) as size, erased_at is not null as is_erased
         from hooks_relay.events
         where source = $source and sequence = $sequence
             and received_at >= $start and received_at < $end";
}

/// The body of an event.
#[derive(Debug, FromRow)]
pub struct StoredBody {
    /// The body as received. Empty if the event was erased.
    #[from_row(from = "Vec<u8>")]
    pub bytes: Bytes,
    /// Whether the event's content was erased.
    pub is_erased: bool,
    size: i32,
}

/// Loads an event's body. Returns None if the event does not exist on that day. `connection` must
/// not be in a transaction.
///
/// # Errors
/// If the database cannot be read.
pub async fn load(
    connection: &Connection,
    source: &str,
    sequence: i64,
    day: Day,
) -> Result<Option<StoredBody>, Error> {
    let start = day.start();
    let end = day.end();

    // Most bodies are small enough for the usual time limits.
    let max_bytes = BYTES_PER_SECOND as i32;
    let query = query!(BODY {
        source,
        sequence,
        start,
        end,
        max_bytes
    });
    let size = match connection.find::<StoredBody>(query).await? {
        Some(body) if body.size > max_bytes => body.size,
        small_or_missing => return Ok(small_or_missing),
    };

    // The first query left the large body out. Read it now, with time limits for its size.
    let query = query!(BODY {
        source,
        sequence,
        start,
        end,
        max_bytes: size
    });
    let reading = connection.row(query);
    let Some(row) = pipeline(connection, size as usize, reading).await? else {
        return Ok(None);
    };

    Ok(Some(StoredBody {
        is_erased: row.try_get("is_erased")?,
        bytes: Bytes::from_owner(BodyInRow(row)),
        size,
    }))
}

/// A row of [`BODY`]. A large body stays in its row, because copying it would double the memory.
struct BodyInRow(Row);

impl AsRef<[u8]> for BodyInRow {
    fn as_ref(&self) -> &[u8] {
        self.0.get("bytes")
    }
}
