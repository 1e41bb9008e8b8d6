//! The *books* say what has become of each event for each subscription
//! (docs/design/search-and-reports.md#books). Reports count and list their entries.

mod rules;
pub mod store;

pub use rules::Entry;

use crate::event_log::store::events::{EventRow, SubscriptionChoice};
use hooks_inspector_api::report::EventOutcome;
use hooks_postgres::{Connection, StoreError};
use rules::EventFacts;
use std::collections::BTreeMap;
use store::AccountRequest;

/// The subscriptions whose books are read, by source.
pub type Subscriptions = BTreeMap<String, Vec<SubscriptionChoice>>;

/// An event of one source, and its index among the events of all sources.
type IndexedEvent = (usize, EventFacts);

/// One subscription's entries for the events of its source.
struct Column<'a> {
    subscription: &'a SubscriptionChoice,
    /// Its place among the subscriptions of its source.
    place: usize,
    /// Oldest first.
    events: &'a [IndexedEvent],
}

/// For each event, the entries of its source's subscriptions, in their order.
///
/// The work grows with the number of entries, which the caller must limit.
///
/// # Errors
/// If a statement fails.
pub async fn entries(
    db: &Connection,
    subscriptions: &Subscriptions,
    events: &[EventRow],
) -> Result<Vec<Vec<Entry>>, StoreError> {
    let mut entries = vec![Vec::new(); events.len()];
    let mut request = AccountRequest::default();
    let mut columns = Vec::new();

    let by_source = by_source(events);
    for (source, events) in &by_source {
        let subscriptions = subscriptions.get(*source).map_or(&[][..], Vec::as_slice);
        // An entry stays unknown if maintenance removes its records in the meantime.
        for (index, _) in events {
            entries[*index] = vec![Entry::untried(EventOutcome::Unknown); subscriptions.len()];
        }

        let runs = events.chunk_by(|(_, one), (_, next)| one.sequence + 1 == next.sequence);
        let runs = runs.map(|run| run[0].1.sequence..=run[run.len() - 1].1.sequence);
        request.add(subscriptions, runs);
        columns.extend(
            subscriptions
                .iter()
                .enumerate()
                .map(|(place, subscription)| Column {
                    subscription,
                    place,
                    events,
                }),
        );
    }

    if !columns.is_empty() {
        fill(db, &request, &columns, &mut entries).await?;
    }
    Ok(entries)
}

fn by_source(events: &[EventRow]) -> BTreeMap<&str, Vec<IndexedEvent>> {
    let mut by_source: BTreeMap<&str, Vec<IndexedEvent>> = BTreeMap::new();
    for (index, event) in events.iter().enumerate() {
        let facts = EventFacts {
            sequence: event.sequence,
            received_at: event.received_at,
            is_erased: event.erased_at.is_some(),
        };
        by_source
            .entry(&event.source)
            .or_default()
            .push((index, facts));
    }

    for events in by_source.values_mut() {
        events.sort_unstable_by_key(|(_, event)| event.sequence);
    }
    by_source
}

/// Reads the entries of these columns, which are in the order of the request.
async fn fill(
    db: &Connection,
    request: &AccountRequest<'_>,
    columns: &[Column<'_>],
    entries: &mut [Vec<Entry>],
) -> Result<(), StoreError> {
    let mut with_history: Vec<(&Column<'_>, IndexedEvent)> = Vec::new();
    for row in store::accounts(db, request).await? {
        let column = &columns[row.index as usize];
        let mut deliveries = Vec::from_iter(row.sequences.into_iter().zip(row.delivered_at));
        deliveries.sort_unstable_by_key(|(sequence, _)| *sequence);

        // The runs have exactly these events, so each delivery belongs to one of them.
        let mut deliveries = deliveries.into_iter().peekable();
        for &(index, event) in column.events {
            let entry = &mut entries[index][column.place];
            match deliveries.next_if(|(sequence, _)| *sequence == event.sequence) {
                Some((_, Some(at))) => *entry = Entry::delivered(at),
                Some((_, None)) => with_history.push((column, (index, event))),
                None => entry.outcome = row.account.outcome(event),
            }
        }
    }

    let wanted = with_history.iter();
    let wanted = wanted.map(|(column, (_, event))| (column.subscription, event.sequence));
    for row in store::histories(db, Vec::from_iter(wanted)).await? {
        let (column, (index, event)) = with_history[row.index as usize];
        entries[index][column.place] = row.history.entry(event.is_erased);
    }
    Ok(())
}
