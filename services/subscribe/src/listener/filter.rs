//! Applies a client's filter, and counts the events that it leaves out.
//!
//! The client is told about those events in a notice, which moves its cursor past them. Otherwise
//! a client that reconnects would make the service check them all again.

use crate::document::document;
use crate::hub::{Feed, FilterSet, Hub, PreparedEvent, SharedFilter};
use hooks_filter::Filter;
use hooks_subscribe_api::MissedEvents;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

/// The minimum time between two notices about events that were left out.
const NOTICE_INTERVAL: Duration = Duration::from_secs(1);
/// After this many events were left out in a row, the thread's other clients get a chance to run.
const LEFT_OUT_PER_YIELD: u64 = 64;

/// Which listeners can get an event. That decides which filters the event is checked against.
#[derive(Clone, Copy)]
pub enum Audience {
    /// The event comes from the feed, so the filters of all listeners are checked together.
    AllListeners,
    /// The event was read from the database to backfill this listener alone.
    ThisListener,
}

/// The filter of one listener.
#[derive(Debug)]
pub struct ListenerFilter {
    /// None if the client wants all events.
    filter: Option<Arc<SharedFilter>>,
    /// The background check of the next event, if that event is large.
    running_check: Option<AbortOnDropHandle<()>>,
    /// The events that were left out since the last message or notice.
    left_out: MissedEvents,
    /// The earliest time for the next notice.
    next_notice: Instant,
}

impl ListenerFilter {
    pub fn new(feed: &Feed, filter: Option<Filter>) -> Self {
        Self {
            filter: filter.map(|filter| feed.filters.add(filter)),
            running_check: None,
            left_out: MissedEvents::default(),
            next_notice: Instant::now(),
        }
    }

    /// Whether the filter matches the event.
    ///
    /// A large event is checked in the background, so this returns `None` for it at first. Ask again
    /// after [`Self::finish_check`].
    pub fn matches(
        &mut self,
        hub: &Hub,
        feed: &Arc<Feed>,
        event: &Arc<PreparedEvent>,
        audience: Audience,
    ) -> Option<bool> {
        let Some(filter) = &self.filter else {
            return Some(true);
        };
        if let Some(is_match) = event.filter_matches.get(filter) {
            return Some(is_match);
        }

        let filter_set = match audience {
            Audience::AllListeners => feed.filters.all(),
            Audience::ThisListener => FilterSet::only(filter),
        };

        if event.is_large {
            if self.running_check.is_none() {
                self.running_check = Some(hub.check_large(
                    Arc::clone(feed),
                    Arc::clone(event),
                    Arc::clone(filter),
                    filter_set,
                ));
            }
            return None;
        }

        let build_document = || document(&event.message, None);
        let matches = &event.filter_matches;
        Some(matches.check(filter, &filter_set, build_document, &feed.metrics))
    }

    pub fn is_checking(&self) -> bool {
        self.running_check.is_some()
    }

    /// Waits for the background check of a large event. Cancel-safe.
    pub async fn finish_check(&mut self) {
        if let Some(check) = self.running_check.as_mut() {
            let _ = check.await;
            self.running_check = None;
        }
    }

    /// Counts an event that did not match, for the next notice.
    pub async fn leave_out(&mut self, sequence: i64) {
        self.left_out.add(sequence);
        if self.left_out.count.is_multiple_of(LEFT_OUT_PER_YIELD) {
            tokio::task::yield_now().await;
        }
    }

    /// Forgets the events that were left out, because sending an event also moves the client's
    /// cursor past them.
    pub fn clear_left_out(&mut self) {
        self.left_out = MissedEvents::default();
    }

    /// When the next notice is due. None if there is nothing to report.
    pub fn notice_at(&self) -> Option<Instant> {
        (self.left_out.count > 0).then_some(self.next_notice)
    }

    /// Returns the events that were left out, if their notice is due.
    pub fn take_due_notice(&mut self) -> Option<MissedEvents> {
        let now = Instant::now();
        if now < self.notice_at()? {
            return None;
        }

        self.next_notice = now + NOTICE_INTERVAL;
        Some(std::mem::take(&mut self.left_out))
    }
}
