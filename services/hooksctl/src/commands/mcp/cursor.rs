//! Finds the next event after a cursor, for `wait_for_event`.
//!
//! This polls subscribe's list of events instead of opening a stream, because a new stream skips
//! stale events, and an agent that was away for a while would miss them.

use crate::client::Endpoint;
use anyhow::Result;
use hooks_subscribe_api::{EventSummary, ListQuery, Order};
use std::cmp::Ordering;

/// Which events of a source to read.
#[derive(Debug)]
pub struct EventReader<'a> {
    pub endpoint: &'a Endpoint,
    pub source: &'a str,
    pub search: Option<String>,
}

/// The result of one search after a cursor.
#[derive(Debug, Default)]
pub struct SearchResult {
    /// The first matching event. It can be `None` although a later event matches, because one
    /// request checks only a limited number of events.
    pub event: Option<EventSummary>,
    /// The sequence after which the next search starts.
    pub cursor: i64,
    pub has_more: bool,
    /// Whether events may have been deleted before they were read. Erased events don't count.
    pub truncated: bool,
}

impl EventReader<'_> {
    /// Looks for the first match after a sequence.
    pub async fn read(&self, after: i64) -> Result<SearchResult> {
        // Read the newest sequence first and use it as the upper bound, so that the cursor never
        // passes an event that the search has not checked.
        let newest = self.endpoint.newest(self.source).await?;

        match after.cmp(&newest) {
            Ordering::Less => self.between(after, newest).await,
            Ordering::Greater => self.beyond(after, newest).await,
            Ordering::Equal => Ok(SearchResult {
                cursor: newest,
                ..SearchResult::default()
            }),
        }
    }

    async fn between(&self, after: i64, newest: i64) -> Result<SearchResult> {
        let query = ListQuery {
            q: self.search.clone(),
            after: Some(after),
            before: newest.checked_add(1),
            order: Some(Order::OldestFirst),
            limit: Some(1),
            ..ListQuery::default()
        };
        let mut pages = self.endpoint.event_pages(self.source, &query)?;
        let events = pages.next().await?.unwrap_or_default();
        let cursor = pages
            .next_query()
            .and_then(|next: ListQuery| next.after)
            .unwrap_or(newest);

        // Check this after listing, so that a deletion during the search is reported too.
        let truncated = self.has_expired(after).await?;
        Ok(SearchResult {
            event: events.into_iter().next(),
            cursor,
            has_more: cursor < newest,
            truncated,
        })
    }

    /// Handles a cursor that is ahead of the newest event.
    ///
    /// Either the newest events were erased, or the cursor belongs to events that the relay no
    /// longer has.
    async fn beyond(&self, after: i64, newest: i64) -> Result<SearchResult> {
        if self.endpoint.is_erased(self.source, after).await? {
            return Ok(SearchResult {
                cursor: after,
                ..SearchResult::default()
            });
        }

        Ok(SearchResult {
            cursor: newest,
            truncated: true,
            ..SearchResult::default()
        })
    }

    /// Whether the event that follows `after` is gone, although nobody has erased it.
    async fn has_expired(&self, after: i64) -> Result<bool> {
        let query = ListQuery {
            after: Some(after),
            order: Some(Order::OldestFirst),
            ..ListQuery::default()
        };
        let next = after + 1;
        if self.endpoint.first(self.source, query).await? == Some(next) {
            return Ok(false);
        }

        let is_erased = self.endpoint.is_erased(self.source, next).await?;
        Ok(!is_erased)
    }
}
