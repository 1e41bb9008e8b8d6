//! Exports OpenTelemetry spans over OTLP: one for each accepted event and one for each attempt to
//! push it. This is off unless the standard variables, such as `OTEL_EXPORTER_OTLP_ENDPOINT`,
//! select a collector. If the collector is slow, spans are dropped, because the service must not
//! wait for it.

mod context;

pub use context::TraceContext;

use crate::FieldError;
use hooks_telemetry::span_export;
use opentelemetry::trace::{SpanId, SpanKind, Status, TraceFlags};
use opentelemetry::{InstrumentationScope, KeyValue, Value, trace::SpanContext};
use opentelemetry_sdk::trace::{BatchSpanProcessor, SpanData, SpanProcessor};
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;

/// How long a stopping service waits until the collector has accepted the last spans.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);

/// Exports spans. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Spans(Option<Arc<BatchSpanProcessor>>);

/// An operation on an event.
#[derive(Debug)]
pub struct Operation {
    /// The name of its span.
    pub name: String,
    /// When it began.
    pub began: OffsetDateTime,
    /// When it ended.
    pub ended: OffsetDateTime,
    /// The attributes of its span, by name.
    pub attributes: Vec<(&'static str, Value)>,
    /// A short reason if it failed.
    pub failure: Option<&'static str>,
}

impl Spans {
    /// Exports the spans of `service` to the collector in the environment, if there is one. Must be
    /// called in the runtime that sends them.
    ///
    /// # Errors
    /// If an `OTEL_…` variable is invalid or selects an unsupported protocol.
    pub fn from_env(service: &'static str) -> Result<Self, FieldError> {
        let processor = span_export::processor(service, |name| std::env::var(name).ok())?;
        Ok(Self(processor.map(Arc::new)))
    }

    /// Whether there is a collector. If not, callers need not create spans.
    pub fn are_collected(&self) -> bool {
        self.0.is_some()
    }

    /// Records that ingest accepted the event.
    pub fn record_ingest(&self, context: &TraceContext, operation: Operation) {
        self.export(
            context,
            context.ingest_span,
            context.parent,
            SpanKind::Server,
            operation,
        );
    }

    /// Records an attempt to push the event.
    pub fn record_attempt(&self, context: &TraceContext, operation: Operation) {
        let id = SpanId::from_bytes(rand::random());
        self.export(
            context,
            id,
            context.ingest_span,
            SpanKind::Client,
            operation,
        );
    }

    fn export(
        &self,
        context: &TraceContext,
        id: SpanId,
        parent: SpanId,
        kind: SpanKind,
        operation: Operation,
    ) {
        let Some(processor) = &self.0 else {
            return;
        };
        if !context.sampled {
            return;
        }

        processor.on_end(SpanData {
            span_context: SpanContext::new(
                context.trace,
                id,
                TraceFlags::SAMPLED,
                false,
                context.state.clone(),
            ),
            parent_span_id: parent,
            parent_span_is_remote: true,
            span_kind: kind,
            name: operation.name.into(),
            start_time: operation.began.into(),
            end_time: operation.ended.into(),
            attributes: operation
                .attributes
                .into_iter()
                .map(|(key, value)| KeyValue::new(key, value))
                .collect(),
            dropped_attributes_count: 0,
            events: Default::default(),
            links: Default::default(),
            status: operation.failure.map_or(Status::Unset, Status::error),
            instrumentation_scope: InstrumentationScope::builder("hooks")
                .with_version(env!("CARGO_PKG_VERSION"))
                .build(),
        });
    }

    /// Sends the remaining spans and stops.
    pub async fn stop(self) {
        if let Some(processor) = self.0 {
            // This blocks until the exporter's thread has finished, and that thread needs the
            // runtime.
            let flush =
                tokio::task::spawn_blocking(move || processor.shutdown_with_timeout(FLUSH_TIMEOUT));
            if !matches!(flush.await, Ok(Ok(()))) {
                log::warn!("the collector did not accept the last spans");
            }
        }
    }
}
