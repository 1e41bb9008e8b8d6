//! Caches the pages of events that the filter task has read most recently, so that each event is
//! read and parsed only once for all subscriptions.

use crate::store::EventPage;
use std::collections::VecDeque;
use std::sync::Arc;

/// The maximum number of pages in memory. A look-up may have to search all of them.
const MAX_PAGES: usize = 500;
/// The limit for the total size of the cached events. A parsed body needs up to four times its size
/// on top of that.
const MAX_BYTES: usize = 16 << 20;
/// The memory that an event needs besides its target, headers and body.
const OVERHEAD_BYTES: usize = 1 << 10;

/// Pages of all sources. The oldest pages are evicted first.
#[derive(Debug, Default)]
pub struct PageCache {
    /// Each page with the name of its source, oldest first.
    pages: VecDeque<(String, Arc<EventPage>)>,
    bytes: usize,
}

impl PageCache {
    /// Returns a cached page that covers the next sequence after `sequence`.
    pub fn find_page_after(&self, source: &str, sequence: i64) -> Option<Arc<EventPage>> {
        self.pages
            .iter()
            .rev()
            .find(|(name, page)| name == source && page.continues_from(sequence))
            .map(|(_, page)| page.clone())
    }

    /// Adds a page, and evicts the oldest pages while the cache exceeds its limits.
    pub fn add(&mut self, source: &str, page: Arc<EventPage>) {
        self.bytes += size(&page);
        self.pages.push_back((source.to_owned(), page));

        while self.bytes > MAX_BYTES || self.pages.len() > MAX_PAGES {
            let Some((_, oldest)) = self.pages.pop_front() else {
                break;
            };
            self.bytes -= size(&oldest);
        }
    }
}

fn size(page: &EventPage) -> usize {
    page.events
        .iter()
        .map(|event| event.bytes + OVERHEAD_BYTES)
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::CandidateEvent;
    use hooks_filter::{Document, DocumentIndex};
    use time::OffsetDateTime;

    fn page(after: i64, last: i64, bytes: usize) -> Arc<EventPage> {
        let document = Document::json("1").expect("JSON");
        let event = CandidateEvent {
            sequence: last,
            received_at: OffsetDateTime::UNIX_EPOCH,
            document,
            bytes,
        };

        Arc::new(EventPage {
            after,
            last,
            events: vec![event],
            index: DocumentIndex::default(),
        })
    }

    #[test]
    fn page_is_found_by_any_position_before_its_end() {
        let mut pages = PageCache::default();
        pages.add("a", page(0, 10, 1));
        pages.add("a", page(10, 11, 1));

        let last = |source, sequence| {
            pages
                .find_page_after(source, sequence)
                .map(|page| page.last)
        };
        assert_eq!(
            [0, 9, 10, 11].map(|at| last("a", at)),
            [Some(10), Some(10), Some(11), None]
        );
        assert_eq!(last("b", 0), None);
    }

    #[test]
    fn old_pages_make_room_for_new_ones() {
        let mut pages = PageCache::default();
        for last in 1..=1_000 {
            pages.add("a", page(last - 1, last, 1));
        }
        assert_eq!(pages.pages.len(), MAX_PAGES);

        pages.add("a", page(1_000, 1_001, MAX_BYTES - 2 * OVERHEAD_BYTES));
        assert_eq!(pages.pages.len(), 1);

        pages.add("a", page(1_001, 1_002, MAX_BYTES));
        assert_eq!((pages.pages.len(), pages.bytes), (0, 0));
    }
}
