//! Reads stored events with their content from the subscribe service, in batches.

use super::Endpoint;
use super::stream::Message;
use crate::error::CommandError;
use anyhow::Result;
use hooks_subscribe_api::{ListQuery, Order};
use serde_json::value::RawValue;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The size of the first batch. Batches grow while their events are used quickly.
const MIN_BATCH: i64 = 8;
/// Events that have waited longer are fetched again, because they may have been erased since.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// The events that match a query, oldest first.
pub struct StoredEvents<'a> {
    endpoint: &'a Endpoint,
    source: &'a str,
    /// The query for the events that follow `batch`. `None` if there are none.
    rest: Option<ListQuery>,
    query: ListQuery,
    batch: VecDeque<Message>,
    batch_size: i64,
    fetched_at: Instant,
}

impl<'a> StoredEvents<'a> {
    pub fn new(endpoint: &'a Endpoint, source: &'a str, query: &ListQuery) -> Self {
        let query = ListQuery {
            order: Some(Order::OldestFirst),
            ..query.clone()
        };
        Self {
            endpoint,
            source,
            rest: Some(query.clone()),
            query,
            batch: VecDeque::new(),
            batch_size: MIN_BATCH,
            fetched_at: Instant::now(),
        }
    }

    /// The next event, or `None` at the end.
    pub async fn next(&mut self) -> Result<Option<Message>> {
        if let Some(waiting) = self.batch.front()
            && self.fetched_at.elapsed() > MAX_WAIT
        {
            self.rest = Some(self.query.continue_after(waiting.sequence - 1));
            self.batch.clear();
            self.batch_size = MIN_BATCH;
        }

        while self.batch.is_empty()
            && let Some(query) = self.rest.take()
        {
            self.fetch(query).await?;
        }
        Ok(self.batch.pop_front())
    }

    async fn fetch(&mut self, mut query: ListQuery) -> Result<()> {
        let source = self.source;
        query.limit = Some(self.batch_size);
        let path = ["subscribe", source, "messages"];
        let about = format!("source `{source}`");
        let mut pages = (self.endpoint).pages::<Box<RawValue>>(&path, &query, &about)?;

        for json in pages.next().await?.unwrap_or_default() {
            let message = Message::parse(source, None, json.get()).map_err(|error| {
                CommandError::failed(format!("an event of {source} cannot be read: {error}"))
            })?;
            self.batch.push_back(message);
        }

        self.rest = pages.next_query();
        self.batch_size = (4 * self.batch_size).min(ListQuery::MAX_LIMIT);
        self.fetched_at = Instant::now();
        Ok(())
    }
}
