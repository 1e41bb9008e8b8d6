//! Requests stored events of any age from the subscribe service.

use super::request::DOWNLOAD_TIMEOUT;
use super::stream::{Message, MessageBody};
use super::{Endpoint, Pages};
use crate::error::{CommandError, Exit, ExitExt as _, is_erased};
use crate::ranges::Ranges;
use anyhow::Result;
use bytes::Bytes;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_filter::Filter;
use hooks_subscribe_api::export::{UNREADABLE_HEADER, reopen};
use hooks_subscribe_api::forward::ForwardReport;
use hooks_subscribe_api::{
    CountQuery, EventCount, EventDetail, EventSummary, ListQuery, Order, SourceList,
};
use reqwest::Method;
use reqwest::header::LINK;
use serde_json::value::RawValue;
use std::ops::RangeInclusive;

/// How many events to request per page, unless a query needs fewer.
const MAX_PAGE_EVENTS: i64 = ListQuery::MAX_LIMIT;
/// A restore or a failover skips at least this many sequence numbers (`raise_heads` in the schema).
pub(super) const MIN_GAP: i64 = 1_000_000;

/// A part of an export.
#[derive(Debug)]
pub struct ExportPage {
    /// The events as JSON lines. The last line lacks its JSON member `last` and its line break,
    /// because only the caller knows whether more events follow. `None` if no event of this page
    /// matches.
    pub open_lines: Option<Bytes>,
    pub next: Option<ListQuery>,
    /// The events that are left out, because a condition cannot read them.
    pub unjudged: Vec<String>,
}

/// The query for the events with these numbers, oldest first.
pub fn range_query(range: &RangeInclusive<i64>) -> ListQuery {
    ListQuery {
        after: Some(range.start() - 1),
        before: range.end().checked_add(1),
        order: Some(Order::OldestFirst),
        ..ListQuery::default()
    }
}

/// The queries that together list the events with these numbers, oldest first. Scattered numbers
/// share a query.
pub fn number_queries(numbers: &Ranges) -> Vec<ListQuery> {
    let mut queries: Vec<ListQuery> = Vec::new();
    for range in numbers.iter() {
        if range.end() - range.start() >= ListQuery::MAX_SEQUENCES as i64 {
            queries.push(range_query(range));
            continue;
        }

        for number in range.clone() {
            match queries.last_mut().and_then(|last| last.sequences.as_mut()) {
                Some(chosen) if chosen.len() < ListQuery::MAX_SEQUENCES => chosen.push(number),
                _ => queries.push(ListQuery {
                    sequences: Some(vec![number]),
                    order: Some(Order::OldestFirst),
                    ..ListQuery::default()
                }),
            }
        }
    }
    queries
}

impl Endpoint {
    /// How many events of a source follow `after`. Sequences are consecutive unless a restore or a
    /// failover has left a gap, so this asks the service only if the distance could include a gap.
    pub async fn count(&self, source: &str, after: i64, newest: i64) -> i64 {
        let distance = newest - after;
        if distance < MIN_GAP {
            return distance;
        }
        self.request_count(source, after).await.unwrap_or(distance)
    }

    async fn request_count(&self, source: &str, after: i64) -> Result<i64> {
        let query = CountQuery { since: Some(after) };
        let url = self.query_url(&["subscribe", source, "count"], &query)?;
        let response: EventCount = self.get(url, source).await?;
        Ok(response.count)
    }

    /// Reports the responses of a forwarder's target to the service.
    pub async fn report(&self, source: &str, report: &ForwardReport) -> Result<()> {
        self.post_expecting_no_content(self.url(&["subscribe", source, "results"]), report, source)
            .await
    }

    /// The sources that the token can read.
    pub async fn sources(&self) -> Result<Vec<String>> {
        let url = self.url(&["subscribe"]);
        let SourceList { sources } = self.get(url, "list of sources").await?;
        Ok(sources)
    }

    /// Returns the sources that a list or an export covers by default.
    ///
    /// As in the console, this includes removed sources, but not `hooks.system`.
    pub async fn searched_sources(&self) -> Result<Vec<String>> {
        let url = self.query_url(&["subscribe"], &[("removed", "1")])?;
        let SourceList { mut sources } = self.get(url, "list of sources").await?;
        if sources.is_empty() {
            return Err(CommandError::rejected(
                "the token may read no source; use one with a source in its scopes",
            )
            .into());
        }

        sources.retain(|source| source != SYSTEM_SOURCE);
        Ok(sources)
    }

    /// The sequence of the newest event, or 0 if the source is empty.
    pub async fn newest(&self, source: &str) -> Result<i64> {
        let sequence = self.first(source, ListQuery::default()).await?;
        Ok(sequence.unwrap_or(0))
    }

    /// The first and the last stored event in a range that match the filter.
    pub async fn stored_range(
        &self,
        source: &str,
        range: &RangeInclusive<i64>,
        filter: Option<&Filter>,
    ) -> Result<Option<RangeInclusive<i64>>> {
        let query = ListQuery {
            filter: filter.map(Filter::to_string),
            ..range_query(range)
        };
        self.ends(source, &query).await
    }

    /// The oldest and the newest event in the list that the query describes.
    pub async fn ends(
        &self,
        source: &str,
        query: &ListQuery,
    ) -> Result<Option<RangeInclusive<i64>>> {
        let ordered = |order| ListQuery {
            order: Some(order),
            ..query.clone()
        };

        let first = self.first(source, ordered(Order::OldestFirst)).await?;
        let last = self.first(source, ordered(Order::NewestFirst)).await?;
        match (first, last) {
            (Some(first), Some(last)) => Ok(Some(first..=last)),
            _ => Ok(None),
        }
    }

    /// The sequence of the first event in the list that the query describes.
    pub async fn first(&self, source: &str, query: ListQuery) -> Result<Option<i64>> {
        let query = ListQuery {
            limit: Some(1),
            ..query
        };
        let (events, _) = self.event_pages(source, &query)?.take(1).await?;
        Ok(events.first().map(|event| event.sequence))
    }

    pub fn event_pages(&self, source: &str, query: &ListQuery) -> Result<Pages<'_, EventSummary>> {
        let limit = query.limit.unwrap_or(MAX_PAGE_EVENTS).min(MAX_PAGE_EVENTS);
        let query = ListQuery {
            limit: Some(limit),
            ..query.clone()
        };
        self.pages(
            &["subscribe", source, "events"],
            &query,
            &format!("source `{source}`"),
        )
    }

    pub async fn export_page(&self, source: &str, query: &ListQuery) -> Result<ExportPage> {
        let url = self.query_url(&["subscribe", source, "export"], query)?;
        let request = self.request(Method::GET, url)?.timeout(DOWNLOAD_TIMEOUT);
        let response = self.send(request, &format!("source `{source}`")).await?;

        let unexpected = || self.unexpected_response("it is not a page of an export");
        let next = match next_export_query(&response) {
            Some(query) => Some(serde_html_form::from_str(query).map_err(|_| unexpected())?),
            None => None,
        };

        let names = response.headers().get(UNREADABLE_HEADER);
        let names = names.and_then(|names| names.to_str().ok());
        let unjudged = names.into_iter().flat_map(|names| names.split(", "));
        let unjudged = unjudged.map(str::to_owned).collect();

        let lines = self.bytes(response).await?;
        if lines.is_empty() {
            return Ok(ExportPage {
                open_lines: None,
                next,
                unjudged,
            });
        }

        let open = reopen(&lines).ok_or_else(unexpected)?;
        Ok(ExportPage {
            open_lines: Some(lines.slice_ref(open)),
            next,
            unjudged,
        })
    }

    /// Fetches an event in two forms: as the stream has it, and with its deliveries and duplicates.
    pub async fn event(
        &self,
        source: &str,
        sequence: i64,
    ) -> Result<(Message, EventDetail<'static>)> {
        let about = format!("event {source}/{sequence}");
        let url = self.url(&["subscribe", source, "events", &sequence.to_string()]);
        let json: Box<RawValue> = self.get(url, &about).await?;

        let unreadable =
            |error: String| CommandError::failed(format!("{about} cannot be read: {error}"));
        let message =
            Message::parse(source, None, json.get()).map_err(|error| unreadable(error.message))?;
        let detail =
            serde_json::from_str(json.get()).map_err(|error| unreadable(error.to_string()))?;
        Ok((message, detail))
    }

    /// Whether an event was erased. Lists leave such events out.
    pub async fn is_erased(&self, source: &str, sequence: i64) -> Result<bool> {
        match self.event(source, sequence).await {
            Ok(_) => Ok(false),
            Err(error) if error.is_exit(Exit::NotFound) => Ok(is_erased(&error)),
            Err(error) => Err(error),
        }
    }

    /// The body of an event. Fails if it does not match its hash.
    pub async fn body(&self, message: &Message) -> Result<Bytes> {
        let body = match &message.body {
            MessageBody::Inline(bytes) => bytes.clone(),
            MessageBody::Reference { path, .. } => {
                let about = format!("body of event {}/{}", message.source, message.sequence);
                let segments: Vec<&str> = path
                    .split('/')
                    .filter(|segment| !segment.is_empty())
                    .collect();
                self.download(self.url(&segments), &about).await?
            }
        };

        message
            .check_body(&body)
            .map_err(|error| CommandError::failed(error.message))?;
        Ok(body)
    }
}

/// Finds the query of an export's next page in the `Link` headers. A proxy may add other links.
fn next_export_query(response: &reqwest::Response) -> Option<&str> {
    response.headers().get_all(LINK).iter().find_map(|link| {
        let (_, rest) = link.to_str().ok()?.split_once("/export?")?;
        let (query, _) = rest.split_once('>')?;
        Some(query)
    })
}
