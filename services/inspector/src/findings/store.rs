//! Reads the events that a finding compares. Each statement reads one day of the log.

use super::samples::{MAX_BODY_BYTES, SampledEvent, neighbours_per_side};
use crate::event_log::store::summaries::{self, SummaryInput, SummaryRequest};
use hooks_core::timing::day::Day;
use hooks_inspector_api::push::Subscription;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::collections::BTreeMap;
use time::OffsetDateTime;

/// How many bodies one statement reads.
const BODIES_PER_STATEMENT: usize = 50;

hooks_postgres::statements! {
    DELIVERED_AROUND = include_str!("delivered_around.sql");

    /// The types and sizes of one day's events. Erased events are left out.
    TYPES_AND_SIZES =
        "select sequence, event_type, octet_length(headers) as header_bytes,
             octet_length(body) as body_bytes
         from hooks_relay.events
         where source = $source and sequence = any($sequences)
             and received_at >= $day_start and received_at < $day_end and erased_at is null";
}

/// A set of events of one source: their sequences, and when each was received.
pub type EventTimes = BTreeMap<i64, OffsetDateTime>;

#[derive(FromRow)]
struct Neighbour {
    sequence: i64,
    received_at: OffsetDateTime,
}

/// The events around these failures that the subscription has delivered.
pub(crate) async fn delivered_around(
    db: &Connection,
    subscription: &Subscription,
    failed: &EventTimes,
) -> Result<EventTimes, StoreError> {
    let sequences: Vec<i64> = failed.keys().copied().collect();
    let oldest = sequences.first().copied();
    let per_side = neighbours_per_side(sequences.len()) as i64;

    let query = query!(DELIVERED_AROUND {
        subscription_id: subscription.id,
        source: subscription.source,
        sequences,
        oldest,
        per_side
    });
    // This is not a poll, but `poll_list` also makes PostgreSQL use the order of the index.
    // Otherwise, it underestimates a subscription's deliveries, and sorts all of them for each
    // failure.
    let neighbours: Vec<Neighbour> = db.poll_list(query).await?;
    Ok(neighbours
        .iter()
        .map(|neighbour| (neighbour.sequence, neighbour.received_at))
        .collect())
}

/// Reads the types and sizes of these events, leaving out those that have expired or were erased.
pub(crate) async fn events(
    db: &Connection,
    source: &str,
    times: &EventTimes,
) -> Result<Vec<SampledEvent>, StoreError> {
    let mut events = Vec::new();
    for (day, sequences) in by_day(times) {
        let (day_start, day_end) = (day.start(), day.end());
        let query = query!(TYPES_AND_SIZES {
            source,
            sequences,
            day_start,
            day_end
        });
        for row in db.rows(query).await? {
            let bytes = |column| row.get::<_, i32>(column) as usize;
            events.push(SampledEvent {
                sequence: row.get("sequence"),
                event_type: row.get("event_type"),
                header_bytes: bytes("header_bytes"),
                body_bytes: bytes("body_bytes"),
            });
        }
    }
    Ok(events)
}

/// The headers and bodies of these events.
pub(crate) async fn contents(
    db: &Connection,
    source: &str,
    times: &EventTimes,
) -> Result<Vec<SummaryInput>, StoreError> {
    let request = |sequence: &i64| SummaryRequest {
        source,
        sequence: *sequence,
        with_body: true,
    };

    let mut contents = Vec::new();
    for (day, sequences) in by_day(times) {
        for chunk in sequences.chunks(BODIES_PER_STATEMENT) {
            let requests: Vec<_> = chunk.iter().map(request).collect();
            contents.extend(summaries::read(db, day, &requests, MAX_BODY_BYTES as i64).await?);
        }
    }
    Ok(contents)
}

fn by_day(times: &EventTimes) -> BTreeMap<Day, Vec<i64>> {
    let mut days: BTreeMap<Day, Vec<i64>> = BTreeMap::new();
    for (sequence, at) in times {
        days.entry(Day::containing(*at))
            .or_default()
            .push(*sequence);
    }
    days
}
