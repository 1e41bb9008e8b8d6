//! The filters of a source's listeners. Each event is checked once per distinct filter, whatever
//! the number of listeners.

use crate::metrics::SourceMetrics;
use hooks_filter::{Document, Filter};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::{Arc, Weak};

/// A filter in use. Listeners with equal filters share it.
#[derive(Debug)]
pub struct SharedFilter {
    /// Identifies the filter. Later filters get higher numbers.
    number: u64,
    filter: Filter,
}

/// The distinct filters in use.
#[derive(Debug, Default)]
pub struct ActiveFilters(Mutex<FilterTable>);

#[derive(Debug, Default)]
struct FilterTable {
    next_number: u64,
    by_filter: HashMap<Filter, Weak<SharedFilter>>,
}

/// The filters to check an event against. These are all filters in use, unless the event was read
/// for a single listener.
#[derive(Debug, Clone)]
pub struct FilterSet {
    filters: Vec<Arc<SharedFilter>>,
    /// A number above those of all filters in the set.
    number_limit: u64,
}

impl ActiveFilters {
    /// Adds a filter, or returns the equal filter that is already in use.
    pub fn add(&self, filter: Filter) -> Arc<SharedFilter> {
        let mut filters = self.0.lock();
        if let Some(shared_filter) = filters.by_filter.get(&filter).and_then(Weak::upgrade) {
            return shared_filter;
        }

        filters
            .by_filter
            .retain(|_, shared_filter| shared_filter.strong_count() > 0);

        let shared_filter = Arc::new(SharedFilter {
            number: filters.next_number,
            filter: filter.clone(),
        });
        filters.next_number += 1;
        filters
            .by_filter
            .insert(filter, Arc::downgrade(&shared_filter));
        shared_filter
    }

    pub fn all(&self) -> FilterSet {
        let table = self.0.lock();
        let filters = table.by_filter.values().filter_map(Weak::upgrade).collect();
        FilterSet {
            filters,
            number_limit: table.next_number,
        }
    }
}

impl FilterSet {
    pub fn only(shared_filter: &Arc<SharedFilter>) -> Self {
        Self {
            filters: vec![Arc::clone(shared_filter)],
            number_limit: shared_filter.number + 1,
        }
    }

    fn contains(&self, number: u64) -> bool {
        self.filters
            .iter()
            .any(|shared_filter| shared_filter.number == number)
    }
}

/// Which filters match an event.
#[derive(Debug, Default)]
pub struct FilterMatches(Mutex<FilterResults>);

#[derive(Debug, Default)]
struct FilterResults {
    /// The event has been checked against all filters in use whose number is below this.
    number_limit: u64,
    /// The numbers of the filters that match.
    matching: Vec<u64>,
}

impl FilterMatches {
    /// Whether the filter matches. None if that is not known yet. Does not wait for a check on
    /// another thread.
    pub fn get(&self, shared_filter: &SharedFilter) -> Option<bool> {
        let results = self.0.try_lock()?;
        if shared_filter.number >= results.number_limit {
            return None;
        }
        Some(results.matching.contains(&shared_filter.number))
    }

    /// Checks the event against those filters of the set that have not been checked yet. Returns
    /// whether `shared_filter`, which is in the set, matches.
    pub fn check(
        &self,
        shared_filter: &SharedFilter,
        filter_set: &FilterSet,
        build_document: impl FnOnce() -> Document,
        metrics: &SourceMetrics,
    ) -> bool {
        let mut results = self.0.lock();
        let unchecked: Vec<_> = filter_set
            .filters
            .iter()
            .filter(|shared_filter| shared_filter.number >= results.number_limit)
            .collect();

        if !unchecked.is_empty() {
            let document = build_document();
            metrics.filter_checks.inc_by(unchecked.len() as u64);
            let new_matches: Vec<u64> = unchecked
                .iter()
                .filter(|shared_filter| shared_filter.filter.matches(&document))
                .map(|shared_filter| shared_filter.number)
                .collect();
            if document.unreadable().is_some() {
                metrics.broken_bodies.inc();
            }

            // Forget the filters that are no longer in use, so that the list stays short.
            results
                .matching
                .retain(|number| filter_set.contains(*number));
            results.matching.extend(new_matches);
            results.number_limit = filter_set.number_limit;
        }

        results.matching.contains(&shared_filter.number)
    }
}
