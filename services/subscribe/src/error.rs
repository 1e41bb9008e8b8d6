//! The reasons for rejecting a request, with their status codes and texts.

use crate::cursor::CursorError;
use actix_web::http::StatusCode;
use actix_web::http::header;
use actix_web::{HttpResponse, ResponseError};
use hooks_core::FieldError;
use hooks_postgres::{FailureKind, StoreError};
use hooks_subscribe_api::forward::MAX_REPORT_BYTES;

/// `Retry-After` of a 503, in seconds.
const RETRY_AFTER_SECONDS: &str = "2";

/// Why a request was rejected. The text is the response body, which existing clients print.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    #[error("unknown source")]
    UnknownSource,
    /// One of several requested sources does not exist.
    #[error("unknown source `{0}`")]
    UnknownNamedSource(String),
    #[error("unauthorized")]
    Unauthorized,
    #[error("forbidden")]
    Forbidden,
    /// The token may not read one of several requested sources.
    #[error("forbidden: the token lacks the scope `{0}`")]
    LacksScope(String),
    #[error(
        "forbidden: the events of `{0}` have their credential in the body, so ask an administrator \
         for a token that also has the scope `credentials`"
    )]
    CredentialInBody(String),
    #[error("invalid cursor: {0}")]
    InvalidCursor(#[from] CursorError),
    #[error("invalid query: {0}")]
    InvalidQuery(#[from] FieldError),
    #[error("invalid query: {0}")]
    InvalidFilter(#[from] hooks_filter::FilterErrors),
    #[error("invalid report: {0}")]
    InvalidReport(FieldError),
    #[error("a report has at most {} KiB", MAX_REPORT_BYTES >> 10)]
    ReportTooLarge,
    #[error("too many reports")]
    TooManyReports,
    #[error("unknown event")]
    UnknownEvent,
    #[error("the event was erased")]
    ErasedEvent,
    #[error("not found")]
    NotFound,
    #[error("method not allowed")]
    MethodNotAllowed,
    #[error("{}", describe_store_error(.0))]
    Unavailable(#[from] StoreError),
    #[error("stopping, try again")]
    Stopping,
    #[error("too many connections, try again")]
    TooManyConnections,
    #[error("other downloads use the memory for large responses, try again")]
    TooManyDownloads,
}

/// Tells a time limit from an outage, without the details of the database's error.
fn describe_store_error(error: &StoreError) -> &'static str {
    match (error, error.failure()) {
        (_, FailureKind::Cancelled) => {
            "the request took longer than its time limit, try again later or ask for less"
        }
        (StoreError::Busy, _) | (_, FailureKind::Contended) => {
            "the database is slow or busy, try again"
        }
        _ => "the database cannot be reached, try again",
    }
}

impl ResponseError for RequestError {
    fn status_code(&self) -> StatusCode {
        match self {
            RequestError::UnknownSource
            | RequestError::UnknownNamedSource(_)
            | RequestError::UnknownEvent
            | RequestError::NotFound => StatusCode::NOT_FOUND,
            RequestError::ErasedEvent => StatusCode::GONE,
            RequestError::Unauthorized => StatusCode::UNAUTHORIZED,
            RequestError::Forbidden
            | RequestError::LacksScope(_)
            | RequestError::CredentialInBody(_) => StatusCode::FORBIDDEN,
            RequestError::InvalidCursor(_)
            | RequestError::InvalidQuery(_)
            | RequestError::InvalidFilter(_)
            | RequestError::InvalidReport(_) => StatusCode::BAD_REQUEST,
            RequestError::ReportTooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            RequestError::TooManyReports => StatusCode::TOO_MANY_REQUESTS,
            RequestError::MethodNotAllowed => StatusCode::METHOD_NOT_ALLOWED,
            RequestError::Unavailable(_)
            | RequestError::Stopping
            | RequestError::TooManyConnections
            | RequestError::TooManyDownloads => StatusCode::SERVICE_UNAVAILABLE,
        }
    }

    fn error_response(&self) -> HttpResponse {
        let mut response = HttpResponse::build(self.status_code());
        response.content_type("text/plain; charset=utf-8");

        match self {
            RequestError::Unauthorized => {
                response.insert_header((header::WWW_AUTHENTICATE, "Bearer"));
            }
            RequestError::MethodNotAllowed => {
                response.insert_header((header::ALLOW, "GET"));
            }
            RequestError::Unavailable(_)
            | RequestError::Stopping
            | RequestError::TooManyConnections
            | RequestError::TooManyDownloads => {
                response.insert_header((header::RETRY_AFTER, RETRY_AFTER_SECONDS));
            }
            _ => {}
        }

        response.body(format!("{self}\n"))
    }
}
