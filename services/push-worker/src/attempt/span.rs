//! Exports a span for each attempt (docs/operate/monitoring.md).

use crate::attempt::job::Job;
use crate::work::result::AttemptResult;
use hooks_core::service::spans::{Operation, Spans, TraceContext};
use std::time::Duration;
use time::OffsetDateTime;

/// Exports the span of an attempt that has just ended.
pub fn export(
    spans: &Spans,
    job: &Job,
    result: &AttemptResult,
    ended: OffsetDateTime,
    duration: Duration,
) {
    if !spans.are_collected() {
        return;
    }

    let event = &job.fetched.event;
    let subscription = job.claim.subscription.as_str().to_owned();
    let number = i64::from(job.claim.attempts.saturating_add(1));
    let outcome = result.outcome.as_str();

    let mut attributes = vec![
        ("hooks.source", event.source.clone().into()),
        ("hooks.event_id", event.event_id.clone().into()),
        ("hooks.sequence", event.sequence.into()),
        ("hooks.subscription", subscription.into()),
        ("hooks.delivery", job.claim.id.as_str().to_owned().into()),
        ("hooks.attempt", number.into()),
        ("hooks.outcome", outcome.into()),
    ];
    if let Some(status) = result.status {
        attributes.push(("http.response.status_code", i64::from(status).into()));
    }

    let operation = Operation {
        name: format!("push {}", event.source),
        began: ended - duration,
        ended,
        attributes,
        failure: if result.is_success() {
            None
        } else {
            Some(outcome)
        },
    };
    spans.record_attempt(
        &TraceContext::new(&event.event_id, &event.headers),
        operation,
    );
}
