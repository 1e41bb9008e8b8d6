//! Finds events in the search index, newest first.

use super::postings::{BLOCK, EventSet, PIECE, block_end, term_slice};
use super::{PARTIAL, Search, Term};
use crate::event_log::store::events::Range;
use crate::events::store::index::{self, Part};
use hooks_core::db::Connection;
use hooks_core::db::StoreError;
use std::collections::BTreeMap;

/// Blocks read at most in one statement, over all sources.
const MAX_BLOCKS: i64 = 128;
/// After a statement that has returned more bytes than this, the next one reads fewer blocks.
const MAX_BYTES: usize = 8 << 20;

/// Events that can match according to the index: from each range the newest `limit`. The ranges must be indexed.
pub async fn newest(
    db: &Connection,
    mut ranges: Vec<Range>,
    search: &Search,
    limit: usize,
) -> Result<Vec<(String, i64)>, StoreError> {
    let body_terms = search
        .body_terms()
        .iter()
        .copied()
        .chain(search.body_terms().first().map(|_| PARTIAL));
    let mut slices: Vec<i16> = search
        .terms()
        .iter()
        .copied()
        .chain(body_terms)
        .map(term_slice)
        .chain([PIECE])
        .collect();
    slices.sort_unstable();
    slices.dedup();
    let mut found: Vec<(String, i64)> = Vec::new();
    // Frequent terms fill a page from the newest block. For rare ones, read more and more blocks at a time.
    let mut blocks = 1;
    while !ranges.is_empty() {
        let newest: Vec<Range> = ranges
            .iter()
            .map(|range| newest_blocks(range, blocks))
            .collect();
        let parts = index::read(db, &newest, &slices).await?;
        for (range, part) in ranges.iter_mut().zip(&newest) {
            let own = parts.iter().filter(|row| row.source == part.source);
            let hits: Vec<i64> = in_range(own, search, part).take(limit).collect();
            range.last = if hits.len() < limit {
                part.after
            } else {
                range.after
            };
            found.extend(
                hits.into_iter()
                    .map(|sequence| (part.source.clone(), sequence)),
            );
        }
        ranges.retain(|range| range.after < range.last);
        // A restore or a failover leaves a gap of more blocks than anybody could read.
        if ranges
            .iter()
            .any(|range| !parts.iter().any(|part| part.source == range.source))
        {
            index::split_off_unindexed(db, &mut ranges).await?;
        }
        let bytes: usize = parts.iter().map(|part| part.terms.len()).sum();
        blocks = if bytes > MAX_BYTES {
            blocks / 2
        } else {
            2 * blocks
        };
        blocks = blocks.min(MAX_BLOCKS / ranges.len().max(1) as i64).max(1);
    }
    Ok(found)
}

/// The part of a range that lies in its newest blocks.
fn newest_blocks(range: &Range, blocks: i64) -> Range {
    Range {
        after: range.after.max(block_end(range.last) - blocks * BLOCK),
        ..range.clone()
    }
}

fn in_range<'a>(
    parts: impl Iterator<Item = &'a Part>,
    search: &Search,
    range: &Range,
) -> impl Iterator<Item = i64> {
    let mut by_block: BTreeMap<i64, Vec<&Part>> = BTreeMap::new();
    for part in parts {
        by_block
            .entry(block_end(part.last_sequence))
            .or_default()
            .push(part);
    }
    let (after, last) = (range.after, range.last);
    let in_block = |(end, parts): (i64, Vec<&Part>)| {
        let mut found = with_all(&parts, search.body_terms());
        if !search.body_terms().is_empty() {
            found.join(&with_all(&parts, &[PARTIAL]));
        }
        found.keep(&with_all(&parts, search.terms()));
        found.sequences(end)
    };
    by_block
        .into_iter()
        .rev()
        .flat_map(in_block)
        .filter(move |sequence| *sequence > after && *sequence <= last)
}

/// The events of a block that have all these terms.
fn with_all(parts: &[&Part], terms: &[Term]) -> EventSet {
    let mut all = EventSet::ALL;
    for term in terms {
        let mut with_term = EventSet::default();
        for part in parts
            .iter()
            .filter(|part| part.slice == PIECE || part.slice == term_slice(*term))
        {
            with_term.add(&part.terms, *term);
        }
        all.keep(&with_term);
    }
    all
}
