//! Backfills a listener that is behind. Events that are older than the feed's ring buffer are read
//! from the database, one page at a time and for this listener alone.

use crate::hub::{Feed, Hub, PageRequest, PreparedEvent, ReservedPage};
use hooks_server::quota::QuotaShare;
use hooks_subscribe_api::MissedEvents;
use std::collections::VecDeque;
use std::sync::Arc;
use time::OffsetDateTime;
use tokio_util::task::AbortOnDropHandle;
use uuid::Uuid;

/// A listener's current page of events, and the read of its next page.
#[derive(Debug)]
pub struct Pager {
    /// The events of the page that the listener's cursor has not passed yet.
    events: VecDeque<Arc<PreparedEvent>>,
    /// The page's deleted events of which the client has yet to be told.
    expired: VecDeque<MissedEvents>,
    /// The last sequence that the page covers.
    end: i64,
    /// The value of [`Feed::generation`] when the page was read.
    generation: u64,
    /// The page's memory, which stays reserved until its last message is written.
    memory: Option<QuotaShare>,
    running_read: Option<AbortOnDropHandle<ReservedPage>>,
    /// The cursor with which the client has reconnected, until the first page is read. None if it
    /// started at 0, because such a client asks for whatever is stored, and so misses nothing.
    resumed_at: Option<i64>,
    /// Whether the client has reconnected with such a cursor.
    has_resumed: bool,
}

impl Pager {
    pub fn new(feed: &Feed, cursor: i64) -> Self {
        Self {
            events: VecDeque::new(),
            expired: VecDeque::new(),
            end: cursor,
            generation: feed.generation(),
            memory: None,
            running_read: None,
            resumed_at: (cursor > 0).then_some(cursor),
            has_resumed: cursor > 0,
        }
    }

    pub fn has_events(&self) -> bool {
        !self.events.is_empty()
    }

    /// The last sequence that the page covers. It can lie beyond the page's last event, because
    /// sequences have gaps.
    pub fn end(&self) -> i64 {
        self.end
    }

    /// Whether the client has reconnected at `cursor`, and has yet to learn if retention has deleted
    /// the events that follow it.
    pub fn is_resuming_at(&self, cursor: i64) -> bool {
        self.resumed_at == Some(cursor)
    }

    /// Returns the page's first event after `cursor`, and frees the events before it.
    ///
    /// If the feed has a new generation, the whole page is dropped instead, because its events may
    /// have been erased since they were read.
    pub fn next_after(&mut self, feed: &Feed, cursor: i64) -> Option<Arc<PreparedEvent>> {
        if self.generation != feed.generation() {
            self.generation = feed.generation();
            self.events = VecDeque::new();
            self.expired.clear();
            self.end = cursor;
        }

        while let Some(event) = self.events.front()
            && event.sequence <= cursor
        {
            self.events.pop_front();
        }
        if self.events.is_empty() {
            self.memory = None;
        }

        self.events.front().cloned()
    }

    /// Starts to read the page after `cursor` in the background, within the client's memory quota.
    /// Events that were signed before `fresh_from` are read without their headers and body.
    pub fn start_read(
        &mut self,
        hub: &Hub,
        feed: &Feed,
        client_id: Uuid,
        cursor: i64,
        fresh_from: Option<OffsetDateTime>,
    ) {
        let request = PageRequest {
            source: Arc::clone(&feed.source),
            after: cursor,
            head: feed.head(),
            fresh_from,
            resumes: self.has_resumed,
        };
        self.running_read = Some(hub.read_page(client_id, request));
    }

    /// Waits for the running read, if there is one, and continues with its page. Cancel-safe.
    pub async fn finish_read(&mut self) {
        let Some(read) = self.running_read.as_mut() else {
            return;
        };
        let result = read.await;
        self.running_read = None;

        // If the read was interrupted, the listener starts another one.
        let Ok(ReservedPage { page, memory }) = result else {
            return;
        };

        self.resumed_at = None;
        self.events = page.events.into();
        self.expired = page.expired.into();
        self.end = page.through;
        self.memory = Some(memory);
    }

    /// Returns the page's next deleted events, once `cursor` has passed all stored events before
    /// them. A client moves its own cursor past the deleted events, so it must not hear of them
    /// sooner.
    pub fn take_expired(&mut self, cursor: i64) -> Option<MissedEvents> {
        let expired = self.expired.front()?;
        let next_stored = self.events.iter().find(|event| event.sequence > cursor);
        if next_stored.is_some_and(|event| event.sequence < expired.first) {
            return None;
        }
        self.expired.pop_front()
    }
}
