//! Finds the events that the search index can't rule out. `postings.rs` explains its terms, blocks,
//! pieces and slices.

use super::postings::{BLOCK, EventSet, PIECE, UNFINISHED, block_end, block_start, term_slice};
use super::query::TermClause;
use super::{PARTIAL, Search};
use crate::event_log::store::events::{self, SequenceRange};
use crate::events::selection::Sequences;
use crate::events::store::index::{self, IndexRow, Table};
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, StoreError};
use hooks_subscribe_api::Order;
use std::collections::HashMap;

/// The maximum number of blocks that one statement reads, across all sources.
const MAX_BLOCKS: i64 = 128;
/// After a statement that has returned more bytes than this, the next one reads fewer blocks.
const MAX_BYTES: usize = 8 << 20;

/// Reads the index for one search, a few blocks of each source at a time.
pub(crate) struct Lookup<'a> {
    search: &'a Search,
    order: Order,
    /// How many blocks of each source the next statement reads. For frequent terms, one block is
    /// enough to fill a page. For rare terms, the number doubles in each round.
    blocks: i64,
}

/// The result for the next blocks of one source.
pub(crate) struct Window {
    /// The events that may match. They include all that the index lacks.
    pub candidates: Sequences,
    /// The last sequence that the window covers, in the order of reading.
    pub end: i64,
}

/// The rows of one table, by source and the end of their block.
type Blocks<'a> = HashMap<(&'a str, i64), Vec<&'a IndexRow>>;

impl<'a> Lookup<'a> {
    /// None if the search has no terms.
    pub fn new(search: &'a Search, order: Order) -> Option<Self> {
        (!search.clauses().is_empty()).then_some(Self {
            search,
            order,
            blocks: 1,
        })
    }

    /// Reads the first blocks of each range, which lies within the day.
    pub async fn next_windows(
        &mut self,
        db: &Connection,
        day: Day,
        ranges: Vec<SequenceRange>,
    ) -> Result<Vec<Window>, StoreError> {
        if ranges.is_empty() {
            return Ok(Vec::new());
        }
        self.blocks = self.blocks.min(MAX_BLOCKS / ranges.len() as i64).max(1);
        let (parts, rests): (Vec<_>, Vec<_>) = ranges.iter().map(|range| self.split(range)).unzip();

        let mut rows = Vec::new();
        for table in Table::ALL {
            let slices = self.slices_to_read(table);
            if !slices.is_empty() {
                rows.push((table, index::read(db, table, &parts, &slices).await?));
            }
        }
        let all_rows = || rows.iter().flat_map(|(_, rows)| rows);
        let bytes: usize = all_rows().map(|row| row.terms.len()).sum();
        self.blocks = if bytes > MAX_BYTES {
            self.blocks / 2
        } else {
            2 * self.blocks
        };

        let tables: Vec<_> = (rows.iter())
            .map(|(table, rows)| (*table, by_block(rows)))
            .collect();
        let mut windows: Vec<_> = parts
            .iter()
            .map(|part| self.window(part, &tables))
            .collect();

        // Blocks without rows may lie in a gap that a restore or a failover has left.
        let indexed: Vec<&str> = all_rows().map(|row| row.source.as_str()).collect();
        let is_unindexed = |rest: &SequenceRange| !indexed.contains(&rest.source.as_str());
        let gaps = windows.iter_mut().zip(rests);
        let gaps = gaps.filter(|(_, rest)| rest.after < rest.last && is_unindexed(rest));
        self.skip_gaps(db, day, gaps.collect()).await?;
        Ok(windows)
    }

    /// Divides a range into the blocks to read next, and the rest.
    fn split(&self, range: &SequenceRange) -> (SequenceRange, SequenceRange) {
        let length = self.blocks * BLOCK;
        let middle = match self.order {
            Order::OldestFirst => (block_start(range.after + 1) - 1).saturating_add(length),
            Order::NewestFirst => block_end(range.last) - length,
        };

        let (mut older, mut newer) = (range.clone(), range.clone());
        older.last = middle.clamp(range.after, range.last);
        newer.after = older.last;
        match self.order {
            Order::OldestFirst => (older, newer),
            Order::NewestFirst => (newer, older),
        }
    }

    /// The slice numbers to read from a table. Empty if the search has no terms there.
    fn slices_to_read(&self, table: Table) -> Vec<i16> {
        let clauses = self.search.clauses().iter();
        let terms =
            (clauses.filter(|clause| clause.table == table)).flat_map(|clause| &clause.terms);
        let mut slices: Vec<i16> = terms.copied().map(term_slice).collect();
        if !slices.is_empty() {
            slices.extend([term_slice(PARTIAL), PIECE]);
            slices.extend((table == Table::Words).then_some(UNFINISHED));
        }

        slices.sort_unstable();
        slices.dedup();
        slices
    }

    fn window(&self, range: &SequenceRange, tables: &[(Table, Blocks<'_>)]) -> Window {
        let mut candidates = Vec::new();
        for end in (block_end(range.after + 1)..=block_end(range.last)).step_by(BLOCK as usize) {
            let mut events = EventSet::ALL;
            for (table, blocks) in tables {
                let clauses = self.search.clauses().iter();
                let clauses = clauses.filter(|clause| clause.table == *table);
                if let Some(rows) = blocks.get(&(range.source.as_str(), end)) {
                    events.intersect_with(&candidates_in_block(rows, clauses));
                }
            }
            candidates.extend(events.ranges(end));
        }

        Window {
            candidates: candidates.into_iter().collect(),
            end: match self.order {
                Order::OldestFirst => range.last,
                Order::NewestFirst => range.after + 1,
            },
        }
    }

    /// Extends each window up to the first event in the rest of its range, because a gap has too
    /// many blocks to read.
    async fn skip_gaps(
        &self,
        db: &Connection,
        day: Day,
        gaps: Vec<(&mut Window, SequenceRange)>,
    ) -> Result<(), StoreError> {
        let requests: Vec<_> = gaps.iter().map(|(_, rest)| (rest.clone(), 1)).collect();
        let rows = events::list(db, day, &requests, self.order == Order::OldestFirst).await?;

        for (window, rest) in gaps {
            let next = rows.iter().find(|row| row.source == rest.source);
            window.end = match self.order {
                Order::OldestFirst => next.map_or(rest.last, |row| row.sequence - 1),
                Order::NewestFirst => next.map_or(rest.after, |row| row.sequence) + 1,
            };
        }
        Ok(())
    }
}

fn by_block(rows: &[IndexRow]) -> Blocks<'_> {
    let mut blocks = Blocks::new();
    for row in rows {
        let key = (row.source.as_str(), block_end(row.last_sequence));
        blocks.entry(key).or_default().push(row);
    }
    blocks
}

/// The events of a block that meet all clauses according to its rows, or that the rows don't cover.
fn candidates_in_block<'a>(
    rows: &[&IndexRow],
    clauses: impl Iterator<Item = &'a TermClause>,
) -> EventSet {
    let mut candidates = EventSet::ALL;
    for clause in clauses {
        // A body that is not indexed completely may contain anything.
        let partial = clause.may_be_in_body.then_some(&PARTIAL);
        let mut terms: Vec<_> = clause.terms.iter().chain(partial).copied().collect();
        terms.sort_unstable();

        let mut with_term = EventSet::default();
        for row in rows {
            with_term.add(&row.terms, terms_in_slice(&terms, row.slice));
        }
        candidates.intersect_with(&with_term);
    }

    // A block is indexed from its start, in order.
    let indexed = rows.iter().filter(|row| row.slice != UNFINISHED);
    match indexed.map(|row| row.last_sequence).max() {
        Some(last) => candidates.insert_after(last),
        None => candidates = EventSet::ALL,
    }
    candidates
}

/// Those of the sorted terms that a row with this slice number can have.
fn terms_in_slice(terms: &[super::Term], slice: i16) -> &[super::Term] {
    if slice == PIECE {
        return terms;
    }
    let start = terms.partition_point(|term| term_slice(*term) < slice);
    let end = terms.partition_point(|term| term_slice(*term) <= slice);
    &terms[start..end]
}
