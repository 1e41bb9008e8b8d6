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
    CONTENTS = include_str!("contents.sql");
    IN_STATES = include_str!("in_states.sql");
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

    /// A key that sorts rows as their positions would, without copying them.
    pub fn key_of(row: &EventRow) -> impl Ord + use<'_> {
        list_key(row.received_at, &row.source, row.sequence)
    }

    /// Whether the list shows this event above the other one.
    pub fn is_before(&self, other: &Self) -> bool {
        self < other
    }
}

/// Sorts positions in list order, so a position that is shown higher up compares as less.
impl Ord for ListPosition {
    fn cmp(&self, other: &Self) -> Ordering {
        let own = list_key(self.at, &self.source, self.sequence);
        own.cmp(&list_key(other.at, &other.source, other.sequence))
    }
}

fn list_key(at: OffsetDateTime, source: &str, sequence: i64) -> impl Ord + use<'_> {
    (Reverse(at), source, Reverse(sequence))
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
    /// Only events that the list shows below this position, which lies in the day or before it.
    pub position: Option<&'a ListPosition>,
    /// Whether the list begins with the oldest event.
    pub oldest_first: bool,
}

/// A range of one source's events, from `after` (exclusive) to `last` (inclusive).
#[derive(Debug, Clone, FromRow)]
pub struct SequenceRange {
    /// Name of the source.
    pub source: String,
    /// The sequence before the first one of the range.
    pub after: i64,
    /// The last sequence of the range.
    pub last: i64,
}

impl SequenceRange {
    /// The range with these sequences.
    pub fn new(source: &str, sequences: RangeInclusive<i64>) -> Self {
        Self {
            source: source.to_owned(),
            after: sequences.start() - 1,
            last: *sequences.end(),
        }
    }

    /// Whether the sequence lies in the range.
    pub fn contains(&self, sequence: i64) -> bool {
        self.after < sequence && sequence <= self.last
    }
}

/// Ranges as three arrays, for a statement that unnests them.
#[derive(Debug)]
pub struct RangeColumns<'a> {
    /// The source of each range.
    pub sources: Vec<&'a str>,
    /// The sequence before each range.
    pub after: Vec<i64>,
    /// The last sequence of each range.
    pub last: Vec<i64>,
}

impl<'a> RangeColumns<'a> {
    /// Takes the ranges apart.
    pub fn of(ranges: impl IntoIterator<Item = &'a SequenceRange>) -> Self {
        let parts = |range: &'a SequenceRange| (range.source.as_str(), range.after, range.last);
        let (sources, after, last) = ranges.into_iter().map(parts).collect();
        Self {
            sources,
            after,
            last,
        }
    }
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
            oldest_first: filter.oldest_first,
            position_at: filter.position.map(|position| position.at),
            position_source: filter.position.map(|position| &position.source),
            position_sequence: filter.position.map(|position| position.sequence)
        }))
        .await?;

    ranges.retain(|range| range.after < range.last);
    Ok(ranges)
}

/// Lists the oldest or the newest events in each of these ranges of a day, up to the number that
/// comes with the range. The result has no order.
///
/// # Errors
/// If a statement fails.
pub async fn list(
    db: &Connection,
    day: Day,
    ranges: &[(SequenceRange, i64)],
    oldest_first: bool,
) -> Result<Vec<EventRow>, StoreError> {
    if ranges.is_empty() {
        return Ok(Vec::new());
    }

    let columns = RangeColumns::of(ranges.iter().map(|(range, _)| range));
    let limits: Vec<i64> = ranges.iter().map(|(_, limit)| *limit).collect();
    let (day_start, day_end) = (day.start(), day.end());
    let query = query!(LIST {
        sources: columns.sources,
        after_sequences: columns.after,
        last_sequences: columns.last,
        limits,
        oldest_first,
        day_start,
        day_end
    });
    Ok(db.list(query).await?)
}

/// Which deliveries [`in_states`] looks for.
#[derive(Debug, Clone, Copy)]
pub struct DeliveryStates {
    /// Those that were given up.
    pub failed: bool,
    /// Those that are pending or being sent.
    pub open: bool,
    /// The events that a subscription has not reached.
    pub backlog: bool,
    /// The events that a filter could not read.
    pub unreadable: bool,
}

/// Up to `limit` ranges with the events of these sources that have a delivery in one of the states.
/// The ranges may overlap.
///
/// # Errors
/// If a statement fails.
pub async fn in_states(
    db: &Connection,
    sources: &[String],
    subscription_id: Option<&SubscriptionId>,
    states: DeliveryStates,
    limit: i64,
) -> Result<Vec<SequenceRange>, StoreError> {
    let query = query!(IN_STATES {
        sources,
        subscription_id,
        failed: states.failed,
        open: states.open,
        backlog: states.backlog,
        unreadable: states.unreadable,
        max_sequence: i64::MAX,
        limit
    });
    Ok(db.list(query).await?)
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

/// The first of these events, up to the one whose body takes their total above the limit for one
/// statement.
pub fn within_memory_limit(rows: &[EventRow]) -> &[EventRow] {
    let mut bytes = 0;
    let last = rows.iter().position(|row| {
        bytes += row.body_bytes;
        bytes >= MAX_HIT_BYTES
    });
    last.map_or(rows, |last| &rows[..=last])
}

/// Adds the headers to these events of one day, and their bodies if `with_bodies` is true. Keeps
/// their order, and leaves out those that are erased or gone.
///
/// # Errors
/// If a statement fails.
pub async fn contents(
    db: &Connection,
    rows: &[EventRow],
    with_bodies: bool,
) -> Result<Vec<SearchHit>, StoreError> {
    let Some(first) = rows.first() else {
        return Ok(Vec::new());
    };
    let day = Day::containing(first.received_at);

    // Consecutive events are cheaper to read as a range.
    let mut keys: Vec<_> = rows.iter().map(|row| (&row.source, row.sequence)).collect();
    keys.sort_unstable();
    let runs = keys.chunk_by(|one, next| one.0 == next.0 && one.1 + 1 == next.1);
    let ranges: Vec<_> = runs
        .map(|run| SequenceRange::new(run[0].0, run[0].1..=run[run.len() - 1].1))
        .collect();

    let columns = RangeColumns::of(&ranges);
    let (day_start, day_end) = (day.start(), day.end());
    let query = query!(CONTENTS {
        sources: columns.sources,
        after_sequences: columns.after,
        last_sequences: columns.last,
        day_start,
        day_end,
        with_bodies
    });
    let stored = db.rows(query).await?;
    let mut by_key: HashMap<(&str, i64), _> = HashMap::new();
    for content in &stored {
        by_key.insert(
            (content.try_get("source")?, content.try_get("sequence")?),
            content,
        );
    }

    let mut hits = Vec::new();
    for row in rows {
        if let Some(content) = by_key.get(&(row.source.as_str(), row.sequence)) {
            hits.push(SearchHit {
                row: row.clone(),
                headers: content.try_get("headers")?,
                body: Bytes::copy_from_slice(content.try_get("body")?),
            });
        }
    }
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
/// overlap. Also returns whether the limit on bytes has cut the result short.
///
/// # Errors
/// If a statement fails.
pub async fn oldest(
    db: &Connection,
    day: Day,
    source: &str,
    ranges: &[RangeInclusive<i64>],
    limit: i64,
) -> Result<(Vec<SearchHit>, bool), StoreError> {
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
        max_bytes: MAX_HIT_BYTES
    });

    let rows = db.rows(query).await?;
    let found: i64 = rows.first().map_or(Ok(0), |row| row.try_get("found"))?;
    let hits = rows.iter().map(SearchHit::try_from_row);
    Ok((hits.collect::<Result<_, _>>()?, found > rows.len() as i64))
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
