//! Reads ranges of the log into pages.

use super::prepared::{PreparedEvent, PreparedPage};
use super::ring::InitialPage;
use crate::frame::MAX_INLINE_BODY_BYTES;
use crate::store::{self, DayQuery, SourceHead};
use hooks_core::timing::day::Day;
use hooks_postgres::Connection;
use std::sync::Arc;
use time::OffsetDateTime;
use tokio_postgres::Error;

/// The maximum number of rows per read while stale events are skipped. A thousand skipped events
/// cost as little as a few sent ones.
const PAGE_ROWS: i64 = 1_000;
/// The assumed size of an event, which turns a read's byte limit into a row limit. The row limit
/// must be low, because PostgreSQL reads all those rows before it applies the byte limit.
const TYPICAL_EVENT_BYTES: i64 = 1 << 10;
/// The maximum size of a page. It is small, because every listener that catches up keeps a page
/// until its client has read it.
const PAGE_BYTES: i64 = 128 << 10;
/// The maximum size of a read of new events. It is larger than a page, because one read serves all
/// listeners.
const TAIL_BYTES: i64 = 1 << 20;
/// The maximum number of events with which a feed's ring buffer starts.
const INITIAL_ROWS: i64 = 1_000;

/// Which events to read.
#[derive(Debug, Clone)]
pub struct PageRequest {
    pub source: Arc<str>,
    pub after: i64,
    /// A head that was read before this request, so the read can see all events up to it.
    pub head: SourceHead,
    /// Events signed before this are stale: their headers and body are not read.
    pub fresh_from: Option<OffsetDateTime>,
    /// Whether a client has reconnected with a cursor. The page then also says which of its events
    /// retention has deleted.
    pub resumes: bool,
}

/// Reads the next page after a cursor of any age.
pub async fn page(connection: &Connection, request: &PageRequest) -> Result<PreparedPage, Error> {
    let mut page = match store::day_after(connection, &request.source, request.after).await? {
        None => PreparedPage {
            events: Vec::new(),
            through: request.head.sequence.max(request.after),
            expired: Vec::new(),
        },
        Some(span) => {
            let through = span.last_sequence.unwrap_or(request.head.sequence);
            read_day(connection, request, span.day, through, PAGE_BYTES).await?
        }
    };

    if request.resumes {
        let holes = holes(request.after, &page);
        if !holes.is_empty() {
            page.expired = store::count_between(connection, &request.source, &holes).await?;
        }
    }
    Ok(page)
}

/// Finds where a page lacks sequences, and returns the two sequences around each such hole. There
/// can be many, because retention keeps the old events that a subscription has not received.
fn holes(after: i64, page: &PreparedPage) -> Vec<(i64, i64)> {
    let stored = page.events.iter().map(|event| event.sequence);

    let mut holes = Vec::new();
    let mut previous = after;
    for next in stored.chain([page.through + 1]) {
        if next > previous + 1 {
            holes.push((previous, next));
        }
        previous = next;
    }
    holes
}

/// Reads new events after the ring's newest event, which arrived at `newest_at`.
pub async fn tail(
    connection: &Connection,
    request: &PageRequest,
    newest_at: Option<OffsetDateTime>,
) -> Result<PreparedPage, Error> {
    let day = Day::containing(request.head.received_at);
    if newest_at.map(Day::containing) == Some(day) {
        // Arrival times never decrease within a source, so all new events arrived on this day.
        return read_day(connection, request, day, request.head.sequence, TAIL_BYTES).await;
    }
    page(connection, request).await
}

/// Reads the first events of a ring: the newest ones of the newest day.
pub async fn newest(
    connection: &Connection,
    request: &PageRequest,
    max_bytes: i64,
) -> Result<InitialPage, Error> {
    let head = request.head;
    let day = Day::containing(head.received_at);
    let query = DayQuery {
        after: head.sequence,
        max_rows: INITIAL_ROWS,
        max_bytes,
        ..day_query(request, day)
    };

    let rows = store::newest(connection, &query).await?;
    let events: Vec<_> = rows.iter().map(PreparedEvent::from_row).collect();

    let base = match events.first() {
        Some(first) => first.sequence - 1,
        None => head.sequence,
    };
    let page = PreparedPage {
        events,
        through: head.sequence,
        expired: Vec::new(),
    };
    Ok(InitialPage { base, page })
}

/// Reads an event to replay. None if it is no longer stored, or was erased.
pub async fn replay(
    connection: &Connection,
    source: &str,
    sequence: i64,
    received_at: OffsetDateTime,
) -> Result<Option<Arc<PreparedEvent>>, Error> {
    let day = Day::containing(received_at);
    let stored = store::event(connection, source, sequence, day, MAX_INLINE_BODY_BYTES).await?;
    Ok(stored.as_ref().map(PreparedEvent::replay))
}

/// Reads the next page within one day, whose events end at `last_sequence`.
async fn read_day(
    connection: &Connection,
    request: &PageRequest,
    day: Day,
    last_sequence: i64,
    max_bytes: i64,
) -> Result<PreparedPage, Error> {
    let max_rows = if request.fresh_from.is_some() {
        PAGE_ROWS
    } else {
        max_bytes / TYPICAL_EVENT_BYTES
    };
    let query = DayQuery {
        max_rows,
        max_bytes,
        ..day_query(request, day)
    };

    let rows = store::page(connection, &query).await?;
    let events: Vec<_> = rows.iter().map(PreparedEvent::from_row).collect();

    // A page with events may have hit a limit; an empty page proves that the day has no more
    // events.
    let through = match events.last() {
        Some(last) => last.sequence,
        None => last_sequence.max(request.after),
    };
    Ok(PreparedPage {
        events,
        through,
        expired: Vec::new(),
    })
}

fn day_query(request: &PageRequest, day: Day) -> DayQuery<'_> {
    DayQuery {
        source: &request.source,
        after: request.after,
        day,
        max_rows: PAGE_ROWS,
        max_bytes: PAGE_BYTES,
        fresh_from: request.fresh_from,
        max_body_bytes: MAX_INLINE_BODY_BYTES,
    }
}
