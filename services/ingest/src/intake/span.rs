//! The trace span of an accepted request (docs/operate/monitoring.md). Unverified requests
//! create no span, so that unauthenticated clients can neither flood the collector nor choose its
//! trace ids.

use crate::store::event::NewEvent;
use crate::writer::StoreOutcome;
use hooks_core::event::decode_headers;
use hooks_core::service::spans::{Operation, Spans, TraceContext};
use std::sync::Arc;
use time::OffsetDateTime;

/// The span of a request whose event is being stored.
pub struct IngestSpan {
    context: TraceContext,
    source: Arc<str>,
    event_id: String,
    event_type: Option<String>,
    began: OffsetDateTime,
}

impl IngestSpan {
    /// Starts the span of an event. Returns `None` if no spans are collected.
    pub fn begin(spans: &Spans, event: &NewEvent, began: OffsetDateTime) -> Option<Self> {
        if !spans.are_collected() {
            return None;
        }

        Some(Self {
            context: TraceContext::new(&event.event_id, &decode_headers(&event.headers)),
            source: event.source.clone(),
            event_id: event.event_id.clone(),
            event_type: event.event_type.clone(),
            began,
        })
    }

    /// Ends the span, and hands it to the collector.
    pub fn end(self, spans: &Spans, outcome: &StoreOutcome, ended: OffsetDateTime) {
        let mut attributes = vec![
            ("hooks.source", self.source.to_string().into()),
            ("hooks.outcome", outcome.label().into()),
        ];
        let mut failure = None;

        match *outcome {
            StoreOutcome::Stored { sequence } => {
                attributes.push(("hooks.event_id", self.event_id.into()));
                attributes.push(("hooks.sequence", sequence.into()));
            }
            // The event id is left out, because the original event was stored under a different id.
            StoreOutcome::Duplicate { sequence } => {
                attributes.push(("hooks.sequence", sequence.into()));
            }
            StoreOutcome::NotStorable | StoreOutcome::Unavailable => {
                failure = Some(outcome.label());
            }
        }
        if let Some(event_type) = self.event_type {
            attributes.push(("hooks.event_type", event_type.into()));
        }

        let operation = Operation {
            name: format!("ingest {}", self.source),
            began: self.began,
            ended,
            attributes,
            failure,
        };
        spans.record_ingest(&self.context, operation);
    }
}
