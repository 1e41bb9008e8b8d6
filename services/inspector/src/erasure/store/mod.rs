//! The SQL of erasures, with typed functions around it.

use crate::event_log::store::time_limit::allow_longer;
use crate::events::store::index;
use hooks_core::Timestamp;
use hooks_core::db::event_days::day_containing;
use hooks_inspector_api::erasure::{ErasureResult, EventKey, NewErasure, PlannedEvent};
use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::ops::Range;
use time::{Date, OffsetDateTime};

hooks_postgres::statements! {
    CONTENTS = include_str!("contents.sql");
    RETURNING_DAY = include_str!("returning_day.sql");

    /// One event, unless it is erased.
    INTACT =
        "select source, sequence, event_type, received_at from hooks_relay.events
         where source = $source and sequence = $sequence
             and received_at >= $day_start and received_at < $day_end and erased_at is null";

    /// The next rejected requests. An empty list of sources means all, and a null time is no limit.
    REJECTED =
        "select id, target, headers, body, reasons from hooks_relay.rejected_requests
         where id > $after_id and (cardinality($sources::text[]) = 0 or source = any($sources))
             and at >= coalesce($from::timestamptz, '-infinity')
             and at < coalesce($until::timestamptz, 'infinity')
         order by id
         limit $limit";

    /// Erases events, and deletes rejected requests.
    ERASE =
        "with deleted_requests as (
             delete from hooks_relay.rejected_requests where id = any($rejected_ids) returning id)
         select events as erased, cancelled as cancelled_deliveries,
             (select count(*) from deleted_requests) as deleted_rejected_requests
         from hooks_relay.erase_events($sources, $sequences)";
}

/// The maximum number of events that a scan has in memory.
const BATCH_EVENTS: i64 = 200;
/// A batch of events ends once its bodies reach this size.
const BATCH_BYTES: i64 = 8 << 20;
/// The maximum number of rejected requests that a scan has in memory. Each has at most 64 KiB of
/// its body.
const BATCH_REJECTED: i64 = 50;

/// What a plan says about every event.
#[derive(FromRow)]
pub(super) struct EventRow {
    source: String,
    sequence: i64,
    event_type: Option<String>,
    received_at: Timestamp,
}

impl From<EventRow> for PlannedEvent {
    fn from(row: EventRow) -> Self {
        Self {
            source: row.source,
            sequence: row.sequence,
            event_type: row.event_type,
            received_at: row.received_at,
            text_match: None,
        }
    }
}

/// An event with the parts that a scan searches: its path and query, headers and body.
#[derive(FromRow)]
pub(super) struct EventContent {
    #[from_row(flatten)]
    pub event: EventRow,
    pub target: Vec<u8>,
    pub headers: Vec<u8>,
    pub body: Vec<u8>,
}

/// Reads the next events after a sequence. `received` must lie within one day.
pub(super) async fn contents(
    db: &Connection,
    source: &str,
    after: i64,
    received: Range<OffsetDateTime>,
) -> Result<Vec<EventContent>, StoreError> {
    let query = query!(CONTENTS {
        source,
        after_sequence: after,
        from: received.start,
        until: received.end,
        limit: BATCH_EVENTS,
        max_bytes: BATCH_BYTES
    });
    Ok(db.list(query).await?)
}

/// A rejected request with the parts that a scan searches.
#[derive(FromRow)]
pub(super) struct RejectedContent {
    pub id: i64,
    pub target: Vec<u8>,
    pub headers: Vec<u8>,
    pub body: Vec<u8>,
    pub reasons: Vec<String>,
}

/// The next rejected requests after an id, of these sources or of all.
pub(super) async fn rejected_contents(
    db: &Connection,
    after: i64,
    sources: &[String],
    from: Option<Timestamp>,
    until: Option<Timestamp>,
) -> Result<Vec<RejectedContent>, StoreError> {
    let from = from.map(OffsetDateTime::from);
    let until = until.map(OffsetDateTime::from);

    let query = query!(REJECTED {
        after_id: after,
        sources,
        from,
        until,
        limit: BATCH_REJECTED
    });
    Ok(db.list(query).await?)
}

/// Finds an event. Returns `None` if it is missing or erased.
pub(crate) async fn find(
    db: &Connection,
    event: &EventKey,
) -> Result<Option<PlannedEvent>, StoreError> {
    let Some(day) = day_containing(db, &event.source, event.sequence).await? else {
        return Ok(None);
    };

    let intact_event: Option<EventRow> = db
        .find(query!(INTACT {
            source: event.source,
            sequence: event.sequence,
            day_start: day.start(),
            day_end: day.end()
        }))
        .await?;
    Ok(intact_event.map(PlannedEvent::from))
}

/// Finds a day between `from` and `until` whose partition is detached, but will be attached again
/// because a replay needs it. A plan would miss that day's events.
pub(super) async fn returning_day(
    db: &Connection,
    from: Option<Timestamp>,
    until: Option<Timestamp>,
) -> Result<Option<Date>, StoreError> {
    let from = from.map(OffsetDateTime::from);
    let until = until.map(OffsetDateTime::from);

    let query = query!(RETURNING_DAY { from, until });
    Ok(db.find_value(query).await?)
}

/// Erases events, also from the search index, and deletes rejected requests. Requires a
/// transaction.
pub(super) async fn erase(
    db: &Connection,
    erasure: &NewErasure,
) -> Result<ErasureResult, StoreError> {
    let _extra_time = allow_longer(db).await?;
    let (sources, sequences): (Vec<&str>, Vec<i64>) = erasure
        .events
        .iter()
        .map(|event| (event.source.as_str(), event.sequence))
        .unzip();

    // Update the search index first, because the next statement blocks deliveries until the commit.
    index::remove(db, &erasure.events).await?;

    let query = query!(ERASE {
        sources,
        sequences,
        rejected_ids: erasure.rejected_requests
    });
    Ok(db.find(query).await?.unwrap_or_default())
}
