//! Applies the filter of one subscription to pages of events, and collects the matches until they
//! are written to the database.

use crate::store::{CursorMove, EventPage, FilteredSubscription, MatchingEvent, UnreadableEvent};
use hooks_core::event::delivery::SubscriptionId;
use hooks_filter::{Decision, Filter};
use hooks_push_api::KeyRule;
use std::sync::Arc;
use uuid::Uuid;

/// A subscription's compiled filter and [`KeyRule`], which decide which events get a delivery, and
/// with which ordering key. A `filter_id` identifies one version of these rules.
#[derive(Debug)]
pub struct FilterRules {
    pub filter: Option<Filter>,
    pub key: Option<KeyRule>,
}

/// How far beyond its stored cursor a subscription's filter has been applied, and which events
/// matched.
#[derive(Debug)]
pub struct FilterProgress {
    pub id: SubscriptionId,
    pub filter_id: Uuid,
    rules: Arc<FilterRules>,
    /// The cursor in the database.
    pub old_cursor: i64,
    /// The sequence up to which the filter was applied.
    pub new_cursor: i64,
    pub matching: Vec<MatchingEvent>,
    /// The events that the filter could not decide. The metrics count them as excluded.
    unreadable: Vec<UnreadableEvent>,
    /// For each matching event, how many events the filter had excluded in all before that match.
    excluded_before: Vec<u64>,
    /// How many events the filter has excluded in all.
    excluded: u64,
}

impl FilterProgress {
    pub fn new(subscription: FilteredSubscription, rules: Arc<FilterRules>) -> Self {
        Self {
            id: subscription.id,
            filter_id: subscription.filter_id,
            rules,
            old_cursor: subscription.cursor,
            new_cursor: subscription.cursor,
            matching: Vec::new(),
            unreadable: Vec::new(),
            excluded_before: Vec::new(),
            excluded: 0,
        }
    }

    /// Whether the subscription still has the filter and the cursor with which this progress began.
    pub fn is_valid_for(&self, subscription: &FilteredSubscription) -> bool {
        self.filter_id == subscription.filter_id && self.old_cursor == subscription.cursor
    }

    /// Applies the filter to the events that are new to the subscription.
    pub fn apply(&mut self, page: &EventPage) {
        let FilterRules { filter, key } = &*self.rules;
        let events = &page.events;
        let mut first_uncounted = events.partition_point(|event| event.sequence <= self.new_cursor);

        // The page's index rules out events that cannot match.
        let documents = events.iter().map(|event| &event.document);
        let candidates = match filter {
            Some(filter) => page.index.candidates(filter, documents),
            None => (first_uncounted..events.len()).collect(),
        };

        for position in candidates {
            if position < first_uncounted {
                continue;
            }
            let event = &events[position];
            match filter.as_ref().map(|filter| filter.decide(&event.document)) {
                None | Some(Decision::Match) => {}
                Some(Decision::Excluded) => continue,
                Some(Decision::Unreadable(_)) => {
                    self.unreadable.push(UnreadableEvent {
                        sequence: event.sequence,
                        received_at: event.received_at,
                    });
                    continue;
                }
            }

            let key_hash = key
                .as_ref()
                .and_then(|key| key.hash(&self.id, &event.document));
            self.matching.push(MatchingEvent {
                sequence: event.sequence,
                received_at: event.received_at,
                key_hash,
            });

            // All events since the previous match are excluded.
            self.excluded += (position - first_uncounted) as u64;
            self.excluded_before.push(self.excluded);
            first_uncounted = position + 1;
        }

        self.excluded += (events.len() - first_uncounted) as u64;
        self.new_cursor = page.last;
    }

    /// How many rows writing this progress creates: one for each matching or unreadable event.
    pub fn new_rows(&self) -> usize {
        self.matching.len() + self.unreadable.len()
    }

    /// Counts the excluded events up to `cursor`, which is where the write has left the cursor.
    /// That is before `new_cursor` if the subscription had no room for all the matches.
    pub fn excluded_until(&self, cursor: i64) -> u64 {
        let next_match = self
            .matching
            .partition_point(|event| event.sequence <= cursor);
        self.excluded_before
            .get(next_match)
            .copied()
            .unwrap_or(self.excluded)
    }

    /// Counts the matching events up to `cursor` that have no ordering key. Returns None if the
    /// subscription does not use ordering keys.
    pub fn count_without_key_until(&self, cursor: i64) -> Option<u64> {
        let without_key = self
            .matching
            .iter()
            .filter(|event| event.sequence <= cursor && event.key_hash.is_none());

        if self.rules.key.is_some() {
            Some(without_key.count() as u64)
        } else {
            None
        }
    }

    /// Returns the request that writes this progress to the database. `newest` is the sequence of
    /// the source's newest event.
    pub fn cursor_move(&self, newest: i64) -> CursorMove<'_> {
        CursorMove {
            subscription: &self.id,
            filter_id: self.filter_id,
            old_cursor: self.old_cursor,
            new_cursor: self.new_cursor,
            is_caught_up: self.new_cursor >= newest,
            matching: &self.matching,
            unreadable: &self.unreadable,
        }
    }
}
