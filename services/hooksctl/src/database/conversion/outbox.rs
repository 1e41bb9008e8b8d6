//! Removes the outbox from the relay's database, unless that would lose events. In version 1.x,
//! applications could publish events by writing them to this table, which ingest then drained.

use crate::database::statement_error;
use crate::error::CommandError;
use anyhow::{Context, Result};
use hooks_postgres::Connection;

/// Names every object instead of using `cascade`, because an application may keep its own objects
/// in a schema of this name, or have views and triggers that depend on the outbox.
const DROP_OUTBOX: &str = "
    drop function if exists
        hooks.publish(text, text, bytea, text, text, jsonb),
        hooks.publish(text, text, jsonb, text, jsonb),
        hooks.publish(text, text, json, text, jsonb),
        hooks.publish(text, text, text, text, jsonb),
        hooks.allow_publishing, hooks.allow_moving, hooks.take_turn;
    drop table if exists hooks.outbox, hooks.outbox_mover, hooks.publish_sources;
    drop sequence if exists hooks.outbox_turn, hooks.outbox_listening, hooks.outbox_position;
    do $$ begin
        drop schema hooks;
    exception when dependent_objects_still_exist or insufficient_privilege then
        null;
    end $$";

/// Drops the schema `hooks`, in the caller's transaction.
///
/// # Errors
/// If it holds events, or if 1.2.0 also reads an outbox in another database, which may hold some.
pub(super) async fn remove(connection: &Connection) -> Result<()> {
    let query = "select exists (
        select from pg_tables where schemaname = 'hooks' and tablename = 'outbox_mover')";
    let row = connection
        .query_one(query, &[])
        .await
        .map_err(statement_error)?;
    let is_installed: bool = row.get(0);
    if !is_installed {
        return check_other_databases(connection, false).await;
    }

    // The lock waits for transactions that have published, and keeps new ones out.
    let lock = "set local lock_timeout = '50s'; lock table hooks.publish_sources, hooks.outbox";
    let locked = connection
        .batch_execute(lock)
        .await
        .map_err(statement_error);
    locked.context("the outbox in the schema `hooks` cannot be locked")?;

    let query = "select (select count(*) from hooks.outbox),
        exists (select from hooks.publish_sources)";
    let row = connection
        .query_one(query, &[])
        .await
        .map_err(statement_error)?;
    let events: i64 = row.get(0);
    let is_configured: bool = row.get(1);
    if events > 0 {
        let message = format!(
            "hooks no longer has an outbox, but the table hooks.outbox still holds events \
             ({events}). Switch your application to publishing over HTTP, let 1.2.0 drain the \
             outbox, and migrate again"
        );
        return Err(CommandError::rejected(message).into());
    }
    check_other_databases(connection, is_configured).await?;

    let dropped = connection
        .batch_execute(DROP_OUTBOX)
        .await
        .map_err(statement_error);
    dropped.context("the outbox in the schema `hooks` cannot be dropped")
}

/// Fails if ingest, when it last ran as version 1.2.0, also read an outbox in another database.
async fn check_other_databases(connection: &Connection, has_local_outbox: bool) -> Result<()> {
    let query = "select name from hooks_relay.outboxes order by name";
    let rows = connection
        .query(query, &[])
        .await
        .map_err(statement_error)?;
    let names: Vec<&str> = rows.iter().map(|row| row.get(0)).collect();

    // The rows don't say where each outbox is, but a database can have only one.
    if names.len() <= usize::from(has_local_outbox) {
        return Ok(());
    }

    let message = format!(
        "hooks no longer has an outbox, but 1.2.0 last ran with `outboxes` ({}), and `migrate` \
         can't see whether events wait in another database. Switch your application to publishing \
         over HTTP, let 1.2.0 drain the outbox, and then drop the schema `hooks` there. Remove \
         `outboxes` from hooks.yaml, reload the ingest of 1.2.0, and migrate again. If the outbox \
         is empty and 1.2.0 is already stopped, run `delete from hooks_relay.outboxes` instead",
        names.join(", ")
    );
    Err(CommandError::rejected(message).into())
}
