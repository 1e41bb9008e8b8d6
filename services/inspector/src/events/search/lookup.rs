//! Finds events in the search index, newest first. `postings.rs` explains its terms, blocks, pieces
//! and slices.

use super::postings::{BLOCK, EventSet, PIECE, block_end, term_slice};
use super::{PARTIAL, Search, Term};
use crate::event_log::store::events::SequenceRange;
use crate::events::store::index::{self, IndexRow};
use hooks_postgres::{Connection, StoreError};
use std::collections::BTreeMap;

/// The maximum number of blocks that one statement reads, across all sources.
const MAX_BLOCKS: i64 = 128;
/// After a statement that has returned more bytes than this, the next one reads fewer blocks.
const MAX_BYTES: usize = 8 << 20;

/// Returns the source and sequence of the events that can match according to the index.
///
/// It stops reading a range once it has found `limit` candidates in it. All events of the ranges
/// must already be indexed.
pub(crate) async fn newest(
    db: &Connection,
    mut ranges: Vec<SequenceRange>,
    search: &Search,
    limit: usize,
) -> Result<Vec<(String, i64)>, StoreError> {
    let slices = slices_to_read(search);
    let mut candidates = Vec::new();

    // For frequent terms, the newest block is enough to fill a page, so start with one block. For
    // rare terms, double the number of blocks in each round.
    let mut blocks = 1;
    while !ranges.is_empty() {
        let windows: Vec<SequenceRange> = ranges
            .iter()
            .map(|range| newest_blocks(range, blocks))
            .collect();
        let rows = index::read(db, &windows, &slices).await?;

        for (range, window) in ranges.iter_mut().zip(&windows) {
            let source_rows = rows.iter().filter(|row| row.source == window.source);
            let sequences: Vec<i64> = candidates_in_range(source_rows, search, window)
                .take(limit)
                .collect();

            // Continue below the window, or empty the range if it has yielded enough.
            range.last = if sequences.len() < limit {
                window.after
            } else {
                range.after
            };
            for sequence in sequences {
                candidates.push((window.source.clone(), sequence));
            }
        }
        ranges.retain(|range| range.after < range.last);

        // A window without rows may lie in a gap that a restore or a failover has left. Such a gap
        // has too many blocks to read, so skip to the last indexed event before it.
        let has_rows = |range: &SequenceRange| rows.iter().any(|row| row.source == range.source);
        if !ranges.iter().all(has_rows) {
            index::split_off_unindexed(db, &mut ranges).await?;
        }

        let bytes: usize = rows.iter().map(|row| row.terms.len()).sum();
        blocks = if bytes > MAX_BYTES {
            blocks / 2
        } else {
            2 * blocks
        };
        blocks = blocks.min(MAX_BLOCKS / ranges.len().max(1) as i64).max(1);
    }
    Ok(candidates)
}

/// The slice numbers that a search must read: the slices of its terms, and [`PIECE`] for the
/// pieces.
fn slices_to_read(search: &Search) -> Vec<i16> {
    let terms = search.terms().iter().chain(search.body_terms());
    let mut slices: Vec<i16> = terms.copied().map(term_slice).collect();
    if !search.body_terms().is_empty() {
        slices.push(term_slice(PARTIAL));
    }
    slices.push(PIECE);

    slices.sort_unstable();
    slices.dedup();
    slices
}

/// The part of a range that lies in its newest blocks.
fn newest_blocks(range: &SequenceRange, blocks: i64) -> SequenceRange {
    SequenceRange {
        after: range.after.max(block_end(range.last) - blocks * BLOCK),
        ..range.clone()
    }
}

/// The sequences of the candidates within a range, newest first.
fn candidates_in_range<'a>(
    rows: impl Iterator<Item = &'a IndexRow>,
    search: &Search,
    range: &SequenceRange,
) -> impl Iterator<Item = i64> {
    let mut by_block: BTreeMap<i64, Vec<&IndexRow>> = BTreeMap::new();
    for row in rows {
        let end = block_end(row.last_sequence);
        by_block.entry(end).or_default().push(row);
    }

    by_block
        .into_iter()
        .rev()
        .flat_map(|(end, rows)| candidates_in_block(&rows, search).sequences(end))
        .filter(|sequence| *sequence > range.after && *sequence <= range.last)
}

fn candidates_in_block(rows: &[&IndexRow], search: &Search) -> EventSet {
    let mut candidates = with_all(rows, search.body_terms());
    if !search.body_terms().is_empty() {
        // A body that is not indexed completely may contain anything.
        candidates.union_with(&with_all(rows, &[PARTIAL]));
    }

    candidates.intersect_with(&with_all(rows, search.terms()));
    candidates
}

/// The events of a block that have all these terms.
fn with_all(rows: &[&IndexRow], terms: &[Term]) -> EventSet {
    let mut events = EventSet::ALL;
    for term in terms {
        let mut with_term = EventSet::default();
        for row in rows {
            if row.slice == PIECE || row.slice == term_slice(*term) {
                with_term.add(&row.terms, *term);
            }
        }
        events.intersect_with(&with_term);
    }
    events
}
