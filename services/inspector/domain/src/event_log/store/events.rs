//! Reads stored events for lists, searches and replays. The event log is partitioned by day, so a
//! statement usually reads only one day.

use bytes::Bytes;
use hooks_core::event::Event;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::timing::day::Day;
use hooks_inspector_api::events::DeliverySummary;
use hooks_inspector_api::push::Delivery;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::cmp::{Ordering, Reverse};
use std::collections::HashMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use time::OffsetDateTime;

hooks_postgres::statements! {
    RANGES = include_str!("ranges.sql");
    LIST = include_str!("list.sql");
    SEARCH = include_str!("search.sql");
    NEWEST = include_str!("newest.sql");
    OLDEST = include_str!("oldest.sql");
    LAST_BEFORE = include_str!("last_before.sql");
    DELIVERY_SUMMARIES = include_str!("delivery_summaries.sql");

    /// One subscription, even if it is deleted.
    SUBSCRIPTION = "select id, name, source from hooks_relay.subscriptions where id = $id";

    /// One event, unless it was erased. A body that is too large is omitted.
    SHOW =
        "select source, sequence, received_at, event_id, provider_id, event_type,
             provider_timestamp, method, target, headers, exact, remote_addr,
             case when octet_length(body) > $max_body_bytes::bigint
                 then ''::bytea else body end as body,
             body_sha256, octet_length(body)::bigint as body_bytes
         from hooks_relay.events
         where source = $source and sequence = $sequence
             and received_at >= $day_start and received_at < $day_end and erased_at is null";

    /// The events in a range of sequences, oldest first.
    AFTER =
        "select source, sequence, received_at, event_id, provider_id, event_type,
             provider_timestamp, method, target, remote_addr, erased_at, body_sha256,
             octet_length(body)::bigint as body_bytes
         from hooks_relay.events
         where source = $source and sequence > $after_sequence and sequence <= $last_sequence
             and received_at >= $from and received_at < $until
         order by sequence";
}

/// An event without headers and body, for lists.
#[derive(Debug, Clone, FromRow)]
pub struct EventRow {
    /// Name of the source.
    pub source: String,
    /// Number of the event within its source.
    pub sequence: i64,
    /// When the event was received.
    pub received_at: OffsetDateTime,
    /// The id that the relay gave the event.
    pub event_id: String,
    /// The id that the provider gave the event, if any.
    pub provider_id: Option<String>,
    /// The type of the event, such as `invoice.paid`, if it has one.
    pub event_type: Option<String>,
    /// When the provider signed the request, if its signature contains a time.
    pub provider_timestamp: Option<OffsetDateTime>,
    /// HTTP method of the request.
    pub method: String,
    /// Path and query of the request, including credentials.
    pub target: Vec<u8>,
    /// IP address of the sender.
    pub remote_addr: Option<IpAddr>,
    /// When the event's content was erased.
    pub erased_at: Option<OffsetDateTime>,
    /// Size of the body in bytes.
    pub body_bytes: i64,
    /// SHA-256 of the body.
    pub body_sha256: Vec<u8>,
}

impl EventRow {
    /// The event's position in a list.
    pub fn position(&self) -> ListPosition {
        ListPosition {
            at: self.received_at,
            source: self.source.clone(),
            sequence: self.sequence,
        }
    }

    /// The provider's id, or the relay's event id if the provider gave none.
    pub fn provider_or_event_id(&self) -> &str {
        self.provider_id.as_deref().unwrap_or(&self.event_id)
    }

    /// The ids by which a search finds the event.
    pub fn ids(&self) -> [&str; 2] {
        [&self.event_id, self.provider_or_event_id()]
    }
}

/// A position in a list of events. Lists are sorted newest first, then by source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListPosition {
    /// When the event was received.
    pub at: OffsetDateTime,
    /// Name of the source.
    pub source: String,
    /// Number of the event within its source.
    pub sequence: i64,
}

impl ListPosition {
    /// The position of an event.
    pub fn of_event(event: &Event) -> Self {
        Self {
            at: event.received_at,
            source: event.source.clone(),
            sequence: event.sequence,
        }
    }

    /// The position of a delivery's event.
    pub fn of_delivery(delivery: &Delivery) -> Self {
        Self {
            at: delivery.received_at.0,
            source: delivery.source.clone(),
            sequence: delivery.sequence,
        }
    }

    /// Whether the list shows this event above the other one.
    pub fn is_before(&self, other: &Self) -> bool {
        self < other
    }
}

/// Sorts positions in list order, so a position that is shown higher up compares as less.
impl Ord for ListPosition {
    fn cmp(&self, other: &Self) -> Ordering {
        let own = (Reverse(self.at), &self.source, Reverse(self.sequence));
        own.cmp(&(Reverse(other.at), &other.source, Reverse(other.sequence)))
    }
}

impl PartialOrd for ListPosition {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Selects the events of one day.
#[derive(Debug)]
pub struct DayFilter<'a> {
    /// Only events of these sources.
    pub sources: &'a [String],
    /// The day on which the events were received.
    pub day: Day,
    /// Only events received at or after this time.
    pub from: Option<OffsetDateTime>,
    /// Only events received before this time.
    pub until: Option<OffsetDateTime>,
    /// Only events that the list shows below this position.
    pub below: Option<&'a ListPosition>,
}

/// A range of one source's events on one day, from `after` (exclusive) to `last` (inclusive).
#[derive(Debug, Clone, FromRow)]
pub struct SequenceRange {
    /// Name of the source.
    pub source: String,
    /// The sequence before the first one of the range.
    pub after: i64,
    /// The last sequence of the range.
    pub last: i64,
}

/// Finds each source's range of sequences that the filter selects. Sources without such events are
/// left out.
///
/// # Errors
/// If a statement fails.
pub async fn ranges(
    db: &Connection,
    filter: &DayFilter<'_>,
) -> Result<Vec<SequenceRange>, StoreError> {
    let mut ranges: Vec<SequenceRange> = db
        .list(query!(RANGES {
            sources: filter.sources,
            day: filter.day.0,
            day_start: filter.day.start(),
            day_end: filter.day.end(),
            from: filter.from,
            until: filter.until,
            position_at: filter.below.map(|position| position.at),
            position_source: filter.below.map(|position| &position.source),
            position_sequence: filter.below.map(|position| position.sequence)
        }))
        .await?;

    ranges.retain(|range| range.after < range.last);
    Ok(ranges)
}

/// Lists the newest events in these ranges of a day.
///
/// # Errors
/// If a statement fails.
pub async fn list(
    db: &Connection,
    day: Day,
    ranges: &[SequenceRange],
    limit: i64,
) -> Result<Vec<EventRow>, StoreError> {
    let sources: Vec<&str> = ranges.iter().map(|range| range.source.as_str()).collect();
    let after_sequences: Vec<i64> = ranges.iter().map(|range| range.after).collect();
    let last_sequences: Vec<i64> = ranges.iter().map(|range| range.last).collect();

    let events = db
        .list(query!(LIST {
            sources,
            after_sequences,
            last_sequences,
            day_start: day.start(),
            day_end: day.end(),
            limit
        }))
        .await?;
    Ok(events)
}

/// An event that may match a search, with the headers and body that are needed to check it.
#[derive(Debug, FromRow)]
pub struct SearchHit {
    /// The event as lists show it.
    #[from_row(flatten)]
    pub row: EventRow,
    /// The headers in their stored encoding.
    pub headers: Vec<u8>,
    /// The body, which is empty if it was not read.
    #[from_row(from = "Vec<u8>")]
    pub body: Bytes,
    /// How many events the statement would have returned without the limit on body bytes.
    pub found: i64,
}

impl SearchHit {
    /// The event as filters see it. `headers` are its decoded headers.
    pub fn filter_input<'a>(
        &'a self,
        headers: &'a [hooks_verify::Header],
    ) -> hooks_filter::EventParts<'a> {
        hooks_filter::EventParts {
            event_type: self.row.event_type.as_deref(),
            method: &self.row.method,
            target: &self.row.target,
            headers,
            body: self.body.clone(),
        }
    }
}

/// A statement returns no further events once their bodies add up to this size. The last event can
/// take the total above it.
const MAX_HIT_BYTES: i64 = 8 << 20;

/// Reads the newest `limit` of a day's `candidates`, which are given by source and sequence.
///
/// # Errors
/// If a statement fails.
pub async fn hits(
    db: &Connection,
    day: Day,
    candidates: &[(String, i64)],
    limit: i64,
    with_bodies: bool,
) -> Result<Vec<SearchHit>, StoreError> {
    if candidates.is_empty() {
        return Ok(Vec::new());
    }

    let (sources, sequences): (Vec<&str>, Vec<i64>) = candidates
        .iter()
        .map(|(source, sequence)| (source.as_str(), sequence))
        .unzip();

    let hits = db
        .list(query!(SEARCH {
            sources,
            sequences,
            day_start: day.start(),
            day_end: day.end(),
            limit,
            with_bodies,
            max_bytes: MAX_HIT_BYTES
        }))
        .await?;
    Ok(hits)
}

/// The `max_body_bytes` for callers that do not need the body.
pub const WITHOUT_BODY: i64 = 0;

/// Reads an event and the size of its body in bytes, unless it was erased.
///
/// A body longer than `max_body_bytes` is omitted.
///
/// # Errors
/// If a statement fails.
pub async fn show(
    db: &Connection,
    source: &str,
    sequence: i64,
    max_body_bytes: i64,
) -> Result<Option<(Event, i64)>, StoreError> {
    match hooks_core::db::event_days::day_containing(db, source, sequence).await? {
        Some(day) => show_on_day(db, source, sequence, day, max_body_bytes).await,
        None => Ok(None),
    }
}

/// Reads an event as [`show`] does, if its day is known.
///
/// # Errors
/// If a statement fails.
pub async fn show_on_day(
    db: &Connection,
    source: &str,
    sequence: i64,
    day: Day,
    max_body_bytes: i64,
) -> Result<Option<(Event, i64)>, StoreError> {
    let row = db
        .row(query!(SHOW {
            source,
            sequence,
            day_start: day.start(),
            day_end: day.end(),
            max_body_bytes
        }))
        .await?;
    let Some(row) = row else {
        return Ok(None);
    };

    let event = Event::try_from_row(&row)?;
    Ok(Some((event, row.try_get("body_bytes")?)))
}

/// Reads the newest events of a day before a sequence, newest first. Stops when their bodies reach
/// `max_bytes`.
///
/// # Errors
/// If a statement fails.
pub async fn newest(
    db: &Connection,
    source: &str,
    day: Day,
    before_sequence: i64,
    limit: i64,
    max_bytes: i64,
) -> Result<Vec<Event>, StoreError> {
    let events = db
        .list(query!(NEWEST {
            source,
            before_sequence,
            day_start: day.start(),
            day_end: day.end(),
            limit,
            max_bytes
        }))
        .await?;
    Ok(events)
}

/// Counts the deliveries of each event, and returns a map keyed by source and sequence. Events
/// without deliveries are left out. If `subscription_id` is given, only that subscription's
/// deliveries count.
///
/// # Errors
/// If a statement fails.
pub async fn delivery_summaries(
    db: &Connection,
    rows: &[EventRow],
    subscription_id: Option<&SubscriptionId>,
) -> Result<HashMap<(String, i64), DeliverySummary>, StoreError> {
    if rows.is_empty() {
        return Ok(HashMap::new());
    }

    let sources: Vec<&str> = rows.iter().map(|row| row.source.as_str()).collect();
    let sequences: Vec<i64> = rows.iter().map(|row| row.sequence).collect();

    let mut states = HashMap::new();
    let query = query!(DELIVERY_SUMMARIES {
        sources,
        sequences,
        subscription_id
    });
    for row in db.rows(query).await? {
        let event_key = (row.try_get("source")?, row.try_get("sequence")?);
        states.insert(event_key, DeliverySummary::try_from_row(&row)?);
    }
    Ok(states)
}

/// Lists the events in a range of sequences that were received on `day` or the day before, oldest
/// first.
///
/// # Errors
/// If a statement fails.
pub async fn after(
    db: &Connection,
    source: &str,
    after_sequence: i64,
    last_sequence: i64,
    day: Day,
) -> Result<Vec<EventRow>, StoreError> {
    let events = db
        .list(query!(AFTER {
            source,
            after_sequence,
            last_sequence,
            from: day.start() - time::Duration::DAY,
            until: day.end()
        }))
        .await?;
    Ok(events)
}

/// A subscription by which a list of events can be filtered.
#[derive(Debug, PartialEq, FromRow)]
pub struct SubscriptionChoice {
    /// Id of the subscription.
    pub id: SubscriptionId,
    /// Its name.
    pub name: String,
    /// Name of its source.
    pub source: String,
}

/// Reads one subscription, even if it is deleted.
///
/// # Errors
/// If a statement fails.
pub async fn subscription_choice(
    db: &Connection,
    id: &SubscriptionId,
) -> Result<Option<SubscriptionChoice>, StoreError> {
    Ok(db.find(query!(SUBSCRIPTION { id })).await?)
}

/// Reads the oldest events of a source that lie in `ranges` and on `day`. The ranges must not
/// overlap. Headers and bodies are read only if `with_content` is true.
///
/// # Errors
/// If a statement fails.
pub async fn oldest(
    db: &Connection,
    day: Day,
    source: &str,
    ranges: &[RangeInclusive<i64>],
    limit: i64,
    with_content: bool,
) -> Result<Vec<SearchHit>, StoreError> {
    let firsts: Vec<i64> = ranges.iter().map(|range| *range.start()).collect();
    let lasts: Vec<i64> = ranges.iter().map(|range| *range.end()).collect();
    let day_start = day.start();
    let day_end = day.end();
    let query = query!(OLDEST {
        source,
        firsts,
        lasts,
        day_start,
        day_end,
        limit,
        with_content,
        max_bytes: MAX_HIT_BYTES
    });
    Ok(db.list(query).await?)
}

/// The sequence of a source's last event before `at`, or of its newest event if `at` is None.
/// Returns None if the source is unknown.
///
/// # Errors
/// If a statement fails.
pub async fn last_before(
    db: &Connection,
    source: &str,
    at: Option<OffsetDateTime>,
) -> Result<Option<i64>, StoreError> {
    Ok(db.find_value(query!(LAST_BEFORE { source, at })).await?)
}
