//! Loads the events of deliveries.

use super::claimed::{ClaimedDelivery, EventKey};
use super::{Error, FETCH_EVENTS, FIND_ERASED};
use hooks_core::event::Event;
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, FromRow, params, query};
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// A loaded event. Its body is left out if it is large.
#[derive(Debug, Clone, FromRow)]
pub struct FetchedEvent {
    #[from_row(flatten)]
    pub event: Event,
    /// The id of the signature scheme that verified the event, if the worker can renew that
    /// scheme's signatures (docs/design/verification.md#renewing-signatures).
    pub verified_scheme: Option<i64>,
    /// The size of the body if it is too large and must be loaded separately.
    #[from_row(rename = "missing")]
    pub omitted_body_bytes: Option<i32>,
    /// Whether the event was erased. It then has no content and must not be sent (invariant
    /// "erased events stay erased").
    pub is_erased: bool,
}

/// Loads the event of each claim once. Omits bodies that are larger than `max_body_bytes`.
pub async fn fetch_events(
    connection: &Connection,
    claims: &[&ClaimedDelivery],
    max_body_bytes: usize,
) -> Result<Vec<FetchedEvent>, Error> {
    let mut by_day: BTreeMap<Day, BTreeSet<(&str, i64)>> = BTreeMap::new();
    for claim in claims {
        let day = Day::containing(claim.received_at);
        let events = by_day.entry(day).or_default();
        events.insert((&claim.source, claim.sequence));
    }

    let mut rows = Vec::new();
    for (day, events) in by_day {
        let ranges = EventRanges::new(&Vec::from_iter(events));
        let statement = FETCH_EVENTS.prepare(connection, day).await?;
        let rows_of_day = connection
            .query(
                &statement,
                params!(FETCH_EVENTS {
                    sources: ranges.sources,
                    first_sequences: ranges.first_sequences,
                    last_sequences: ranges.last_sequences,
                    day_start: day.start(),
                    day_end: day.end(),
                    max_body_bytes: max_body_bytes as i32,
                }),
            )
            .await?;
        rows.extend(rows_of_day);
    }

    rows.iter().map(FetchedEvent::try_from_row).collect()
}

/// Returns which of the given events have been erased.
pub async fn find_erased(
    connection: &Connection,
    events: &[EventKey],
) -> Result<HashSet<EventKey>, Error> {
    let mut sorted: Vec<_> = events
        .iter()
        .map(|event| (event.source.as_str(), event.sequence))
        .collect();
    sorted.sort_unstable();
    let ranges = EventRanges::new(&sorted);

    let query = query!(FIND_ERASED {
        sources: ranges.sources,
        first_sequences: ranges.first_sequences,
        last_sequences: ranges.last_sequences
    });
    let rows = connection.rows(query).await?;
    Ok(rows.iter().map(EventKey::from_row).collect())
}

/// Runs of consecutive events, as one array for each column. One index search finds a whole run.
#[derive(Default)]
struct EventRanges<'a> {
    sources: Vec<&'a str>,
    first_sequences: Vec<i64>,
    last_sequences: Vec<i64>,
}

impl<'a> EventRanges<'a> {
    /// Finds the runs in a sorted list of sources and sequences.
    fn new(events: &[(&'a str, i64)]) -> Self {
        let runs = events.chunk_by(|&(source, sequence), &next| next == (source, sequence + 1));

        let mut ranges = Self::default();
        for run in runs {
            let (source, first) = run[0];
            let (_, last) = run[run.len() - 1];
            ranges.sources.push(source);
            ranges.first_sequences.push(first);
            ranges.last_sequences.push(last);
        }
        ranges
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn range_ends_at_a_gap_and_at_another_source() {
        let ranges = super::EventRanges::new(&[("a", 1), ("a", 2), ("a", 4), ("b", 5), ("b", 6)]);

        assert_eq!(ranges.sources, ["a", "a", "b"]);
        assert_eq!(ranges.first_sequences, [1, 4, 5]);
        assert_eq!(ranges.last_sequences, [2, 4, 6]);
    }
}
