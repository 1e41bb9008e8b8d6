//! Reads the events of one day that the search index can't rule out, in the order of the list.
//!
//! The log has no index by time across sources, so each source is read by its sequences, and the
//! results are merged here. A source is read further only when its events are needed next, so the
//! cost is about one row for each source and a few for each event that is returned.

use super::sequences::Sequences;
use crate::event_log::store::events::{self, EventRow, ListPosition, SequenceRange};
use crate::events::search::Search;
use crate::events::search::lookup::Lookup;
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, StoreError};
use hooks_subscribe_api::Order;
use std::cmp::Ordering;
use std::collections::{HashMap, VecDeque};

/// The merged events of several sources.
pub(super) struct Candidates<'a> {
    db: &'a Connection,
    day: Day,
    order: Order,
    /// None if the index can't help with the search.
    lookup: Option<Lookup<'a>>,
    sources: Vec<SourceReader>,
    /// The next events, before which no source can have another.
    merged: VecDeque<EventRow>,
}

/// How far one source has been read. An event moves through these fields from top to bottom.
struct SourceReader {
    source: String,
    /// The sequences that have yet to be looked up in the index.
    unsearched: Sequences,
    /// The candidates whose rows have yet to be read.
    unread: Sequences,
    /// The rows that wait to be merged, in the order of the list.
    rows: Vec<EventRow>,
    /// How many rows the last statement has asked for.
    batch: usize,
}

impl SourceReader {
    fn has_more(&self) -> bool {
        !self.unread.is_empty() || !self.unsearched.is_empty()
    }

    /// The next ranges with `batch` sequences in all, each with the number of rows to read from it.
    fn next_ranges(&self, order: Order) -> Vec<(SequenceRange, i64)> {
        let mut missing = self.batch as i64;
        let ranges = self.unread.ranges(order).map_while(|range| {
            let range = SequenceRange::new(&self.source, range);
            let limit = missing.min(range.last - range.after);
            missing -= limit;
            (limit > 0).then_some((range, limit))
        });
        ranges.collect()
    }

    /// Takes the rows that a statement has returned for ranges that end with `last_range`.
    fn add(&mut self, mut rows: Vec<EventRow>, last_range: &(SequenceRange, i64), order: Order) {
        rows.sort_unstable_by(|one, other| compare(one, other, order));

        // Only the last range can have more events than its limit.
        let (range, limit) = last_range;
        let in_range = rows.iter().filter(|row| range.contains(row.sequence));
        let reached = match (in_range.clone().nth(*limit as usize - 1), order) {
            (Some(last), _) => last.sequence,
            (None, Order::OldestFirst) => range.last,
            (None, Order::NewestFirst) => range.after + 1,
        };

        self.unread.remove_through(reached, order);
        self.rows.extend(rows);
    }
}

impl<'a> Candidates<'a> {
    /// Prepares to read these sequences of each source.
    pub fn new(
        db: &'a Connection,
        day: Day,
        order: Order,
        search: &'a Search,
        sources: impl Iterator<Item = (String, Sequences)>,
    ) -> Self {
        let lookup = Lookup::new(search, order);
        let sources = sources.map(|(source, sequences)| {
            let (unsearched, unread) = match lookup {
                Some(_) => (sequences, Sequences::default()),
                None => (Sequences::default(), sequences),
            };
            SourceReader {
                source,
                unsearched,
                unread,
                rows: Vec::new(),
                batch: 0,
            }
        });

        Self {
            db,
            day,
            order,
            sources: sources.collect(),
            lookup,
            merged: VecDeque::new(),
        }
    }

    /// Whether [`Self::next`] may return more events.
    pub fn has_more(&self) -> bool {
        !self.merged.is_empty() || self.sources.iter().any(SourceReader::has_more)
    }

    /// The next `count` events, or fewer if the day has no more.
    pub async fn next(&mut self, count: usize) -> Result<Vec<EventRow>, StoreError> {
        while self.merged.len() < count && self.sources.iter().any(SourceReader::has_more) {
            self.look_up().await?;
            self.read_rows(count - self.merged.len()).await?;
            self.merge();
        }
        Ok(self.merged.drain(..count.min(self.merged.len())).collect())
    }

    /// Reads the next blocks of the index for each source that has run out of candidates.
    async fn look_up(&mut self) -> Result<(), StoreError> {
        let Some(lookup) = &mut self.lookup else {
            return Ok(());
        };

        let is_due = |reader: &&mut SourceReader| {
            reader.unread.is_empty() && reader.rows.len() <= reader.batch / 2
        };
        let (readers, spans): (Vec<_>, Vec<_>) = (self.sources.iter_mut().filter(is_due))
            .filter_map(|reader| {
                let span = reader.unsearched.span(&reader.source)?;
                Some((reader, span))
            })
            .unzip();

        let windows = lookup.next_windows(self.db, self.day, spans).await?;
        for (reader, window) in readers.into_iter().zip(windows) {
            reader.unread = window.candidates.intersection(&reader.unsearched);
            reader.unsearched.remove_through(window.end, self.order);
        }
        Ok(())
    }

    /// Reads more rows of each source that has few left, to get about `missing` in all.
    async fn read_rows(&mut self, missing: usize) -> Result<(), StoreError> {
        let is_due = |reader: &&mut SourceReader| {
            !reader.unread.is_empty() && reader.rows.len() <= reader.batch / 2
        };
        let mut readers: Vec<_> = self.sources.iter_mut().filter(is_due).collect();
        // The row after a source's share shows that the source has no more among the missing ones.
        let share = missing.min(missing.div_ceil(readers.len().max(1)) + 1);
        // Equally busy sources need rows at the same time, so each gets at most twice its share.
        let max_batch = missing.min(2 * share);

        let mut requests = Vec::new();
        for reader in &mut readers {
            // A source that needs rows again is busier than the others.
            reader.batch = (2 * reader.batch).clamp(share, max_batch);
            requests.push(reader.next_ranges(self.order));
        }

        let oldest_first = self.order == Order::OldestFirst;
        let mut by_source: HashMap<String, Vec<EventRow>> = HashMap::new();
        for row in events::list(self.db, self.day, &requests.concat(), oldest_first).await? {
            by_source.entry(row.source.clone()).or_default().push(row);
        }

        for (reader, ranges) in readers.into_iter().zip(&requests) {
            let rows = by_source.remove(&reader.source).unwrap_or_default();
            reader.add(rows, &ranges[ranges.len() - 1], self.order);
        }
        Ok(())
    }

    /// Merges the rows before which no source can have an unread event.
    fn merge(&mut self) {
        let order = self.order;
        let unfinished = self.sources.iter().filter(|reader| reader.has_more());
        let last_rows: Option<Vec<_>> = unfinished.map(|reader| reader.rows.last()).collect();
        // The next event of a source without rows could come first.
        let Some(last_rows) = last_rows else { return };
        let limit = last_rows.into_iter().min_by(|a, b| compare(a, b, order));
        let limit = limit.cloned();

        let is_certain =
            |row: &EventRow| (limit.iter()).all(|limit| compare(row, limit, order).is_le());
        let mut rows = Vec::new();
        for reader in &mut self.sources {
            let count = reader.rows.partition_point(is_certain);
            rows.extend(reader.rows.drain(..count));
        }

        rows.sort_by(|one, other| compare(one, other, order));
        self.merged.extend(rows);
    }
}

/// Compares two events by their place in a list with this order.
fn compare(one: &EventRow, other: &EventRow, order: Order) -> Ordering {
    let key = ListPosition::key_of;
    match order {
        Order::NewestFirst => key(one).cmp(&key(other)),
        Order::OldestFirst => key(other).cmp(&key(one)),
    }
}
