//! The last step of `/ingest` and `/publish`: turns a result into a response, and records the
//! requests that were not accepted.

use crate::http::error::IngestError;
use crate::intake::request::{IncomingRequest, content_length};
use crate::intake::state::Ingest;
use crate::side_tasks::rejected::RejectionCause;
use crate::sources::ReadySource;
use crate::sources::senders::ApparentSender;
use actix_web::http::header::{HeaderName, HeaderValue};
use actix_web::web::Bytes;
use actix_web::{HttpRequest, HttpResponse};
use hooks_core::event::{SAMPLE_HEADER, ids};
use hooks_core::service::logging::target;
use hooks_core::timing::clock::Clock;
use hooks_telemetry::log_limit::LogLimit;
use log::Level;
use std::sync::Arc;

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// The `source` label of requests for unknown sources. Their names are not used, because anybody
/// could then create any number of metric series.
const UNKNOWN_SOURCE_LABEL: &str = "";

pub(super) static REJECTED_LINES: LogLimit = LogLimit::new("rejected requests", Level::Warn);
static UNKNOWN_SOURCE_LINES: LogLimit = LogLimit::new("requests for unknown sources", Level::Warn);

fn request_id(request: &HttpRequest, clock: &Clock) -> String {
    let sender_id = request
        .headers()
        .get(&REQUEST_ID)
        .map(HeaderValue::as_bytes);
    ids::request_id_or_new(sender_id, clock.now())
}

impl Ingest {
    /// Completes a response. Logs, counts and records the request if it was not accepted.
    pub fn respond(
        &self,
        request: &HttpRequest,
        name: &str,
        raw_head: Option<&[u8]>,
        result: Result<HttpResponse, IngestError>,
    ) -> HttpResponse {
        let id = request_id(request, &self.clock);
        let mut response = match result {
            Ok(response) => response,
            Err(error) => self.reject(request, name, raw_head, &error, &id),
        };

        if let Ok(value) = HeaderValue::from_str(&id) {
            response.headers_mut().insert(REQUEST_ID, value);
        }
        response
    }

    /// Records and logs a request that was not accepted, and returns its response.
    fn reject(
        &self,
        request: &HttpRequest,
        name: &str,
        raw_head: Option<&[u8]>,
        error: &IngestError,
        request_id: &str,
    ) -> HttpResponse {
        let counts = &self.side_tasks.rejection_counts;
        match self.sources.find(name) {
            Ok(source) => self.record_with_advice(request, &source, raw_head, error),
            Err(IngestError::InvalidSource(name)) => {
                let sender = if request.headers().contains_key(SAMPLE_HEADER) {
                    ApparentSender::Stray
                } else {
                    ApparentSender::Unknown
                };
                counts.add_rejected(&name, sender, error.status().as_u16(), error.label());
            }
            Err(IngestError::SourcesNotLoaded) => {
                return self.count_and_respond(UNKNOWN_SOURCE_LABEL, error);
            }
            Err(_) => {
                let printable_name = counts.add_unknown(name);
                log::log!(UNKNOWN_SOURCE_LINES.level(), reason = error.label(), request_id;
                    "request for unknown source {printable_name:?}");
                return self.count_and_respond(UNKNOWN_SOURCE_LABEL, error);
            }
        }

        log::log!(target: target::REJECTED, REJECTED_LINES.level_for(name),
            source = name, reason = error.label(), detail:% = error.detail(), request_id;
            "request not accepted");
        self.count_and_respond(name, error)
    }

    /// Lists the request among the rejected ones, if its error comes with advice.
    fn record_with_advice(
        &self,
        request: &HttpRequest,
        source: &Arc<ReadySource>,
        raw_head: Option<&[u8]>,
        error: &IngestError,
    ) {
        let is_limit_lowered = source.body_limit < source.configured_body_limit;
        let Some(advice) = error.advice(is_limit_lowered) else {
            return;
        };

        let cause = RejectionCause::Known {
            label: error.label(),
            status: error.status().as_u16(),
            advice,
        };
        self.side_tasks
            .count_rejected(source, request.headers(), &cause);

        let copy_request =
            || IncomingRequest::new(request, Bytes::new(), self.sender(request)).copy(raw_head);
        let length = content_length(request).unwrap_or(0) as usize;
        self.side_tasks
            .record_rejected(source, cause, copy_request, length, self.clock.now());
    }

    fn count_and_respond(&self, source: &str, error: &IngestError) -> HttpResponse {
        self.metrics.count(source, error.label(), &self.budget);
        error.response()
    }
}
