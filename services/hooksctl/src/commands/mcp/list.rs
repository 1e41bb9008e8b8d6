//! Reads one page of events for `list_events`. A search uses the inspector's index if it can.

use super::summary::McpEventSummary;
use crate::args::Global;
use crate::client::Endpoint;
use crate::commands::events::indexed::IndexedSearch;
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_inspector_api::events::SearchQuery;
use hooks_subscribe_api::{EventSummary, ListQuery};
use std::time::Duration;
use tokio::time::Instant;

/// After this time, a search returns what it has found and where to continue.
const SEARCH_TIME: Duration = Duration::from_secs(10);

/// Which events of a source to list, newest first.
pub struct EventList<'a> {
    pub endpoint: &'a Endpoint,
    pub source: &'a str,
    pub search: Option<String>,
    pub before: Option<i64>,
    pub limit: usize,
    /// Gets the events that are left out, because the search cannot read them.
    pub unjudged: hooks_core::api::Unjudged,
}

impl EventList<'_> {
    /// Returns the events, and the value of `before` for the next page if there may be one.
    pub async fn read(&mut self, global: &Global) -> Result<(Vec<McpEventSummary>, Option<i64>)> {
        let deadline = Instant::now() + SEARCH_TIME;
        let mut index = None;
        if self.search.is_some() {
            index = IndexedSearch::beside(global, self.endpoint).await;
        }

        let (events, next_before) = match index {
            Some(index) => self.search_index(&index, deadline).await?,
            None => self.scan(self.before, deadline).await?,
        };
        let summary = |event| McpEventSummary::from_list_entry(self.source, event);
        Ok((events.iter().map(summary).collect(), next_before))
    }

    async fn scan(
        &mut self,
        before: Option<i64>,
        deadline: Instant,
    ) -> Result<(Vec<EventSummary>, Option<i64>)> {
        let mut query = ListQuery {
            q: self.search.clone(),
            before,
            ..ListQuery::default()
        };

        let mut events = Vec::new();
        loop {
            query.limit = Some((self.limit - events.len()) as i64);
            let mut pages = self.endpoint.event_pages(self.source, &query)?;
            events.extend(pages.next().await?.unwrap_or_default());
            query.before = pages.next_query().and_then(|next: ListQuery| next.before);
            self.unjudged.extend(pages.unjudged);

            if query.before.is_none() || events.len() >= self.limit || Instant::now() >= deadline {
                return Ok((events, query.before));
            }
        }
    }

    async fn search_index(
        &mut self,
        index: &IndexedSearch,
        deadline: Instant,
    ) -> Result<(Vec<EventSummary>, Option<i64>)> {
        let mut pages = index.pages(&SearchQuery {
            source: Some(self.source.to_owned()),
            q: self.search.clone(),
            before: self.before,
            limit: Some(self.limit as i64),
            ..SearchQuery::default()
        })?;

        let mut events: Vec<EventSummary> = Vec::new();
        while let Some(page) = pages.next().await? {
            events.extend(page.into_iter().map(EventSummary::from));
            if events.len() >= self.limit || Instant::now() >= deadline {
                break;
            }
        }

        self.unjudged.extend(pages.unjudged.clone());
        if events.len() > self.limit || (events.len() == self.limit && pages.has_next()) {
            events.truncate(self.limit);
            let last = events.last().map(|event| event.sequence);
            return Ok((events, last));
        }
        if events.is_empty() {
            // This fails if the source doesn't exist, or if the token may not search it.
            self.scan(ListQuery::nothing().before, deadline).await?;
        }

        let Some(searched_to) = pages.searched_to else {
            return Ok((events, None));
        };
        let unchecked = self.newest_at(searched_to).await?;
        let last = events.last().map_or(i64::MAX, |event| event.sequence);
        Ok((events, unchecked.map(|newest| last.min(newest + 1))))
    }

    /// The newest event that has arrived at this time or before it.
    async fn newest_at(&self, at: Timestamp) -> Result<Option<i64>> {
        let query = ListQuery {
            before: self.before,
            until: Some(Timestamp(at.0 + Duration::from_micros(1))),
            ..ListQuery::default()
        };
        self.endpoint.first(self.source, query).await
    }
}
