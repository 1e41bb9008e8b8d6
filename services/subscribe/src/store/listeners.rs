//! The `listeners` table, which shows the open streams in the console.

use hooks_postgres::{Connection, query};
use time::OffsetDateTime;
use tokio_postgres::Error;
use uuid::Uuid;

hooks_postgres::statements! {
    /// Inserts or updates one row per listener of an instance. Only that instance writes these
    /// rows.
    UPSERT_LISTENERS =
        "insert into hooks_relay.listeners (
             id, instance, token_id, source, since, cursor, forward_target, seen_at)
         select id, $instance, token_id, source, since, cursor, forward_target, now()
         from unnest(
             $ids::uuid[], $token_ids::uuid[], $sources::text[], $since::timestamptz[],
             $cursors::bigint[], $forward_targets::text[]
         ) as listener (id, token_id, source, since, cursor, forward_target)
         on conflict (id) do update set cursor = excluded.cursor, seen_at = excluded.seen_at";

    /// Deletes the rows of an instance, except those of listeners that are still connected.
    DELETE_LISTENERS =
        "delete from hooks_relay.listeners
         where instance = $instance and not (id = any($connected_ids))";
}

/// A listener of this process.
#[derive(Debug, Clone)]
pub struct ListenerRow {
    pub id: Uuid,
    pub token_id: Uuid,
    pub source: String,
    pub since: OffsetDateTime,
    pub cursor: i64,
    pub forward_target: Option<String>,
}

/// Writes the rows of all listeners of the instance in one statement.
pub async fn upsert_listeners(
    connection: &Connection,
    instance: Uuid,
    rows: &[ListenerRow],
) -> Result<(), Error> {
    let ids: Vec<Uuid> = rows.iter().map(|row| row.id).collect();
    let token_ids: Vec<Uuid> = rows.iter().map(|row| row.token_id).collect();
    let sources: Vec<&str> = rows.iter().map(|row| row.source.as_str()).collect();
    let since: Vec<OffsetDateTime> = rows.iter().map(|row| row.since).collect();
    let cursors: Vec<i64> = rows.iter().map(|row| row.cursor).collect();
    let forward_targets: Vec<Option<&str>> = rows
        .iter()
        .map(|row| row.forward_target.as_deref())
        .collect();

    let query = query!(UPSERT_LISTENERS {
        instance,
        ids,
        token_ids,
        sources,
        since,
        cursors,
        forward_targets
    });
    connection.run(query).await?;
    Ok(())
}

/// Deletes the rows of listeners that have disconnected: all but `connected_ids`.
pub async fn delete_listeners(
    connection: &Connection,
    instance: Uuid,
    connected_ids: &[Uuid],
) -> Result<(), Error> {
    let query = query!(DELETE_LISTENERS {
        instance,
        connected_ids
    });
    connection.run(query).await?;
    Ok(())
}
