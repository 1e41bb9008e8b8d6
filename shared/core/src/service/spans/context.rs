//! The position of an event in a trace.

use crate::event::header;
use hooks_verify::Header;
use opentelemetry::Context;
use opentelemetry::propagation::TextMapPropagator;
use opentelemetry::trace::{SpanContext, SpanId, TraceContextExt, TraceId, TraceState};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use sha2::{Digest, Sha256};
use std::collections::HashMap;

/// The trace of an event: the provider's, if it sent a W3C `traceparent`, otherwise a new one. The
/// relay derives its trace and span ids from the event id. All services therefore compute the same
/// ids without storing or exchanging them.
#[derive(Debug, Clone, PartialEq)]
pub struct TraceContext {
    pub(super) trace: TraceId,
    /// The provider's span, or the invalid id if the trace begins here.
    pub(super) parent: SpanId,
    /// The span in which ingest accepted the event.
    pub(super) ingest_span: SpanId,
    pub(super) state: TraceState,
    /// False if the provider does not record this trace.
    pub(super) sampled: bool,
}

impl TraceContext {
    /// Finds the trace of an event. Ignores a `traceparent` that is invalid or occurs twice.
    pub fn new(event_id: &str, headers: &[Header]) -> Self {
        let digest: [u8; 32] = Sha256::digest(event_id.as_bytes()).into();
        let (trace, rest) = digest.split_at(16);
        let ingest_span = SpanId::from_bytes(first_bytes(rest));

        match provider_span(headers) {
            Some(span) => Self {
                trace: span.trace_id(),
                parent: span.span_id(),
                ingest_span,
                state: span.trace_state().clone(),
                sampled: span.is_sampled(),
            },
            None => Self {
                trace: TraceId::from_bytes(first_bytes(trace)),
                parent: SpanId::INVALID,
                ingest_span,
                state: TraceState::NONE,
                sampled: true,
            },
        }
    }
}

fn first_bytes<const N: usize>(bytes: &[u8]) -> [u8; N] {
    std::array::from_fn(|at| bytes[at])
}

/// Reads the provider's span (W3C Trace Context, sections 3.2 and 3.3).
fn provider_span(headers: &[Header]) -> Option<SpanContext> {
    const PARENT: &str = "traceparent";

    let parents = headers
        .iter()
        .filter(|(name, _)| name.eq_ignore_ascii_case(PARENT.as_bytes()));
    if parents.count() != 1 {
        return None;
    }

    let mut carrier = HashMap::new();
    for name in [PARENT, "tracestate"] {
        if let Some(Ok(value)) = header(headers, name).map(std::str::from_utf8) {
            carrier.insert(name.to_owned(), value.trim().to_owned());
        }
    }

    let context = TraceContextPropagator::new().extract_with_context(&Context::new(), &carrier);
    let span = context.span().span_context().clone();
    span.is_valid().then_some(span)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    fn headers(pairs: &[(&str, &str)]) -> Vec<Header> {
        pairs
            .iter()
            .map(|(name, value)| (name.as_bytes().to_vec(), value.as_bytes().to_vec()))
            .collect()
    }

    #[test]
    fn provider_trace_is_continued_whatever_the_case_of_its_header() {
        let context = TraceContext::new(
            "evt_1",
            &headers(&[("TraceParent", PARENT), ("tracestate", "a=1")]),
        );

        assert_eq!(
            context.trace.to_string(),
            "0af7651916cd43dd8448eb211c80319c"
        );
        assert_eq!(context.parent.to_string(), "b7ad6b7169203331");
        assert_eq!(context.state.header(), "a=1");
        assert!(context.sampled);

        let unsampled = PARENT.replace("-01", "-00");
        assert!(!TraceContext::new("evt_1", &headers(&[("traceparent", &unsampled)])).sampled);
    }

    #[test]
    fn event_without_valid_traceparent_has_a_trace_derived_from_its_id() {
        let derived = TraceContext::new("evt_1", &[]);
        assert_eq!(
            derived,
            TraceContext::new("evt_1", &headers(&[("Host", "relay.example")]))
        );
        assert_ne!(derived.trace, TraceContext::new("evt_2", &[]).trace);
        assert_ne!(
            derived.ingest_span,
            TraceContext::new("evt_2", &[]).ingest_span
        );
        assert_eq!(derived.parent, SpanId::INVALID);
        assert!(derived.sampled);

        let zeros = "00-00000000000000000000000000000000-b7ad6b7169203331-01";
        for bad in [
            "",
            "nonsense",
            zeros,
            &PARENT[..52],
            "ff-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
        ] {
            assert_eq!(
                TraceContext::new("evt_1", &headers(&[("traceparent", bad)])),
                derived,
                "{bad}"
            );
        }

        assert_eq!(
            TraceContext::new(
                "evt_1",
                &headers(&[("traceparent", PARENT), ("traceparent", PARENT)])
            ),
            derived
        );
        assert_eq!(
            TraceContext::new("evt_1", &[(b"traceparent".to_vec(), vec![0xff])]),
            derived
        );
    }
}
