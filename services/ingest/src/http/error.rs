//! Error responses to senders: a status and one line of plain text.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{ALLOW, RETRY_AFTER, WWW_AUTHENTICATE};
use hooks_core::FieldError;
use hooks_ingest_api::config::MAX_BODY_SIZE_ADVICE;
use hooks_server::budget::OutOfMemory;
use hooks_telemetry::logging::printable;
use hooks_verify::Reason;
use std::sync::Arc;

/// The maximum length of an invalid event's error in the list of rejected requests.
const MAX_ERROR_CHARACTERS: usize = 300;
/// `Retry-After` for problems that usually end by themselves, in seconds.
const SHORT_RETRY_SECONDS: &str = "5";
/// `Retry-After` for problems that an operator or the provider must fix, in seconds.
const LONG_RETRY_SECONDS: &str = "60";

/// Why a request was not accepted. Its text is the body of the response.
#[derive(Debug, thiserror::Error)]
pub enum IngestError {
    #[error("unknown source")]
    UnknownSource,
    /// The name is not in hooks.yaml, but may belong to a managed source.
    #[error("the sources are not loaded yet, send it again")]
    SourcesNotLoaded,
    /// The source with this name cannot be compiled. Only operators see the reason.
    #[error("this source is misconfigured, send it again later")]
    InvalidSource(Arc<str>),
    #[error("this source has no secret yet, send it again later")]
    NeedsSecret,
    #[error("method not allowed")]
    MethodNotAllowed {
        allow: String,
        purpose: RequestPurpose,
    },
    #[error("request body too large: this source takes at most {limit} bytes")]
    TooLarge { limit: u64 },
    #[error("the request body could not be read")]
    BrokenBody,
    #[error("the request body took too long")]
    TooSlow,
    #[error("not enough memory for this request, send it again")]
    NoCapacity,
    /// Verification failed. The source's scheme decides the status.
    #[error("{}", .reason.as_str())]
    Rejected {
        reason: Reason,
        status: u16,
        detail: String,
        www_authenticate: Vec<&'static str>,
        /// The scheme's own response body, which is sent instead of the reason.
        body: Option<String>,
    },
    #[error("the time for a first handshake is over")]
    LateHandshake(Arc<str>),
    #[error("loop detected: relays have sent this event on {hops} times")]
    Loop { hops: u32 },
    #[error("send a publish token: `Authorization: Bearer hk_…`")]
    NoToken,
    #[error("this token cannot publish to this source")]
    WrongScope,
    /// The text says what is wrong with a published event. It can quote the body, so it is not
    /// logged.
    #[error("{0}")]
    BadEvent(FieldError),
    #[error("not stored: the database rejects this event")]
    NotStorable,
    #[error("not known to be stored, send it again")]
    Unavailable,
}

/// The likely purpose of a request whose method the source doesn't accept. It affects only the
/// advice for operators, never the response.
#[derive(Debug, Clone, Copy)]
pub enum RequestPurpose {
    /// A browser asks whether a web page may send a request (CORS).
    Preflight,
    /// A sender may deliver its events with GET, as some SMS gateways do.
    EventByGet,
    /// A sender may be testing its URL with this method.
    UrlTest(&'static str),
    Unknown,
}

impl IngestError {
    /// The `outcome` label in the metrics and the `reason` in the log.
    pub fn label(&self) -> &'static str {
        match self {
            IngestError::UnknownSource => "unknown_source",
            IngestError::SourcesNotLoaded => "sources_not_loaded",
            IngestError::InvalidSource(_) => "invalid_source",
            IngestError::NeedsSecret => "needs_secret",
            IngestError::MethodNotAllowed { .. } => "method_not_allowed",
            IngestError::TooLarge { .. } => "too_large",
            IngestError::BrokenBody => "broken_body",
            IngestError::TooSlow => "too_slow",
            IngestError::NoCapacity => "no_capacity",
            IngestError::Rejected { reason, .. } => reason.as_str(),
            IngestError::LateHandshake(_) => "late_handshake",
            IngestError::Loop { .. } => "loop",
            IngestError::NoToken => "no_token",
            IngestError::WrongScope => "other_token",
            IngestError::BadEvent(_) => "bad_event",
            IngestError::NotStorable => "not_storable",
            IngestError::Unavailable => "unavailable",
        }
    }

    /// Details for the log. Never contains a value that could be secret.
    pub fn detail(&self) -> &str {
        match self {
            IngestError::Rejected { detail, .. } => detail,
            other => other.label(),
        }
    }

    /// Explains what happened and what to do, for the list of rejected requests.
    ///
    /// Returns `None` for a failed verification, which `hooks_verify::doctor` explains, and for
    /// errors that can't be listed because the source or the database is missing.
    /// `is_limit_lowered` says whether the process's body size limit is lower than the source's
    /// own.
    pub fn advice(&self, is_limit_lowered: bool) -> Option<String> {
        let advice = match self {
            IngestError::UnknownSource
            | IngestError::SourcesNotLoaded
            | IngestError::InvalidSource(_)
            | IngestError::Rejected { .. }
            | IngestError::Unavailable => return None,
            IngestError::NeedsSecret => String::from(
                "The source had no secret when this request came. If it still has none, set it on \
                 the source's page or with `hooksctl sources set-secret`. Then ask the provider to \
                 send the event again.",
            ),
            IngestError::LateHandshake(source) => format!(
                "The time for the first handshake has expired. Accept a secret on the source's \
                 page or with `hooksctl sources set-secret --from-provider {source}`, then repeat \
                 the handshake at the provider."
            ),
            IngestError::MethodNotAllowed { allow, purpose } => method_advice(allow, *purpose),
            IngestError::TooLarge { limit } if is_limit_lowered => {
                format!("The body has more than {limit} bytes. {MAX_BODY_SIZE_ADVICE}")
            }
            IngestError::TooLarge { limit } => format!(
                "The body has more than {limit} bytes. Raise the source's `body_size_limit`."
            ),
            IngestError::BrokenBody => {
                "The body ended early or was framed wrongly. Check the proxies on its way.".into()
            }
            IngestError::TooSlow => {
                "The body arrived too slowly. Check the network and the proxies on its way.".into()
            }
            IngestError::NoCapacity => {
                "Other requests needed the memory. Raise `ingest.byte_budget`.".into()
            }
            IngestError::Loop { hops } => format!(
                "Relays have sent this event on {hops} times. Remove the subscription or \
                 `forward` that sends it back."
            ),
            IngestError::NoToken => {
                "The publish token is missing, expired or revoked. Create a new one.".into()
            }
            IngestError::WrongScope => {
                "The token cannot publish to this source. Create one with this scope.".into()
            }
            IngestError::BadEvent(error) => {
                let reason = printable(&error.to_string(), MAX_ERROR_CHARACTERS);
                format!("The event is invalid: {reason}.")
            }
            IngestError::NotStorable => {
                "The database rejects this event. The log of ingest says why.".into()
            }
        };

        Some(advice)
    }

    pub fn status(&self) -> StatusCode {
        match self {
            IngestError::Loop { .. } => StatusCode::LOOP_DETECTED,
            IngestError::UnknownSource => StatusCode::NOT_FOUND,
            IngestError::MethodNotAllowed { .. } => StatusCode::METHOD_NOT_ALLOWED,
            IngestError::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
            IngestError::BrokenBody | IngestError::BadEvent(_) => StatusCode::BAD_REQUEST,
            IngestError::NoToken => StatusCode::UNAUTHORIZED,
            IngestError::WrongScope => StatusCode::FORBIDDEN,
            IngestError::TooSlow => StatusCode::REQUEST_TIMEOUT,
            IngestError::Rejected { status, .. } => {
                StatusCode::from_u16(*status).unwrap_or(StatusCode::UNAUTHORIZED)
            }
            IngestError::LateHandshake(_) => StatusCode::FORBIDDEN,
            IngestError::NotStorable => StatusCode::INTERNAL_SERVER_ERROR,
            IngestError::NoCapacity
            | IngestError::Unavailable
            | IngestError::SourcesNotLoaded
            | IngestError::InvalidSource(_)
            | IngestError::NeedsSecret => StatusCode::SERVICE_UNAVAILABLE,
        }
    }

    pub fn response(&self) -> HttpResponse {
        let mut response = HttpResponse::build(self.status());
        response.content_type("text/plain; charset=utf-8");

        match self {
            IngestError::MethodNotAllowed { allow, .. } => {
                response.insert_header((ALLOW, allow.as_str()));
            }
            IngestError::NoToken => {
                response.insert_header((WWW_AUTHENTICATE, "Bearer"));
            }
            IngestError::Unavailable | IngestError::SourcesNotLoaded => {
                response.insert_header((RETRY_AFTER, SHORT_RETRY_SECONDS));
            }
            IngestError::Rejected {
                status: 401,
                www_authenticate,
                ..
            } => {
                for value in www_authenticate {
                    response.append_header((WWW_AUTHENTICATE, *value));
                }
            }
            IngestError::Rejected { status: 503, .. }
            | IngestError::InvalidSource(_)
            | IngestError::NeedsSecret => {
                response.insert_header((RETRY_AFTER, LONG_RETRY_SECONDS));
            }
            IngestError::NoCapacity => {
                response
                    .insert_header((RETRY_AFTER, SHORT_RETRY_SECONDS))
                    .force_close();
            }
            // The rest of the body was not read, so the connection cannot be reused.
            IngestError::TooLarge { .. } | IngestError::BrokenBody | IngestError::TooSlow => {
                response.force_close();
            }
            _ => {}
        }

        match self {
            IngestError::Rejected {
                body: Some(body), ..
            } => response.body(body.clone()),
            _ => response.body(format!("{self}\n")),
        }
    }
}

fn method_advice(allow: &str, purpose: RequestPurpose) -> String {
    let general = format!(
        "The source accepts only {allow}. If its provider uses this method, add it to `methods`."
    );

    match purpose {
        RequestPurpose::Preflight => {
            "This is a browser's preflight request. Ingest has no CORS, because \
            a web page cannot keep a secret. Send the webhook from a server."
                .into()
        }
        RequestPurpose::EventByGet => format!(
            "The source accepts only {allow}, but this GET request may be an event. If it is from \
             your provider, set `methods: [{allow}, GET]` for the source."
        ),
        RequestPurpose::UrlTest(method) => format!(
            "{general} If it only tests the URL this way, set `challenge: [{{when: {{method: \
             {method}}}, signed: false, respond: {{status: 200}}}}]` in the verifier. Every \
             {method} request then gets 200 and is not stored, so first make sure that no event \
             uses {method}."
        ),
        RequestPurpose::Unknown => general,
    }
}

impl From<OutOfMemory> for IngestError {
    fn from(_: OutOfMemory) -> Self {
        IngestError::NoCapacity
    }
}
