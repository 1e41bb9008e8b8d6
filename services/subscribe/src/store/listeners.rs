//! The `listeners` table, which shows operators the open streams. No logic depends on it.

use hooks_core::db::Connection;
use time::OffsetDateTime;
use tokio_postgres::Error;
use uuid::Uuid;

hooks_core::statements! {
    /// Inserts or updates one row per listener of instance $1. The arrays are $2 id, $3 token, $4 source, $5 connected
    /// since, $6 cursor. Only this instance writes these rows.
    UPSERT_LISTENERS =
        "insert into hooks_relay.listeners (id, instance, token_id, source, since, cursor, seen_at)
         select id, $1, token_id, source, since, cursor, now()
           from unnest($2::uuid[], $3::uuid[], $4::text[], $5::timestamptz[], $6::bigint[])
                as listening(id, token_id, source, since, cursor)
         on conflict (id) do update set cursor = excluded.cursor, seen_at = excluded.seen_at";
    /// Deletes the rows of instance $1 except those with an id in $2 (uuid[]).
    DELETE_LISTENERS =
        "delete from hooks_relay.listeners
         where instance = $1 and not (id = any($2))";
}

/// A listener of this process.
#[derive(Debug, Clone)]
pub struct ListenerRow {
    pub id: Uuid,
    pub token_id: Uuid,
    pub source: String,
    pub since: OffsetDateTime,
    pub cursor: i64,
}

/// Writes the rows of all listeners of the instance in one statement.
pub async fn upsert_listeners(
    connection: &Connection,
    instance: Uuid,
    rows: &[ListenerRow],
) -> Result<(), Error> {
    let ids: Vec<Uuid> = rows.iter().map(|row| row.id).collect();
    let tokens: Vec<Uuid> = rows.iter().map(|row| row.token_id).collect();
    let sources: Vec<&str> = rows.iter().map(|row| row.source.as_str()).collect();
    let since: Vec<OffsetDateTime> = rows.iter().map(|row| row.since).collect();
    let cursors: Vec<i64> = rows.iter().map(|row| row.cursor).collect();
    connection
        .run(
            UPSERT_LISTENERS,
            &[&instance, &ids, &tokens, &sources, &since, &cursors],
        )
        .await
        .map(|_| ())
}

/// Deletes the rows of listeners that have disconnected: all but `staying`.
pub async fn delete_listeners(
    connection: &Connection,
    instance: Uuid,
    staying: &[Uuid],
) -> Result<(), Error> {
    connection
        .run(DELETE_LISTENERS, &[&instance, &staying])
        .await
        .map(|_| ())
}
