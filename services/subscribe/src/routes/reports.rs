//! `POST /subscribe/{source}/results`, with which a forwarder reports how its target has responded.
//! This is the only route that reads a request body (docs/design/codebase.md#forward-results).

use super::auth;
use super::input::RequestContext;
use crate::error::RequestError;
use crate::store;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use hooks_core::FieldError;
use hooks_server::admission::RequestKind;
use hooks_subscribe_api::forward::{
    ForwardReport, MAX_REPORT_BYTES, TARGET_HEADER, WANTED_HEADER, WantedReports, check_origin,
};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};
use uuid::Uuid;

/// How long to wait for the body of a report, and then for the permit to store it.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// How many reports a client may send in a second. One forwarder sends up to four.
const MAX_REPORTS_PER_SECOND: u32 = 20;

/// Decides what forwarders should report, and limits the load that their reports cause.
#[derive(Debug)]
pub struct ReportPolicy {
    stores_responses: AtomicBool,
    /// When the current second began, and how many reports each client has sent in it.
    recent: Mutex<(Instant, HashMap<Uuid, u32>)>,
    /// Reports use at most one database connection, so that they never delay a stream.
    connection: Semaphore,
}

impl ReportPolicy {
    pub fn new(stores_responses: bool) -> Self {
        Self {
            stores_responses: AtomicBool::new(stores_responses),
            recent: Mutex::new((Instant::now(), HashMap::new())),
            connection: Semaphore::new(1),
        }
    }

    pub fn set_stores_responses(&self, stores_responses: bool) {
        self.stores_responses
            .store(stores_responses, Ordering::Relaxed);
    }

    fn wanted(&self) -> WantedReports {
        if self.stores_responses.load(Ordering::Relaxed) {
            WantedReports::Responses
        } else {
            WantedReports::Results
        }
    }

    /// Adds the response header that tells a forwarder what to report, when it opens its stream.
    pub(super) fn request_reports(&self, headers: &mut HeaderMap) {
        let wanted = HeaderValue::from_static(self.wanted().as_str());
        headers.insert(HeaderName::from_static(WANTED_HEADER), wanted);
    }

    /// Counts a report, and fails if the client has exceeded its limit for this second.
    fn count(&self, client: Uuid) -> Result<(), RequestError> {
        let (second_started_at, counts) = &mut *self.recent.lock();
        if second_started_at.elapsed() >= Duration::from_secs(1) {
            *second_started_at = Instant::now();
            counts.clear();
        }

        let count = counts.entry(client).or_default();
        *count += 1;
        if *count > MAX_REPORTS_PER_SECOND {
            return Err(RequestError::TooManyReports);
        }
        Ok(())
    }
}

/// The origin to which a forwarder sends events, from the request that opens its stream. None for
/// any other client.
pub(super) fn forward_target(request: &HttpRequest) -> Result<Option<String>, FieldError> {
    let Some(value) = request.headers().get(TARGET_HEADER) else {
        return Ok(None);
    };

    let target = value.to_str().unwrap_or_default();
    check_origin(target).map_err(|error| error.within("X-Hooks-Forward"))?;
    Ok(Some(target.to_owned()))
}

pub(super) async fn record(
    context: RequestContext,
    body: Payload,
) -> Result<HttpResponse, RequestError> {
    let service = &context.service;
    let source = context.source().to_owned();
    let token =
        auth::authorize(&context, std::slice::from_ref(&source), RequestKind::Other).await?;
    service.reports.count(token.client_id)?;
    service
        .hub
        .find(&source)
        .await?
        .ok_or(RequestError::UnknownSource)?;

    let mut report = read_report(body).await?;
    let stores_responses = service.reports.wanted() == WantedReports::Responses;
    for result in &mut report.results {
        let text = result
            .response
            .take()
            .filter(|_| stores_responses && result.is_error_response());
        // PostgreSQL rejects text with NUL.
        result.response = text.map(|text| text.replace('\0', ""));
    }

    let waiting = timeout(REPORT_TIMEOUT, service.reports.connection.acquire());
    let _permit = waiting.await.map_err(|_| RequestError::TooManyReports)?;
    let recording = service.database.run(async move |connection| {
        store::record_forward_results(&connection, token.id, &source, &report).await
    });
    recording.await?;
    Ok(HttpResponse::NoContent().finish())
}

async fn read_report(body: Payload) -> Result<ForwardReport, RequestError> {
    let invalid = |message: &str| RequestError::InvalidReport(message.to_owned().into());

    let bytes = match timeout(REPORT_TIMEOUT, body.to_bytes_limited(MAX_REPORT_BYTES)).await {
        Ok(Ok(Ok(bytes))) => bytes,
        Ok(Err(_)) => return Err(RequestError::ReportTooLarge),
        Ok(Ok(Err(_))) | Err(_) => return Err(invalid("the body did not arrive in time")),
    };

    // The parser's message can quote a value, so report only the position of the error.
    let report: ForwardReport = serde_json::from_slice(&bytes).map_err(|error| {
        invalid(&format!(
            "unexpected JSON in line {}, column {}",
            error.line(),
            error.column()
        ))
    })?;
    report.check().map_err(RequestError::InvalidReport)?;
    Ok(report)
}
