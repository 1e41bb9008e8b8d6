//! Events, with their deliveries.

use super::Inspector;
use crate::client::Pages;
use anyhow::{Context, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hooks_inspector_api::bulk_replay::{BatchResults, BulkReplay, ReplayBatch, ReplayedEvents};
use hooks_inspector_api::events::{
    EventDetail, EventSummary, LiveEventQuery, ReplayResult, ReplayTargets, SearchQuery,
};
use reqwest::{Method, Response};

impl Inspector {
    pub fn search_events(&self, query: &SearchQuery) -> Result<Pages<'_, EventSummary>> {
        self.pages(&["api", "events"], query, "events")
    }

    /// Opens the stream of new events. `after` is the last id of an earlier stream.
    pub async fn live_events(&self, after: Option<&str>) -> Result<Response> {
        let query = LiveEventQuery {
            after: after.map(str::to_owned),
            ..LiveEventQuery::default()
        };
        let url = self.query_url(&["api", "events", "live"], &query)?;
        self.send(self.request(Method::GET, url)?, "live stream")
            .await
    }

    pub async fn event_detail(&self, source: &str, sequence: i64) -> Result<EventDetail> {
        let url = self.url(&["api", "events", source, &sequence.to_string()]);
        self.get(url, &about(source, sequence)).await
    }

    /// Returns an event's body. Downloads it only if it is too large to be part of the event.
    pub async fn event_body(&self, event: &EventDetail) -> Result<Bytes> {
        let about = about(&event.source, event.sequence);
        if let Some(base64) = &event.body {
            let body = STANDARD
                .decode(base64)
                .with_context(|| format!("the body of {about}"))?;
            return Ok(body.into());
        }

        let sequence = event.sequence.to_string();
        let url = self.url(&["api", "events", &event.source, &sequence, "body"]);
        self.download(url, &about).await
    }

    pub async fn replay_batch(&self, request: &BulkReplay) -> Result<ReplayBatch> {
        let url = self.url(&["api", "events", "replay"]);
        self.post(url, request, "such source or subscription").await
    }

    pub async fn replay_results(&self, replayed: &ReplayedEvents) -> Result<BatchResults> {
        let url = self.url(&["api", "events", "replay-results"]);
        self.post(url, replayed, "such source or subscription")
            .await
    }

    pub async fn replay_event(
        &self,
        source: &str,
        sequence: i64,
        targets: &ReplayTargets,
    ) -> Result<ReplayResult> {
        let url = self.url(&["api", "events", source, &sequence.to_string(), "replay"]);
        self.post(url, targets, &about(source, sequence)).await
    }
}

/// Names an event in error messages.
fn about(source: &str, sequence: i64) -> String {
    format!("event {source}/{sequence}")
}
