//! The SQL of the filter task (`claim/filtering/`). It reads new events for subscriptions with a
//! filter or an ordering key, creates the deliveries of matching events, and moves the cursors.

use super::{
    Error, FILTERED, HAS_FILTERS, LOAD_FILTERS, NEXT_DAY, NEXT_EVENTS, STORE_MATCHES, column,
    new_ids,
};
use bytes::Bytes;
use hooks_core::db::stored_body;
use hooks_core::event::decode_headers;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::timing::day::Day;
use hooks_filter::{Document, DocumentIndex, EventParts};
use hooks_postgres::{BYTES_PER_SECOND, Connection, FromRow, query};
use time::OffsetDateTime;
use tokio_postgres::Row;
use uuid::Uuid;

/// A subscription with a filter or an ordering key that has events after its cursor.
#[derive(Debug, Clone, FromRow)]
pub struct FilteredSubscription {
    #[from_row(rename = "subscription_id")]
    pub id: SubscriptionId,
    pub source: String,
    pub cursor: i64,
    /// Identifies the current filter and ordering key. Every change to either produces a new id.
    pub filter_id: Uuid,
    /// The sequence of the source's newest event.
    pub newest: i64,
    /// Whether so many deliveries wait for their first attempt that no more should be created.
    pub is_full: bool,
    /// A number that changes whenever the event log may have lost events, as after a failover.
    pub log_version: i64,
}

/// Lists the subscriptions whose filters must be applied to new events.
///
/// `full_subscription_ids` are the subscriptions that recently had no room for more deliveries.
pub async fn list_filtered_subscriptions(
    connection: &Connection,
    protocol: i32,
    paused_sources: &[String],
    full_subscription_ids: &[&SubscriptionId],
) -> Result<Vec<FilteredSubscription>, Error> {
    let query = query!(FILTERED {
        protocol,
        paused_sources,
        full_subscription_ids
    });
    connection.poll_list(query).await
}

/// Whether any subscription has a filter or an ordering key.
pub async fn has_filters(connection: &Connection) -> Result<bool, Error> {
    Ok(connection.row(query!(HAS_FILTERS)).await?.is_some())
}

/// The filter of a subscription, as JSON, and its ordering key.
#[derive(Debug, FromRow)]
pub struct StoredFilter {
    pub filter_id: Uuid,
    pub subscription_id: SubscriptionId,
    pub filter: Option<String>,
    pub ordering_key: Option<Vec<String>>,
    pub is_debounced: bool,
}

/// Loads the filters and ordering keys of subscriptions.
pub async fn load_filters(
    connection: &Connection,
    subscriptions: &[&SubscriptionId],
) -> Result<Vec<StoredFilter>, Error> {
    connection
        .list(query!(LOAD_FILTERS { subscriptions }))
        .await
}

/// An event to which filters are applied.
#[derive(Debug)]
pub struct CandidateEvent {
    pub sequence: i64,
    pub received_at: OffsetDateTime,
    pub document: Document,
    /// The size of the request's target, headers and body.
    pub bytes: usize,
}

/// All events of a source with a sequence above `after`, up to and including `last`.
#[derive(Debug)]
pub struct EventPage {
    pub after: i64,
    pub last: i64,
    pub events: Vec<CandidateEvent>,
    /// An index of the values in `events`, with which a filter skips events that cannot match.
    pub index: DocumentIndex,
}

impl EventPage {
    fn new(after: i64, last: i64, events: Vec<CandidateEvent>) -> Self {
        Self {
            after,
            last,
            events,
            index: DocumentIndex::default(),
        }
    }

    /// Whether the page covers the sequence that follows `cursor`.
    pub fn continues_from(&self, cursor: i64) -> bool {
        self.after <= cursor && cursor < self.last
    }
}

/// The limits of a page: the number of events, and the total size of their bodies.
#[derive(Debug, Clone, Copy)]
pub struct PageLimit {
    pub events: i64,
    pub bytes: i64,
}

/// Reads the next page of events after the sequence `after`. A page never spans two days. `newest`
/// is the sequence of the source's newest event, which must have been read before this call.
pub async fn next_events(
    connection: &Connection,
    source: &str,
    after: i64,
    newest: i64,
    limit: PageLimit,
) -> Result<EventPage, Error> {
    let query = query!(NEXT_DAY {
        source,
        after_sequence: after
    });
    let Some(next_day) = connection.row(query).await? else {
        // All events up to the newest one have expired.
        return Ok(EventPage::new(after, newest.max(after), Vec::new()));
    };
    let day: Day = next_day.get("day");
    let last_of_day: Option<i64> = next_day.get("last_sequence");

    let rows = connection
        .rows(query!(NEXT_EVENTS {
            source,
            after_sequence: after,
            day_start: day.start(),
            day_end: day.end(),
            max_events: limit.events,
            max_page_bytes: limit.bytes,
            max_body_bytes: BYTES_PER_SECOND as i32,
        }))
        .await?;

    let mut events = Vec::new();
    let mut page_bytes = 0;
    let mut last = after;
    for row in &rows {
        last = row.try_get("sequence")?;
        let Some(body) = whole_body(connection, row, source, last, day).await? else {
            continue;
        };
        let event = CandidateEvent::read(row, body)?;

        // Apply the size limit again, because the statement saw only the compressed size of a
        // compressed body.
        page_bytes += event.document.body_bytes() as i64;
        events.push(event);
        if page_bytes >= limit.bytes {
            break;
        }
    }

    // Sequences have gaps, so a day's last event can lie before the day's last sequence. Extend the
    // day's last page over that gap, so that cursors move past it.
    if is_end_of_day(&rows, events.len(), limit) {
        last = last.max(last_of_day.unwrap_or(newest));
    }
    Ok(EventPage::new(after, last, events))
}

/// Returns the event's body from the row, or loads it separately if it was too large for the row.
/// Returns None if the event has been erased or deleted in the meantime.
async fn whole_body(
    connection: &Connection,
    row: &Row,
    source: &str,
    sequence: i64,
    day: Day,
) -> Result<Option<Bytes>, Error> {
    let small_body: Option<Vec<u8>> = row.try_get("body")?;
    if let Some(body) = small_body {
        return Ok(Some(body.into()));
    }

    match stored_body::load(connection, source, sequence, day).await? {
        Some(body) if !body.is_erased => Ok(Some(body.bytes)),
        _ => Ok(None),
    }
}

/// Whether a page with `page_length` events contains all the remaining events of its day.
fn is_end_of_day(rows: &[Row], page_length: usize, limit: PageLimit) -> bool {
    let Some(row) = rows.last() else {
        return true;
    };

    let available: i64 = row.get("found");
    available < limit.events && available == page_length as i64
}

impl CandidateEvent {
    fn read(row: &Row, body: Bytes) -> Result<Self, Error> {
        let target: &[u8] = row.try_get("target")?;
        let headers: &[u8] = row.try_get("headers")?;
        let event = EventParts {
            event_type: row.try_get("event_type")?,
            method: row.try_get("method")?,
            target,
            headers: &decode_headers(headers),
            body,
        };
        let document = Document::event(&event);

        Ok(Self {
            sequence: row.try_get("sequence")?,
            received_at: row.try_get("received_at")?,
            bytes: target.len() + headers.len() + document.body_bytes(),
            document,
        })
    }
}

/// An event that gets a delivery.
#[derive(Debug, Clone, Copy)]
pub struct MatchingEvent {
    pub sequence: i64,
    pub received_at: OffsetDateTime,
    pub key_hash: Option<Uuid>,
}

/// An event that gets no delivery, because the filter needs its body, which is broken.
#[derive(Debug, Clone, Copy)]
pub struct UnreadableEvent {
    pub sequence: i64,
    pub received_at: OffsetDateTime,
}

/// A request to move a subscription's cursor past the events to which its filter was applied.
#[derive(Debug)]
pub struct CursorMove<'a> {
    pub subscription: &'a SubscriptionId,
    pub filter_id: Uuid,
    /// The cursor from which the worker started to apply the filter.
    pub old_cursor: i64,
    /// The sequence up to which the worker has applied the filter.
    pub new_cursor: i64,
    /// Whether the filter has reached the newest event of the source.
    pub is_caught_up: bool,
    pub matching: &'a [MatchingEvent],
    pub unreadable: &'a [UnreadableEvent],
}

/// A cursor that was moved.
#[derive(Debug, FromRow)]
pub struct MovedCursor {
    #[from_row(rename = "subscription_id")]
    pub id: SubscriptionId,
    pub name: String,
    pub cursor: i64,
    /// Whether the cursor stopped early, because the subscription had no room for all the matches.
    pub is_full: bool,
    /// How many deliveries the new ones have replaced (invariant "the newest event wins"). None
    /// without `debounce`.
    pub replaced: Option<i64>,
}

/// Creates the deliveries of matching events, records the unreadable ones, and returns the cursors
/// that it has moved.
///
/// Skips a subscription if its cursor row is locked, or if its cursor, filter or state has changed.
/// Skips all of them if the log no longer has the `log_version` from which the events were read.
pub async fn store_matches(
    connection: &Connection,
    protocol: i32,
    log_version: i64,
    moves: &[CursorMove<'_>],
) -> Result<Vec<MovedCursor>, Error> {
    let mut matches = Vec::new();
    let mut match_subscription_ids = Vec::new();
    let mut unreadable = Vec::new();
    let mut unreadable_subscription_ids = Vec::new();
    for cursor_move in moves {
        for event in cursor_move.matching {
            matches.push(event);
            match_subscription_ids.push(cursor_move.subscription);
        }
        for event in cursor_move.unreadable {
            unreadable.push(event);
            unreadable_subscription_ids.push(cursor_move.subscription);
        }
    }

    connection
        .list(query!(STORE_MATCHES {
            protocol,
            log_version,
            subscription_ids: column(moves, |cursor_move| cursor_move.subscription),
            filter_ids: column(moves, |cursor_move| cursor_move.filter_id),
            old_cursors: column(moves, |cursor_move| cursor_move.old_cursor),
            new_cursors: column(moves, |cursor_move| cursor_move.new_cursor),
            is_caught_up: column(moves, |cursor_move| cursor_move.is_caught_up),
            delivery_ids: new_ids(matches.len()),
            match_subscription_ids,
            match_sequences: column(&matches, |event| event.sequence),
            match_received_at: column(&matches, |event| event.received_at),
            match_key_hashes: column(&matches, |event| event.key_hash),
            unreadable_subscription_ids,
            unreadable_sequences: column(&unreadable, |event| event.sequence),
            unreadable_received_at: column(&unreadable, |event| event.received_at),
        }))
        .await
}
