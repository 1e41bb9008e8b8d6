//! Reads the log. Every statement on `events` limits the arrival time to one day; without that limit PostgreSQL plans
//! and locks all partitions.

use hooks_core::day::Day;
use hooks_core::db::{FromRow, Session};
use hooks_core::event::Event;
use time::OffsetDateTime;
use tokio_postgres::{Error, Row};

hooks_core::statements! {
    /// The newest sequence of each source in $1 (text[]), its arrival time, and whether this server is a standby: a
    /// pinned connection to a demoted primary keeps working otherwise. Reads at most one row per source by primary key;
    /// no locks.
    HEADS =
        "select source, last_sequence, last_received_at, pg_is_in_recovery() as standby
         from source_heads
         where source = any($1)";
    PAGE = include_str!("page.sql");
    NEWEST = include_str!("newest.sql");
    /// The event with sequence $2 of source $1, which arrived in [$3, $4). Omits a body above $5 bytes.
    EVENT =
        "select source, sequence, received_at, event_id, delivery_id, event_type, provider_timestamp, method, target,
                headers, exact, remote_addr,
                case when octet_length(body) > $5::bigint then ''::bytea else body end as body, body_sha256,
                octet_length(body)::bigint as body_bytes
         from events
         where source = $1 and sequence = $2 and received_at >= $3 and received_at < $4";
    /// The body of the event with sequence $2 of source $1, which arrived in [$3, $4).
    BODY =
        "select body
         from events
         where source = $1 and sequence = $2 and received_at >= $3 and received_at < $4";
}

/// The newest sequence of a source and its arrival time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Head {
    pub sequence: i64,
    pub received_at: OffsetDateTime,
}

impl Head {
    /// The head of a source without events.
    pub const NONE: Head = Head { sequence: 0, received_at: OffsetDateTime::UNIX_EPOCH };
}

/// The heads of those sources that have events, each with whether the server is a standby.
pub async fn heads(session: &Session, sources: &[String]) -> Result<Vec<(String, Head, bool)>, Error> {
    let rows = session.rows(HEADS, &[&sources]).await?;
    let read = |row: &Row| {
        let head =
            Head { sequence: row.try_get("last_sequence")?, received_at: row.try_get("last_received_at")? };
        Ok((row.try_get("source")?, head, row.try_get("standby")?))
    };
    rows.iter().map(read).collect()
}

/// Which events of one day to read.
#[derive(Debug, Clone, Copy)]
pub struct DayQuery<'a> {
    pub source: &'a str,
    pub after: i64,
    pub day: Day,
    pub rows: i64,
    /// Approximate limit for bodies and headers. At least one event is read.
    pub bytes: i64,
    /// Events signed before this are stale: their headers and body are not read.
    pub fresh_from: Option<OffsetDateTime>,
    /// Longer bodies are not read.
    pub longest_body: i64,
}

/// An event from the log and the length of its body. The event's body is empty if it is longer than the
/// reader asked for.
#[derive(Debug, Clone)]
pub struct Stored {
    pub event: Event,
    pub body_bytes: i64,
}

/// An event of a page. A stale one has neither headers nor body.
#[derive(Debug)]
pub struct PageRow {
    pub stored: Stored,
    pub stale: bool,
}

/// The next events after a cursor, oldest first.
pub async fn page(session: &Session, query: &DayQuery<'_>) -> Result<Vec<PageRow>, Error> {
    let rows = session
        .rows(
            PAGE,
            &[
                &query.source,
                &query.after,
                &query.day.start(),
                &query.day.end(),
                &query.rows,
                &query.longest_body,
                &query.fresh_from,
                &query.bytes,
            ],
        )
        .await?;
    rows.iter().map(|row| Ok(PageRow { stored: stored(row)?, stale: row.try_get("stale")? })).collect()
}

/// The newest events up to and including `query.after`, oldest first. Ignores `fresh_from`.
pub async fn newest(session: &Session, query: &DayQuery<'_>) -> Result<Vec<Stored>, Error> {
    let rows = session
        .rows(
            NEWEST,
            &[
                &query.source,
                &query.after,
                &query.day.start(),
                &query.day.end(),
                &query.rows,
                &query.longest_body,
                &query.bytes,
            ],
        )
        .await?;
    rows.iter().rev().map(stored).collect()
}

/// One event of a known day. Omits a body above `longest_body`.
pub async fn event(
    session: &Session,
    source: &str,
    sequence: i64,
    day: Day,
    longest_body: i64,
) -> Result<Option<Stored>, Error> {
    let row = session.row(EVENT, &[&source, &sequence, &day.start(), &day.end(), &longest_body]).await?;
    row.as_ref().map(stored).transpose()
}

/// The body of one event of a known day.
pub async fn body(
    session: &Session,
    source: &str,
    sequence: i64,
    day: Day,
) -> Result<Option<Vec<u8>>, Error> {
    let row = session.row(BODY, &[&source, &sequence, &day.start(), &day.end()]).await?;
    row.map(|row| row.try_get("body")).transpose()
}

fn stored(row: &Row) -> Result<Stored, Error> {
    Ok(Stored { event: Event::try_from_row(row)?, body_bytes: row.try_get("body_bytes")? })
}
