//! An in-memory buffer of a source's newest events, serialised and limited in bytes.

use super::entry::{Entry, EntryPage};
use std::collections::VecDeque;
use std::sync::Arc;

/// Contains all stored events with a sequence in `(base, tail]`, in order. Sequences may have gaps.
#[derive(Debug)]
pub struct Ring {
    entries: VecDeque<Arc<Entry>>,
    base: i64,
    tail: i64,
    /// The approximate memory of the entries, in bytes.
    weight: usize,
    /// The maximum weight, in bytes.
    limit: usize,
}

/// The first events of a new ring.
#[derive(Debug)]
pub struct InitialPage {
    /// The sequence before the first event.
    pub base: i64,
    pub page: EntryPage,
}

/// The result of looking up a cursor in the ring.
#[derive(Debug)]
pub enum Lookup {
    /// The next event after the cursor.
    Next(Arc<Entry>),
    /// No event after the cursor, up to and including this sequence.
    NothingUpTo(i64),
    /// The cursor is older than the ring: read the log.
    BeforeRing,
}

impl Lookup {
    /// Whether the sequence right after `cursor` is missing although later ones were assigned.
    pub fn skips_from(&self, cursor: i64) -> bool {
        match self {
            Self::Next(entry) => entry.sequence > cursor + 1,
            Self::NothingUpTo(tail) => *tail > cursor,
            Self::BeforeRing => false,
        }
    }
}

impl Ring {
    /// Creates a ring with the events of `page`, which start after `base`.
    pub fn new(limit: usize, base: i64, page: EntryPage) -> Self {
        let mut ring = Self {
            entries: VecDeque::new(),
            base,
            tail: base,
            weight: 0,
            limit,
        };
        ring.extend(page);
        ring
    }

    pub fn tail(&self) -> i64 {
        self.tail
    }

    pub fn weight(&self) -> usize {
        self.weight
    }

    pub fn newest(&self) -> Option<&Entry> {
        self.entries.back().map(Arc::as_ref)
    }

    /// Looks up the first event after `cursor`.
    pub fn next_after(&self, cursor: i64) -> Lookup {
        if cursor < self.base {
            return Lookup::BeforeRing;
        }

        let index = self
            .entries
            .partition_point(|entry| entry.sequence <= cursor);
        match self.entries.get(index) {
            Some(entry) => Lookup::Next(Arc::clone(entry)),
            None => Lookup::NothingUpTo(self.tail),
        }
    }

    /// Appends the next events and evicts the oldest ones above the limit. The newest event always
    /// stays.
    pub fn extend(&mut self, page: EntryPage) {
        let old_tail = self.tail;
        for entry in page.entries {
            if entry.sequence <= old_tail {
                continue;
            }
            self.tail = entry.sequence;
            self.weight += entry.weight();
            self.entries.push_back(entry);
        }
        self.tail = self.tail.max(page.through);

        while self.weight > self.limit && self.entries.len() > 1 {
            if let Some(oldest) = self.entries.pop_front() {
                self.weight -= oldest.weight();
                self.base = oldest.sequence;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::selection::Verdicts;
    use super::*;
    use bytes::Bytes;
    use time::OffsetDateTime;

    fn entry(sequence: &i64) -> Arc<Entry> {
        Arc::new(Entry {
            sequence: *sequence,
            received_at: OffsetDateTime::UNIX_EPOCH,
            provider_timestamp: None,
            provider_id: "".into(),
            message: Bytes::from(vec![b'x'; 1000]),
            with_credentials: None,
            is_erased: false,
            is_large: false,
            verdicts: Verdicts::default(),
        })
    }

    fn page(sequences: &[i64], through: i64) -> EntryPage {
        EntryPage {
            entries: sequences.iter().map(entry).collect(),
            through,
            expired: None,
        }
    }

    fn next(ring: &Ring, cursor: i64) -> Result<i64, String> {
        match ring.next_after(cursor) {
            Lookup::Next(entry) => Ok(entry.sequence),
            other => Err(format!("{other:?}")),
        }
    }

    #[test]
    fn next_event_is_found_across_gaps() {
        let ring = Ring::new(1 << 20, 3, page(&[4, 5, 1_000_009], 1_000_020));

        assert_eq!(next(&ring, 3), Ok(4));
        assert_eq!(next(&ring, 5), Ok(1_000_009));
        assert_eq!(next(&ring, 500), Ok(1_000_009));
        assert_eq!(
            next(&ring, 1_000_009),
            Err("NothingUpTo(1000020)".to_owned())
        );
        assert_eq!(
            next(&ring, i64::MAX),
            Err("NothingUpTo(1000020)".to_owned())
        );
        assert_eq!(next(&ring, 2), Err("BeforeRing".to_owned()));
    }

    #[test]
    fn oldest_events_are_evicted_above_the_limit() {
        let mut ring = Ring::new(4_000, 0, page(&[1, 2, 3], 3));

        ring.extend(page(&[4, 5], 5));

        assert!(ring.weight() <= 4_000);
        assert_eq!(next(&ring, 5), Err("NothingUpTo(5)".to_owned()));
        assert_eq!(next(&ring, 4), Ok(5));
        assert_eq!(next(&ring, 0), Err("BeforeRing".to_owned()));
    }

    #[test]
    fn overlapping_pages_add_each_event_once() {
        let mut ring = Ring::new(1 << 20, 0, page(&[1, 2], 2));

        ring.extend(page(&[2, 3], 3));

        assert_eq!(next(&ring, 1), Ok(2));
        assert_eq!(next(&ring, 2), Ok(3));
        assert_eq!(next(&ring, 3), Err("NothingUpTo(3)".to_owned()));
    }
}
