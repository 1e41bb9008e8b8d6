//! How far the filter of a subscription was applied.

use crate::store::{Page, Passing, Waiting};
use hooks_api::SubscriptionId;
use hooks_filter::Filter;
use std::sync::Arc;
use time::OffsetDateTime;
use uuid::Uuid;

/// The events after a subscription's cursor to which its filter was applied.
#[derive(Debug)]
pub struct Progress {
    pub id: SubscriptionId,
    pub filter_id: Uuid,
    filter: Arc<Filter>,
    /// The cursor in the database.
    pub began: i64,
    pub reached: i64,
    /// Sequences and arrival times.
    pub matching: Vec<(i64, OffsetDateTime)>,
    /// For each matching event, how many were excluded before it.
    excluded_before: Vec<u64>,
    excluded: u64,
}

impl Progress {
    pub fn new(waiting: Waiting, filter: Arc<Filter>) -> Self {
        Self {
            id: waiting.id,
            filter_id: waiting.filter_id,
            filter,
            began: waiting.cursor,
            reached: waiting.cursor,
            matching: Vec::new(),
            excluded_before: Vec::new(),
            excluded: 0,
        }
    }

    /// Whether the page contains the next event.
    pub fn continues_in(&self, page: &Page) -> bool {
        page.after <= self.reached && self.reached < page.last
    }

    /// Applies the filter to the events that are new to the subscription.
    pub fn apply(&mut self, page: &Page) {
        let mut next = page.events.partition_point(|event| event.sequence <= self.reached);
        for at in page.index.candidates(&self.filter, page.events.iter().map(|event| &event.document)) {
            let event = &page.events[at];
            if at >= next && self.filter.matches(&event.document) {
                self.excluded += (at - next) as u64;
                self.matching.push((event.sequence, event.received_at));
                self.excluded_before.push(self.excluded);
                next = at + 1;
            }
        }
        self.excluded += (page.events.len() - next) as u64;
        self.reached = page.last;
    }

    /// How many events up to the cursor were excluded.
    pub fn excluded_until(&self, cursor: i64) -> u64 {
        let next = self.matching.partition_point(|(sequence, _)| *sequence <= cursor);
        self.excluded_before.get(next).copied().unwrap_or(self.excluded)
    }

    /// `newest` is the newest event of the source.
    pub fn passing(&self, newest: i64) -> Passing<'_> {
        Passing {
            subscription: &self.id,
            filter_id: self.filter_id,
            began: self.began,
            reached: self.reached,
            is_newest: self.reached >= newest,
            matching: &self.matching,
        }
    }
}
