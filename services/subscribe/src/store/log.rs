//! Reads the log. Every statement on `events` limits the arrival time to one day; without that
//! limit PostgreSQL plans and locks all partitions.

use hooks_core::db::event_days::{DaySpan, day_after};
use hooks_core::db::stored_body;
use hooks_core::event::Event;
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, FromRow, query};
use hooks_subscribe_api::MissedEvents;
use hooks_verify::{Header, Locations};
use std::borrow::Cow;
use std::collections::BTreeSet;
use time::OffsetDateTime;
use tokio_postgres::{Error, Row};

hooks_postgres::statements! {
    /// The newest sequence of each source in `$sources` (text[]), and its arrival time. Also says
    /// whether this server is a standby, because a long-lived connection to a demoted primary would
    /// otherwise keep working unnoticed. Reads at most two rows per source, and locks none.
    HEADS =
        "select source, last_sequence, last_received_at, pg_is_in_recovery() as is_standby,
            (select hooks_relay.log_version()) as log_version,
            coalesce(
                (select cardinality(credentials) from hooks_relay.sources where name = head.source),
                0) as credential_locations
         from hooks_relay.source_heads head
         where source = any($sources)";

    /// For each range between `$afters` and `$befores`, counts the sequences that were assigned in
    /// it, and returns their bounds. Leaves out the ranges without any.
    COUNT_BETWEEN =
        "select hooks_relay.count_events($source, hole.after, hole.before - 1) as count,
             lower(used) as first, upper(used) - 1 as last
         from unnest($afters::bigint[], $befores::bigint[]) as hole (after, before),
             hooks_relay.used_sequences($source, hole.after, hole.before - 1) used
         where not isempty(used)
         order by hole.after";

    COUNT_AFTER = include_str!("count_after.sql");

    /// The first stored event of one day after a sequence.
    FIRST_AFTER =
        "select sequence
         from hooks_relay.events
         where source = $source and sequence > $after
             and received_at >= $day_start and received_at < $day_end
         order by sequence
         limit 1";

    /// Every location, such as a header, in which the verifiers of `$source` have had a credential,
    /// and the headers that they have read or signed.
    LOCATIONS = "select credentials, scheme_headers from hooks_relay.sources where name = $source";

    USED_SOURCES = "select source from hooks_relay.source_heads where last_sequence > 0";

    /// Which of the events `$sequences` are stored on one day, and not erased.
    STORED_AMONG =
        "select sequence, received_at from hooks_relay.events
         where source = $source and sequence = any($sequences)
             and received_at >= $day_start and received_at < $day_end
             and erased_at is null";

    IS_ERASED =
        "select exists (select from hooks_relay.erased_events
                        where source = $source and sequence = $sequence)";

    PAGE = include_str!("page.sql");
    NEWEST = include_str!("newest.sql");

    /// Some events of a known day, unless they were erased. Omits bodies that are too long.
    EVENTS =
        "select source, sequence, received_at, event_id, provider_id, event_type,
             provider_timestamp, method, target, headers, exact, remote_addr,
             case when octet_length(body) > $max_body_bytes::bigint then ''::bytea else body end
                 as body,
             body_sha256, octet_length(body)::bigint as body_bytes,
             (select credentials from hooks_relay.sources where name = $source),
             (select scheme_headers from hooks_relay.sources where name = $source)
         from hooks_relay.events
         where source = $source and sequence = any($sequences)
             and received_at >= $day_start and received_at < $day_end
             and erased_at is null";
}

/// The newest sequence of a source and its arrival time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, FromRow)]
pub struct SourceHead {
    #[from_row(rename = "last_sequence")]
    pub sequence: i64,
    #[from_row(rename = "last_received_at")]
    pub received_at: OffsetDateTime,
    /// A number that changes when the log may have lost events, or 0 if it is not known.
    pub log_version: i64,
    /// The number of locations, such as headers, in which the source has had credentials. When this
    /// grows, cached messages may show a credential that must now be masked.
    pub credential_locations: i32,
}

impl SourceHead {
    /// The head of a source without events.
    pub const NONE: SourceHead = SourceHead {
        sequence: 0,
        received_at: OffsetDateTime::UNIX_EPOCH,
        log_version: 0,
        credential_locations: 0,
    };

    pub fn has_log_version(self) -> bool {
        self.log_version != 0
    }

    /// Whether the two heads are known to come from different versions of the log.
    pub fn has_other_log_than(self, other: Self) -> bool {
        self.has_log_version() && other.has_log_version() && self.log_version != other.log_version
    }
}

/// The head of a source, as one server has reported it.
#[derive(Debug, FromRow)]
pub struct HeadRow {
    pub source: String,
    #[from_row(flatten)]
    pub head: SourceHead,
    /// Whether that server is a standby, whose heads may be behind.
    pub is_standby: bool,
}

/// Reads the heads of these sources. A source without a row in `source_heads` is left out.
pub async fn heads(connection: &Connection, sources: &[String]) -> Result<Vec<HeadRow>, Error> {
    connection.list(query!(HEADS { sources })).await
}

/// Counts the deleted events in each hole of a source's sequences, given as the two sequences around
/// it. Leaves out a hole that never had an event, because a restore or a failover made it.
pub async fn count_between(
    connection: &Connection,
    source: &str,
    holes: &[(i64, i64)],
) -> Result<Vec<MissedEvents>, Error> {
    let (afters, befores): (Vec<i64>, Vec<i64>) = holes.iter().copied().unzip();
    let query = query!(COUNT_BETWEEN {
        source,
        afters,
        befores
    });

    let mut missed = Vec::new();
    for row in connection.rows(query).await? {
        missed.push(MissedEvents {
            count: row.try_get::<_, i64>("count")?.unsigned_abs(),
            first: row.try_get("first")?,
            last: row.try_get("last")?,
        });
    }
    Ok(missed)
}

/// How many events are stored after a sequence.
pub async fn count_after(connection: &Connection, source: &str, after: i64) -> Result<i64, Error> {
    let Some((first, span)) = first_after(connection, source, after).await? else {
        return Ok(0);
    };

    let day_start = span.day.start();
    let day_end = span.day.end();
    let day_last = span.last_sequence.unwrap_or(i64::MAX);
    let query = query!(COUNT_AFTER {
        source,
        first,
        day: span.day.0,
        day_start,
        day_end,
        day_last
    });
    connection.value(query).await
}

/// Finds the first stored event after a sequence, and its day. It may search several days, because
/// the bounds of a day still include the events that retention has deleted.
async fn first_after(
    connection: &Connection,
    source: &str,
    mut after: i64,
) -> Result<Option<(i64, DaySpan)>, Error> {
    while let Some(span) = day_after(connection, source, after).await? {
        let day_start = span.day.start();
        let day_end = span.day.end();
        let query = query!(FIRST_AFTER {
            source,
            after,
            day_start,
            day_end
        });
        if let Some(first) = connection.find_value(query).await? {
            return Ok(Some((first, span)));
        }

        let Some(last) = span.last_sequence else {
            break;
        };
        after = last;
    }
    Ok(None)
}

/// Identifies an event of a source. After a restore, its number alone may belong to another event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, FromRow)]
pub struct EventKey {
    pub sequence: i64,
    pub received_at: OffsetDateTime,
}

/// Returns which of these events were erased, deleted, or lost in a failover or a restore.
pub async fn gone_among(
    connection: &Connection,
    source: &str,
    mut events: Vec<EventKey>,
) -> Result<Vec<EventKey>, Error> {
    let sequences: Vec<i64> = events.iter().map(|event| event.sequence).collect();
    let days: BTreeSet<Day> = events
        .iter()
        .map(|event| Day::containing(event.received_at))
        .collect();

    for day in days {
        let day_start = day.start();
        let day_end = day.end();
        let query = query!(STORED_AMONG {
            source,
            sequences,
            day_start,
            day_end
        });
        let stored: Vec<EventKey> = connection.list(query).await?;
        events.retain(|event| !stored.contains(event));
    }
    Ok(events)
}

/// Whether the event with this sequence was erased.
pub async fn is_erased(
    connection: &Connection,
    source: &str,
    sequence: i64,
) -> Result<bool, Error> {
    let query = query!(IS_ERASED { source, sequence });
    connection.value(query).await
}

/// Reads the locations, such as headers, in which a source's requests have or had credentials.
pub async fn locations(connection: &Connection, source: &str) -> Result<Locations, Error> {
    let Some(row) = connection.row(query!(LOCATIONS { source })).await? else {
        return Ok(Locations::default());
    };
    Ok(Locations {
        credentials: row.try_get("credentials")?,
        scheme_headers: row.try_get("scheme_headers")?,
    })
}

/// The sources that have had events, whether or not they are still configured.
pub async fn sources_with_events(connection: &Connection) -> Result<Vec<String>, Error> {
    connection.column(query!(USED_SOURCES)).await
}

/// Which events of one day to read.
#[derive(Debug, Clone, Copy)]
pub struct DayQuery<'a> {
    pub source: &'a str,
    pub after: i64,
    pub day: Day,
    pub max_rows: i64,
    /// The approximate limit for the size of all bodies and headers. At least one event is read.
    pub max_bytes: i64,
    /// Events signed before this are stale: their headers and body are not read.
    pub fresh_from: Option<OffsetDateTime>,
    /// Longer bodies are not read.
    pub max_body_bytes: i64,
}

/// An event from the log, with the real length of its body. `event.body` is empty if the body is
/// longer than the caller's `max_body_bytes`.
///
/// The path and the headers are masked: they show no reusable credential, no copy of a credential,
/// and no secret that a proxy has added.
#[derive(Debug, Clone)]
pub struct StoredEvent {
    pub event: Event,
    pub body_bytes: i64,
    /// The headers that the source's scheme reads or signs.
    pub scheme_headers: Vec<String>,
    /// The headers that hold the source's credential.
    pub credential_headers: Vec<String>,
    /// The headers with their reusable credentials unmasked. None if they contain no such
    /// credential.
    pub unmasked_headers: Option<Vec<Header>>,
    /// Whether the source has its credential in the body, which can't be masked.
    pub has_credential_in_body: bool,
}

impl StoredEvent {
    /// The unmasked event, for tokens with the scope `credentials`. None if it would be no
    /// different.
    pub fn with_credentials(&self) -> Option<Self> {
        let headers = self.unmasked_headers.clone()?;
        Some(Self {
            event: Event {
                headers,
                ..self.event.clone()
            },
            ..self.clone()
        })
    }
}

/// An event in a page of results. A stale event is read without its headers and body.
#[derive(Debug)]
pub struct PageRow {
    pub stored: StoredEvent,
    pub stale: bool,
    /// Whether the event was erased. Pages include such events, because a missing sequence would
    /// look like an expired event.
    pub is_erased: bool,
}

/// Reads the next events after a cursor, oldest first.
pub async fn page(connection: &Connection, query: &DayQuery<'_>) -> Result<Vec<PageRow>, Error> {
    let rows = connection
        .rows(query!(PAGE {
            source: query.source,
            after: query.after,
            day_start: query.day.start(),
            day_end: query.day.end(),
            max_rows: query.max_rows,
            max_body_bytes: query.max_body_bytes,
            fresh_from: query.fresh_from,
            max_bytes: query.max_bytes
        }))
        .await?;
    rows.iter().map(page_row).collect()
}

/// Reads the newest events of a day, oldest first. Unlike in [`page`], `query.after` is the *last*
/// sequence to read, and `query.fresh_from` is ignored.
pub async fn newest(connection: &Connection, query: &DayQuery<'_>) -> Result<Vec<PageRow>, Error> {
    let rows = connection
        .rows(query!(NEWEST {
            source: query.source,
            through: query.after,
            day_start: query.day.start(),
            day_end: query.day.end(),
            max_rows: query.max_rows,
            max_body_bytes: query.max_body_bytes,
            max_bytes: query.max_bytes
        }))
        .await?;
    rows.iter().rev().map(page_row).collect()
}

/// Reads one event of a known day, unless it was erased. Omits a body above `max_body_bytes`.
pub async fn event(
    connection: &Connection,
    source: &str,
    sequence: i64,
    day: Day,
    max_body_bytes: i64,
) -> Result<Option<StoredEvent>, Error> {
    let mut found = events(connection, source, &[sequence], day, max_body_bytes).await?;
    Ok(found.pop())
}

/// Like [`event`], for several events. The result has no order.
pub async fn events(
    connection: &Connection,
    source: &str,
    sequences: &[i64],
    day: Day,
    max_body_bytes: i64,
) -> Result<Vec<StoredEvent>, Error> {
    let rows = connection
        .rows(query!(EVENTS {
            source,
            sequences,
            day_start: day.start(),
            day_end: day.end(),
            max_body_bytes
        }))
        .await?;
    rows.iter().map(masked_event).collect()
}

/// Reads the body of one event of a known day, unless it was erased.
pub async fn body(
    connection: &Connection,
    source: &str,
    sequence: i64,
    day: Day,
) -> Result<Option<bytes::Bytes>, Error> {
    let body = stored_body::load(connection, source, sequence, day).await?;
    match body {
        Some(stored) if !stored.is_erased => Ok(Some(stored.bytes)),
        _ => Ok(None),
    }
}

/// Reads the event in a row, and masks its credentials.
fn masked_event(row: &Row) -> Result<StoredEvent, Error> {
    let credentials: Option<Vec<String>> = row.try_get("credentials")?;
    let scheme_headers: Option<Vec<String>> = row.try_get("scheme_headers")?;
    let locations = Locations {
        credentials: credentials.unwrap_or_default(),
        scheme_headers: scheme_headers.unwrap_or_default(),
    };

    let mut event = Event::try_from_row(row)?;
    if let Cow::Owned(masked) =
        locations.mask_copies_and_proxy_secrets(&event.target, &event.headers)
    {
        event.headers = masked;
    }
    let unmasked_headers = match locations.without_reusable(&event.headers) {
        Cow::Owned(masked) => Some(std::mem::replace(&mut event.headers, masked)),
        Cow::Borrowed(_) => None,
    };
    event.target = locations.masked_target(&event.target).into_bytes();

    Ok(StoredEvent {
        event,
        body_bytes: row.try_get("body_bytes")?,
        credential_headers: locations.credential_headers(),
        has_credential_in_body: locations.has_credential_in_body(),
        scheme_headers: locations.scheme_headers,
        unmasked_headers,
    })
}

fn page_row(row: &Row) -> Result<PageRow, Error> {
    Ok(PageRow {
        stored: masked_event(row)?,
        stale: row.try_get("stale")?,
        is_erased: row.try_get("is_erased")?,
    })
}
