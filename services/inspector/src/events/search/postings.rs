//! The storage format of the search index, which records which events have which [`Term`]s. A
//! source's events are indexed in *blocks* of 1,024 consecutive sequences.
//!
//! An *entry* is one number that combines a term with an event's offset in its block. Entries are
//! sorted, and each is stored as its distance to the one before, seven bits per byte. So a term
//! that all events have costs a byte per event, and other terms cost about four.
//!
//! New entries are stored as a *piece*: one row with all terms of a few events, which every search
//! reads. Once a block is complete or its pieces are large, they are divided by the first bits of
//! the term into 64 *slices*, so that a search reads only the slices of its own terms.

use std::ops::RangeInclusive;

/// A hash of a word, of a value, of a name, or of a name with its value.
pub type Term = u32;

/// Events per block. The sequences of a block have the same quotient by this number.
pub const BLOCK: i64 = 1 << OFFSET_BITS;
/// The slice number that marks a row as a piece.
pub const PIECE: i16 = -1;
/// The slice number of a row without entries, which marks its block as not yet indexed to its end.
pub const UNFINISHED: i16 = -2;
/// The smallest term that a hash can give, which is the start of the second slice. The first slice
/// is reserved for marks such as [`super::PARTIAL`], which keeps it small, as most searches have
/// to read it.
pub const FIRST_HASH: Term = 1 << (Term::BITS - SLICE_BITS);
/// The low bits of an entry, which are the event's offset in its block.
const OFFSET_BITS: u32 = 10;
/// The high bits of a term, which are the number of its slice.
const SLICE_BITS: u32 = 6;
/// Marks a stored byte that is not the last one of its distance.
const CONTINUES: u8 = 0x80;

/// The first sequence of the block that contains `sequence`.
pub fn block_start(sequence: i64) -> i64 {
    block_end(sequence) - (BLOCK - 1)
}

/// The last sequence of the block that contains `sequence`.
pub fn block_end(sequence: i64) -> i64 {
    sequence | (BLOCK - 1)
}

/// The number of the slice that contains a term.
pub fn term_slice(term: Term) -> i16 {
    (term >> (Term::BITS - SLICE_BITS)) as i16
}

/// Entries of events in one block.
#[derive(Debug, Default)]
pub struct Postings(Vec<u64>);

impl Postings {
    /// Adds the terms of one event.
    pub fn add(&mut self, sequence: i64, terms: &[Term]) {
        let offset = (sequence % BLOCK) as u64;
        self.0.extend(
            terms
                .iter()
                .map(|term| u64::from(*term) << OFFSET_BITS | offset),
        );
    }

    pub fn entry_count(&self) -> usize {
        self.0.len()
    }

    /// Adds the entries of a stored piece or slice.
    pub fn add_stored(&mut self, bytes: &[u8]) {
        self.0.extend(entries(bytes));
    }

    /// All entries as one piece.
    pub fn piece(&mut self) -> Vec<u8> {
        self.0.sort_unstable();
        encode(&self.0)
    }

    /// The entries of each slice, in order.
    pub fn slices(mut self) -> Vec<Vec<u8>> {
        self.0.sort_unstable();

        let mut slices = Vec::with_capacity(1 << SLICE_BITS);
        let mut rest = self.0.as_slice();
        for number in 0..1 << SLICE_BITS {
            let end =
                rest.partition_point(|entry| term_slice((entry >> OFFSET_BITS) as Term) <= number);
            slices.push(encode(&rest[..end]));
            rest = &rest[end..];
        }
        slices
    }
}

/// Removes the entries of these events from a stored piece or slice. None if it has none of them.
pub fn without_events(stored: &[u8], events: &EventSet) -> Option<Vec<u8>> {
    let is_removed = |entry: &u64| events.has((entry % BLOCK as u64) as usize);
    if !entries(stored).any(|entry| is_removed(&entry)) {
        return None;
    }

    let rest: Vec<u64> = entries(stored).filter(|entry| !is_removed(entry)).collect();
    Some(encode(&rest))
}

/// Encodes sorted entries as the distances between them.
fn encode(entries: &[u64]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(2 * entries.len());
    let mut last = 0;
    for entry in entries {
        let mut distance = entry - last;
        last = *entry;

        while distance >= u64::from(CONTINUES) {
            bytes.push(distance as u8 | CONTINUES);
            distance >>= 7;
        }
        bytes.push(distance as u8);
    }
    bytes
}

/// Decodes what [`encode`] has written. Damaged bytes give wrong entries, but no panic.
fn entries(bytes: &[u8]) -> impl Iterator<Item = u64> {
    let mut entry = 0_u64;
    let mut distance = 0_u64;
    let mut shift = 0_u32;

    bytes.iter().filter_map(move |byte| {
        distance |= u64::from(byte & !CONTINUES).checked_shl(shift).unwrap_or(0);
        shift += 7;
        if byte & CONTINUES != 0 {
            return None;
        }

        entry = entry.wrapping_add(distance);
        distance = 0;
        shift = 0;
        Some(entry)
    })
}

/// A set of events in one block, with one bit for each offset.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EventSet([u64; BLOCK as usize / 64]);

impl EventSet {
    pub const ALL: Self = Self([u64::MAX; BLOCK as usize / 64]);

    /// Adds the events that have any of these sorted terms, according to a stored piece or slice.
    pub fn add(&mut self, stored: &[u8], mut terms: &[Term]) {
        for entry in entries(stored) {
            let term = entry >> OFFSET_BITS;
            while terms.first().is_some_and(|next| u64::from(*next) < term) {
                terms = &terms[1..];
            }

            match terms.first() {
                Some(next) if u64::from(*next) == term => {
                    self.insert((entry % BLOCK as u64) as i64)
                }
                Some(_) => {}
                None => return,
            }
        }
    }

    /// Adds the events of the block that follow this sequence.
    pub fn insert_after(&mut self, sequence: i64) {
        (sequence + 1..=block_end(sequence)).for_each(|later| self.insert(later));
    }

    /// Adds an event by its sequence, or by its offset in the block.
    pub fn insert(&mut self, sequence: i64) {
        let offset = sequence.rem_euclid(BLOCK) as usize;
        self.0[offset / 64] |= 1 << (offset % 64);
    }

    fn has(&self, offset: usize) -> bool {
        self.0[offset / 64] >> (offset % 64) & 1 == 1
    }

    pub fn intersect_with(&mut self, other: &Self) {
        for (word, other_word) in self.0.iter_mut().zip(other.0) {
            *word &= other_word;
        }
    }

    /// The sequences of these events in the block that ends at `end`, as ascending ranges.
    pub fn ranges(self, end: i64) -> Vec<RangeInclusive<i64>> {
        let start = block_start(end);
        if self == Self::ALL {
            return Vec::from_iter(Some(start..=end));
        }
        if self == Self::default() {
            return Vec::new();
        }

        let sequences = (start..=end).filter(|sequence| self.has((sequence - start) as usize));
        sequences.map(|sequence| sequence..=sequence).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn events_with(stored: &[u8], term: Term) -> Vec<i64> {
        let mut events = EventSet::default();
        events.add(stored, &[term]);
        let ranges = events.ranges(block_end(5_000));
        ranges.into_iter().flatten().rev().collect()
    }

    #[test]
    fn stored_terms_lead_to_their_events() {
        let first = block_start(5_000);
        let last = block_end(5_000);
        let terms = [0, 1, 77, Term::MAX - 1, Term::MAX];

        let mut half = Postings::default();
        half.add(first, &terms);
        half.add(5_000, &[77]);
        let piece = half.piece();

        assert_eq!(events_with(&piece, 77), [5_000, first]);
        assert_eq!(events_with(&piece, 78), [0; 0]);

        let mut block = Postings::default();
        block.add_stored(&piece);
        block.add(last, &terms);
        let slices = block.slices();

        assert_eq!(slices.len(), 1 << SLICE_BITS);
        let at = |term| events_with(&slices[term_slice(term) as usize], term);
        assert_eq!(at(77), [last, 5_000, first]);
        for term in terms {
            assert!(
                at(term).starts_with(&[last]) && at(term).ends_with(&[first]),
                "{term}"
            );
        }
    }

    #[test]
    fn damaged_entries_are_read_without_a_panic() {
        assert_eq!(events_with(&[0xff; 40], 77), [0; 0]);
        assert_eq!(events_with(&[0x80], 0), [0; 0]);
    }
}
