//! Reads what remains of erased events.

use hooks_core::db::event_days::day_containing;
use hooks_core::event::Event;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::collections::HashSet;
use time::OffsetDateTime;

hooks_postgres::statements! {
    /// One event, if it was erased.
    SHOW =
        "select source, sequence, received_at, event_id, provider_id, event_type,
             provider_timestamp, method, target, headers, exact, remote_addr, body, body_sha256,
             erased_at
         from hooks_relay.events
         where source = $source and sequence = $sequence
             and received_at >= $day_start and received_at < $day_end and erased_at is not null";

    /// Which of the given events were erased.
    AMONG =
        "select source, sequence from hooks_relay.erased_events
         where (source, sequence) in (
             select * from unnest($sources::text[], $sequences::bigint[]))";
}

/// An event without its content.
#[derive(Debug, FromRow)]
pub struct ErasedEvent {
    /// What remains of the event.
    #[from_row(flatten)]
    pub event: Event,
    /// When the event's content was erased.
    pub erased_at: OffsetDateTime,
}

/// Reads an erased event. Returns `None` if the event does not exist or was not erased.
///
/// # Errors
/// If a statement fails.
pub async fn show(
    db: &Connection,
    source: &str,
    sequence: i64,
) -> Result<Option<ErasedEvent>, StoreError> {
    let Some(day) = day_containing(db, source, sequence).await? else {
        return Ok(None);
    };

    let mut events = db
        .list(query!(SHOW {
            source,
            sequence,
            day_start: day.start(),
            day_end: day.end()
        }))
        .await?;
    Ok(events.pop())
}

/// Finds out which of these events were erased. Events are given by source and sequence.
///
/// # Errors
/// If a statement fails.
pub async fn among(
    db: &Connection,
    events: &[(&str, i64)],
) -> Result<HashSet<(String, i64)>, StoreError> {
    let (sources, sequences): (Vec<&str>, Vec<i64>) = events.iter().copied().unzip();
    let rows = db.rows(query!(AMONG { sources, sequences })).await?;

    rows.iter()
        .map(|row| Ok((row.try_get("source")?, row.try_get("sequence")?)))
        .collect()
}
