//! Lists stored events. Each statement reads one partition, and a request reads at most thirty.

use hooks_core::db::event_days::DaySpan;
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, FromRow, query};
use hooks_subscribe_api::{ListQuery, Order};
use time::OffsetDateTime;
use tokio_postgres::Error;

// Both orders of a statement come from one file, so they take the same parameters.
hooks_postgres::statements! {
    DAYS_NEWEST = concat!(
        include_str!("list_days.sql"), "order by first_sequence desc limit $max_rows::bigint");
    DAYS_OLDEST = concat!(
        include_str!("list_days.sql"), "order by first_sequence limit $max_rows::bigint");

    LIST_NEWEST = concat!(
        include_str!("list.sql"), "order by sequence desc limit $max_rows::bigint");
    LIST_OLDEST = concat!(
        include_str!("list.sql"), "order by sequence limit $max_rows::bigint");

    /// Has no order, because the caller sorts these few events.
    LIST_CHOSEN = concat!(include_str!("list.sql"), "and sequence = any($sequences::bigint[])");
}

/// How many days one request searches. The `next` link continues after them.
const MAX_DAYS: usize = 30;
/// The length of an event id in bytes, including `evt_`.
const EVENT_ID_LENGTH: usize = 30;

/// An event without its headers and body.
#[derive(Debug, Clone, FromRow)]
pub struct ListedEvent {
    pub sequence: i64,
    pub received_at: OffsetDateTime,
    pub event_id: String,
    pub provider_id: Option<String>,
    pub event_type: Option<String>,
    pub provider_timestamp: Option<OffsetDateTime>,
    pub method: String,
    pub target: Vec<u8>,
    pub body_sha256: Vec<u8>,
    pub body_bytes: i64,
    pub remote_addr: Option<String>,
    header_bytes: i64,
}

impl ListedEvent {
    /// The bytes of its target, headers and body.
    pub fn content_bytes(&self) -> i64 {
        self.target.len() as i64 + self.header_bytes + self.body_bytes
    }
}

/// A page of the list. `next_cursor` is the sequence after which the next page starts, if there may
/// be one.
#[derive(Debug, Clone)]
pub struct ListPage {
    pub events: Vec<ListedEvent>,
    pub next_cursor: Option<i64>,
}

/// Reads a page of the events that match the query. It ignores `filter` and `q`, which need the
/// content of events (see `search.rs`).
pub async fn list(
    connection: &Connection,
    source: &str,
    query: &ListQuery,
) -> Result<ListPage, Error> {
    let mut days = days(connection, source, query).await?;
    let has_more_days = days.len() > MAX_DAYS;
    days.truncate(MAX_DAYS);

    let mut events: Vec<ListedEvent> = Vec::new();
    for span in &days {
        // One extra event shows whether there is a next page.
        let max_rows = query.limit() + 1 - events.len() as i64;
        events.extend(list_day(connection, source, query, span.day, max_rows).await?);

        if events.len() as i64 > query.limit() {
            events.truncate(query.limit() as usize);
            let next_cursor = events.last().map(|event| event.sequence);
            return Ok(ListPage {
                events,
                next_cursor,
            });
        }
    }

    let mut next_cursor = None;
    if has_more_days && let Some(last_day) = days.last() {
        next_cursor = Some(match query.order() {
            Order::NewestFirst => last_day.first_sequence,
            Order::OldestFirst => last_day.last_sequence.unwrap_or(last_day.first_sequence),
        });
    }
    Ok(ListPage {
        events,
        next_cursor,
    })
}

/// Lists the days to search. It returns up to one more than [`MAX_DAYS`], so that the caller can
/// tell whether further days follow.
async fn days(
    connection: &Connection,
    source: &str,
    query: &ListQuery,
) -> Result<Vec<DaySpan>, Error> {
    let first_day = match query.from {
        Some(from) => Day::containing(from.0).0,
        None => OffsetDateTime::UNIX_EPOCH.date(),
    };
    let last_day = match query.until {
        Some(until) => Day::containing(until.0).0,
        None => time::Date::MAX,
    };
    let (after, before) = bounds(query);
    let max_rows = MAX_DAYS as i64 + 1;

    let mut statement = query!(DAYS_NEWEST {
        source,
        after,
        before,
        first_day,
        last_day,
        max_rows
    });
    if query.order() == Order::OldestFirst {
        statement.sql = DAYS_OLDEST;
    }
    connection.list(statement).await
}

/// Lists the events of one day that match the query.
async fn list_day(
    connection: &Connection,
    source: &str,
    query: &ListQuery,
    day: Day,
    max_rows: i64,
) -> Result<Vec<ListedEvent>, Error> {
    let from = match query.from {
        Some(from) => from.0.max(day.start()),
        None => day.start(),
    };
    let until = match query.until {
        Some(until) => until.0.min(day.end()),
        None => day.end(),
    };
    let (after, before) = bounds(query);

    // If the provider sent no id, clients see our event id as `provider_id`, and may search for it.
    // `event_id` has no index, so compare it only if the value looks like an event id.
    let event_id = query.provider_id.as_deref().filter(|id| is_event_id(id));

    if let Some(sequences) = &query.sequences {
        let statement = query!(LIST_CHOSEN {
            source,
            after,
            before,
            from,
            until,
            sequences,
            provider_id: query.provider_id,
            event_type: query.event_type,
            event_id
        });
        let mut events: Vec<ListedEvent> = connection.list(statement).await?;
        events.sort_by_key(|event| match query.order() {
            Order::OldestFirst => event.sequence,
            Order::NewestFirst => -event.sequence,
        });
        return Ok(events);
    }

    let mut statement = query!(LIST_NEWEST {
        source,
        after,
        before,
        from,
        until,
        max_rows,
        provider_id: query.provider_id,
        event_type: query.event_type,
        event_id
    });
    if query.order() == Order::OldestFirst {
        statement.sql = LIST_OLDEST;
    }
    connection.list(statement).await
}

/// The sequences between which the query's events lie.
fn bounds(query: &ListQuery) -> (i64, i64) {
    let chosen = query.sequences.as_deref().unwrap_or_default();
    let after = chosen.iter().min().map_or(0, |first| first - 1);
    let before = chosen
        .iter()
        .max()
        .map_or(i64::MAX, |last| last.saturating_add(1));
    (
        query.after.unwrap_or(0).max(after),
        query.before.unwrap_or(i64::MAX).min(before),
    )
}

fn is_event_id(id: &str) -> bool {
    let Some(digits) = id.strip_prefix("evt_") else {
        return false;
    };
    id.len() == EVENT_ID_LENGTH
        && digits
            .bytes()
            .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
}
