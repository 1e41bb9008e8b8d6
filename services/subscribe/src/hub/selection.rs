//! The filters of a source's listeners. Each event is checked once per distinct filter, whatever the number of
//! listeners.

use crate::metrics::SourceMetrics;
use hooks_filter::{Document, Filter};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::{Arc, Weak};

/// A filter in use. Listeners with equal filters share it.
#[derive(Debug)]
pub struct Selector {
    number: u64,
    filter: Filter,
}

/// The distinct filters in use.
#[derive(Debug, Default)]
pub struct Selectors(Mutex<InUse>);

#[derive(Debug, Default)]
struct InUse {
    next: u64,
    by_filter: HashMap<Filter, Weak<Selector>>,
}

/// The filters to check an event against: all in use, or the one of the only listener that gets the event.
#[derive(Debug, Clone)]
pub struct Selection {
    selectors: Vec<Arc<Selector>>,
    /// Higher than the numbers of all filters that were in use when the selection was made.
    below: u64,
}

impl Selectors {
    pub fn add(&self, filter: Filter) -> Arc<Selector> {
        let mut in_use = self.0.lock();
        if let Some(selector) = in_use.by_filter.get(&filter).and_then(Weak::upgrade) {
            return selector;
        }
        in_use
            .by_filter
            .retain(|_, selector| selector.strong_count() > 0);
        let selector = Arc::new(Selector {
            number: in_use.next,
            filter: filter.clone(),
        });
        in_use.next += 1;
        in_use.by_filter.insert(filter, Arc::downgrade(&selector));
        selector
    }

    pub fn all(&self) -> Selection {
        let in_use = self.0.lock();
        let selectors = in_use
            .by_filter
            .values()
            .filter_map(Weak::upgrade)
            .collect();
        Selection {
            selectors,
            below: in_use.next,
        }
    }
}

impl Selection {
    pub fn only(selector: &Arc<Selector>) -> Self {
        Self {
            selectors: vec![Arc::clone(selector)],
            below: selector.number + 1,
        }
    }
}

/// Which filters match an event.
#[derive(Debug, Default)]
pub struct Verdicts(Mutex<Checked>);

#[derive(Debug, Default)]
struct Checked {
    /// All filters in use with lower numbers have been checked.
    below: u64,
    /// The numbers of those that match.
    matching: Vec<u64>,
}

impl Verdicts {
    /// Whether the filter matches. None if that is not known yet. Does not wait for a check on another thread.
    pub fn known(&self, selector: &Selector) -> Option<bool> {
        let checked = self.0.try_lock()?;
        (selector.number < checked.below).then(|| checked.matching.contains(&selector.number))
    }

    /// Checks the event against those filters of the selection that have not been checked. Returns whether `selector`,
    /// which is one of them, matches.
    pub fn check(
        &self,
        selector: &Selector,
        selection: &Selection,
        document: impl FnOnce() -> Document,
        metrics: &SourceMetrics,
    ) -> bool {
        let mut checked = self.0.lock();
        let is_new = |selector: &&Arc<Selector>| selector.number >= checked.below;
        let new: Vec<_> = selection.selectors.iter().filter(is_new).collect();
        if !new.is_empty() {
            let document = document();
            metrics.filter_checks.inc_by(new.len() as u64);
            let matching = new
                .iter()
                .filter(|selector| selector.filter.matches(&document));
            let matching: Vec<u64> = matching.map(|selector| selector.number).collect();
            metrics
                .broken_bodies
                .inc_by(document.has_broken_body().into());
            // Without this, the numbers of filters that are no longer in use would add up.
            checked.matching.retain(|number| {
                selection
                    .selectors
                    .iter()
                    .any(|selector| selector.number == *number)
            });
            checked.matching.extend(matching);
            checked.below = selection.below;
        }
        checked.matching.contains(&selector.number)
    }
}
