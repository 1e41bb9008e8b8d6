//! Finds events in the search index, newest first.

use crate::search::Term;
use crate::search::postings::{BLOCK, EventSet, PIECE, block_end, slice_of};
use crate::store::StoreError;
use crate::store::events::Range;
use crate::store::index::{self, Part};
use hooks_core::db::Session;
use std::collections::BTreeMap;

/// Blocks read at most in one statement, over all sources.
const MAX_BLOCKS: i64 = 512;

/// Events that have all the terms according to the index: from each range the newest `limit`.
pub async fn newest(
    db: &Session,
    mut ranges: Vec<Range>,
    terms: &[Term],
    limit: usize,
) -> Result<Vec<(String, i64)>, StoreError> {
    let mut slices: Vec<i16> = terms.iter().map(|term| slice_of(*term)).chain([PIECE]).collect();
    slices.sort_unstable();
    slices.dedup();
    let mut found: Vec<(String, i64)> = Vec::new();
    // Frequent terms fill a page from the newest block. For rare ones, read more and more blocks at a time.
    let mut blocks = 1;
    while !ranges.is_empty() {
        let newest: Vec<Range> = ranges.iter().map(|range| newest_blocks(range, blocks)).collect();
        let parts = index::read(db, &newest, &slices).await?;
        for (range, part) in ranges.iter_mut().zip(&newest) {
            let own = parts.iter().filter(|row| row.source == part.source);
            let hits: Vec<i64> = in_range(own, terms, part).take(limit).collect();
            range.last = if hits.len() < limit { part.after } else { range.after };
            found.extend(hits.into_iter().map(|sequence| (part.source.clone(), sequence)));
        }
        ranges.retain(|range| range.after < range.last);
        blocks = (2 * blocks).min(MAX_BLOCKS / ranges.len().max(1) as i64).max(1);
    }
    Ok(found)
}

/// The part of a range that lies in its newest blocks.
fn newest_blocks(range: &Range, blocks: i64) -> Range {
    Range { after: range.after.max(block_end(range.last) - blocks * BLOCK), ..range.clone() }
}

fn in_range<'a>(
    parts: impl Iterator<Item = &'a Part>,
    terms: &[Term],
    range: &Range,
) -> impl Iterator<Item = i64> {
    let mut by_block: BTreeMap<i64, Vec<EventSet>> = BTreeMap::new();
    for part in parts {
        let places = by_block.entry(block_end(part.last_sequence)).or_default();
        places.resize(terms.len(), EventSet::default());
        for (term, places) in terms.iter().zip(places) {
            if part.slice == PIECE || part.slice == slice_of(*term) {
                places.add(&part.terms, *term);
            }
        }
    }
    let (after, last) = (range.after, range.last);
    let of_block = |(end, places): (i64, Vec<EventSet>)| {
        let all = places.into_iter().reduce(|mut all, one| {
            all.keep(&one);
            all
        });
        all.unwrap_or_default().sequences(end)
    };
    by_block
        .into_iter()
        .rev()
        .flat_map(of_block)
        .filter(move |sequence| *sequence > after && *sequence <= last)
}
