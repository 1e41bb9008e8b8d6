//! Error responses to senders: a status and one line of plain text.

use crate::body::BodyError;
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{ALLOW, RETRY_AFTER, WWW_AUTHENTICATE};
use hooks_verify::Reason;

#[derive(Debug, thiserror::Error)]
pub enum IngestError {
    #[error("unknown source")]
    UnknownSource,
    #[error("method not allowed")]
    MethodNotAllowed { allow: String },
    #[error("request body too large: this source takes at most {limit} bytes")]
    TooLarge { limit: u64 },
    #[error("the request body could not be read")]
    BrokenBody,
    #[error("the request body took too long")]
    TooSlow,
    #[error("no room for this request, send it again")]
    NoRoom,
    /// The verification scheme decides the status.
    #[error("{}", .reason.word())]
    Refused { reason: Reason, status: u16, detail: String },
    #[error("send a publish token: `Authorization: Bearer hk_…`")]
    NoToken,
    #[error("this token cannot publish to this source")]
    OtherToken,
    /// The text says what is wrong with a published event. It can quote the body, so it is not logged.
    #[error("{0}")]
    BadEvent(String),
    #[error("not stored: the database refuses this event")]
    NotStorable,
    #[error("not known to be stored, send it again")]
    Unavailable,
}

impl IngestError {
    /// The `outcome` label in the metrics and the `reason` in the log.
    pub fn word(&self) -> &'static str {
        match self {
            IngestError::UnknownSource => "unknown_source",
            IngestError::MethodNotAllowed { .. } => "method_not_allowed",
            IngestError::TooLarge { .. } => "too_large",
            IngestError::BrokenBody => "broken_body",
            IngestError::TooSlow => "too_slow",
            IngestError::NoRoom => "no_room",
            IngestError::Refused { reason, .. } => reason.word(),
            IngestError::NoToken => "no_token",
            IngestError::OtherToken => "other_token",
            IngestError::BadEvent(_) => "bad_event",
            IngestError::NotStorable => "not_storable",
            IngestError::Unavailable => "unavailable",
        }
    }

    /// Details for the log. Never contains a value that could be secret.
    pub fn detail(&self) -> &str {
        match self {
            IngestError::Refused { detail, .. } => detail,
            other => other.word(),
        }
    }

    pub fn response(&self) -> HttpResponse {
        let status = match self {
            IngestError::UnknownSource => StatusCode::NOT_FOUND,
            IngestError::MethodNotAllowed { .. } => StatusCode::METHOD_NOT_ALLOWED,
            IngestError::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
            IngestError::BrokenBody | IngestError::BadEvent(_) => StatusCode::BAD_REQUEST,
            IngestError::NoToken => StatusCode::UNAUTHORIZED,
            IngestError::OtherToken => StatusCode::FORBIDDEN,
            IngestError::TooSlow => StatusCode::REQUEST_TIMEOUT,
            IngestError::Refused { status, .. } => {
                StatusCode::from_u16(*status).unwrap_or(StatusCode::UNAUTHORIZED)
            }
            IngestError::NotStorable => StatusCode::INTERNAL_SERVER_ERROR,
            IngestError::NoRoom | IngestError::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        };
        let mut response = HttpResponse::build(status);
        response
            .content_type("text/plain; charset=utf-8")
            .insert_header(("X-Content-Type-Options", "nosniff"));
        match self {
            IngestError::MethodNotAllowed { allow } => {
                response.insert_header((ALLOW, allow.as_str()));
            }
            IngestError::NoToken => {
                response.insert_header((WWW_AUTHENTICATE, "Bearer"));
            }
            IngestError::Unavailable => {
                response.insert_header((RETRY_AFTER, "5"));
            }
            IngestError::Refused { status: 503, .. } => {
                response.insert_header((RETRY_AFTER, "60"));
            }
            IngestError::NoRoom => {
                response.insert_header((RETRY_AFTER, "5")).force_close();
            }
            // The rest of the body was not read, so the connection cannot be reused.
            IngestError::TooLarge { .. } | IngestError::BrokenBody | IngestError::TooSlow => {
                response.force_close();
            }
            _ => {}
        }
        response.body(format!("{self}\n"))
    }
}

impl From<BodyError> for IngestError {
    fn from(error: BodyError) -> Self {
        match error {
            BodyError::TooLarge { limit } => IngestError::TooLarge { limit },
            BodyError::Cut => IngestError::NoRoom,
            BodyError::TooSlow => IngestError::TooSlow,
            BodyError::Broken(reason) => {
                log::debug!("cannot read a request body: {reason}");
                IngestError::BrokenBody
            }
        }
    }
}
