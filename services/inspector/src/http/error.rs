//! Errors that clients can receive, with their status, code and message.

use hooks_core::FieldError;
use hooks_ingest_api::store_problems::StoreProblem;
use hooks_inspector_api::ErrorCode;
use hooks_postgres::{FailureKind, StoreError};

/// Why a request has failed.
///
/// Codes are part of the API. Messages are for users and may change.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{}", .0.iter().map(FieldError::to_string).collect::<Vec<_>>().join("; "))]
    Invalid(Vec<FieldError>),
    /// Invalid input that has a more specific error code than `invalid`.
    #[error("{message}")]
    InvalidAs { code: ErrorCode, message: String },
    #[error("authentication required: send a bearer token or sign in")]
    Unauthorized,
    /// The token's owner has lost access until they sign in again. The text tells them what to do.
    #[error("{0} to use this token again")]
    SignInRequired(String),
    #[error("invalid email or password")]
    BadCredentials,
    #[error("{0}")]
    Forbidden(&'static str),
    #[error("this requires a token with the scope `admin`: get one with `hooksctl login --admin`")]
    NeedsAdminScope,
    #[error("{0}")]
    Csrf(&'static str),
    #[error("no such {0}")]
    NotFound(&'static str),
    #[error(
        "no such rejected request: this source does not record them (`record_rejected: false`)"
    )]
    RejectedNotRecorded,
    #[error("method not allowed; this path supports {0}")]
    MethodNotAllowed(String),
    #[error("{message}")]
    Conflict { code: ErrorCode, message: String },
    #[error("{message}")]
    Gone { code: ErrorCode, message: String },
    #[error("event {source_name}/{sequence} was erased")]
    EventErased { source_name: String, sequence: i64 },
    #[error("the request body is longer than {0} bytes")]
    TooLarge(usize),
    #[error("the request body could not be read")]
    BrokenBody,
    #[error("the request body did not arrive within {0} s; send it again")]
    SlowBody(u64),
    #[error("unknown host name: add it to `inspector.hosts` in hooks.yaml")]
    WrongHost,
    #[error("unsupported Content-Type: send {0}")]
    MediaType(&'static str),
    /// The input is valid, but cannot be processed.
    #[error("{message}")]
    Unprocessable { code: ErrorCode, message: String },
    #[error("too many attempts; retry in {0} s")]
    RateLimited(u64),
    #[error("the database is unavailable; retry in a few seconds")]
    Unavailable,
    /// The request has given up waiting for a lock, a connection or a thread.
    #[error("the relay or its database is busy with other work; retry in a few seconds")]
    Busy,
    /// A statement, or a request that only reads, has run out of time.
    #[error(
        "the request takes longer than its time limit; retry when the database has less to do, or \
         select less at once"
    )]
    TimeLimit,
    /// The client has waited this many seconds, and the handler goes on without it.
    #[error(
        "the request has not finished within {0} s, but goes on; if it changes something, check \
         the result before you repeat it"
    )]
    StillRunning(u64),
    #[error("other downloads use the memory for large bodies; retry in a few seconds")]
    TooManyDownloads,
    #[error("too many requests or live lists are open; close some, or retry in a few seconds")]
    Full,
    #[error("nothing can be changed now, and nobody can sign in: {}", .0.reason())]
    NoWrites(StoreProblem),
    #[error("{0}; retry in a few seconds")]
    ScriptsUnavailable(String),
    /// The single sign-on provider is down or misconfigured.
    #[error("{0}")]
    ProviderUnavailable(String),
    #[error("internal error; the server log has details under this request id")]
    Internal,
}

impl Error {
    /// The error for invalid input, if no single field is at fault.
    pub fn invalid(message: impl Into<String>) -> Self {
        FieldError::from(message.into()).into()
    }

    pub fn invalid_field(field: &str, message: impl ToString) -> Self {
        FieldError::new(field, message).into()
    }

    pub fn invalid_as(code: ErrorCode, message: impl Into<String>) -> Self {
        Error::InvalidAs {
            code,
            message: message.into(),
        }
    }

    pub fn conflict(code: ErrorCode, message: impl Into<String>) -> Self {
        Error::Conflict {
            code,
            message: message.into(),
        }
    }

    pub fn unprocessable(code: ErrorCode, message: impl Into<String>) -> Self {
        Error::Unprocessable {
            code,
            message: message.into(),
        }
    }

    pub fn gone(code: ErrorCode, message: impl Into<String>) -> Self {
        Error::Gone {
            code,
            message: message.into(),
        }
    }

    /// What a user must correct in a form. Empty if no field is at fault.
    pub fn by_field(&self) -> Vec<FieldError> {
        match self {
            Error::Invalid(errors) => errors.clone(),
            Error::BadCredentials => vec![FieldError::new("password", "is wrong")],
            _ => match self.field_at_fault() {
                Some(field) => vec![FieldError::new(field, self)],
                None => Vec::new(),
            },
        }
    }

    /// The form field that causes this kind of error, if any.
    fn field_at_fault(&self) -> Option<&'static str> {
        // `NotFound` has the same error code whatever is missing, but it is about a form field only
        // if an invite is missing.
        if matches!(self, Error::NotFound("invite")) {
            return Some("code");
        }

        match self.code() {
            ErrorCode::InviteConsumed | ErrorCode::InviteExpired => Some("code"),
            ErrorCode::NameTaken | ErrorCode::SourceDeleted => Some("name"),
            ErrorCode::UnknownSource => Some("source"),
            ErrorCode::SourceKindFixed => Some("verifier"),
            ErrorCode::EmailInUse => Some("email"),
            ErrorCode::WeakPassword => Some("new_password"),
            ErrorCode::NoScopes => Some("granted_scopes"),
            _ => None,
        }
    }

    /// Whether the request is at fault, so that a page shows its form again.
    pub fn is_client_error(&self) -> bool {
        self.status() < 500
    }

    /// The HTTP status of the response.
    pub fn status(&self) -> u16 {
        match self {
            Error::Invalid(_) | Error::InvalidAs { .. } | Error::BrokenBody => 400,
            Error::Unauthorized | Error::SignInRequired(_) | Error::BadCredentials => 401,
            Error::Forbidden(_) | Error::NeedsAdminScope | Error::Csrf(_) => 403,
            Error::NotFound(_) | Error::RejectedNotRecorded => 404,
            Error::MethodNotAllowed(_) => 405,
            Error::SlowBody(_) => 408,
            Error::Conflict { .. } => 409,
            Error::Gone { .. } | Error::EventErased { .. } => 410,
            Error::TooLarge(_) => 413,
            Error::MediaType(_) => 415,
            Error::WrongHost => 421,
            Error::Unprocessable { .. } => 422,
            Error::RateLimited(_) => 429,
            Error::Internal => 500,
            Error::Unavailable
            | Error::Busy
            | Error::TimeLimit
            | Error::StillRunning(_)
            | Error::TooManyDownloads
            | Error::Full
            | Error::NoWrites(_)
            | Error::ScriptsUnavailable(_)
            | Error::ProviderUnavailable(_) => 503,
        }
    }

    /// The code by which clients of the API tell errors apart.
    pub fn code(&self) -> ErrorCode {
        match self {
            Error::Invalid(_) => ErrorCode::Invalid,
            Error::BrokenBody => ErrorCode::BrokenBody,
            Error::SlowBody(_) => ErrorCode::SlowBody,
            Error::Unauthorized => ErrorCode::Unauthorized,
            Error::SignInRequired(_) => ErrorCode::SignInRequired,
            Error::BadCredentials => ErrorCode::InvalidCredentials,
            Error::Forbidden(_) | Error::NeedsAdminScope => ErrorCode::Forbidden,
            Error::Csrf(_) => ErrorCode::Csrf,
            Error::NotFound(_) => ErrorCode::NotFound,
            Error::RejectedNotRecorded => ErrorCode::RejectedNotRecorded,
            Error::MethodNotAllowed(_) => ErrorCode::MethodNotAllowed,
            Error::InvalidAs { code, .. }
            | Error::Conflict { code, .. }
            | Error::Gone { code, .. }
            | Error::Unprocessable { code, .. } => *code,
            Error::EventErased { .. } => ErrorCode::EventErased,
            Error::TooLarge(_) => ErrorCode::TooLarge,
            Error::MediaType(_) => ErrorCode::MediaType,
            Error::WrongHost => ErrorCode::WrongHost,
            Error::RateLimited(_) => ErrorCode::RateLimited,
            Error::Internal => ErrorCode::Internal,
            Error::Busy => ErrorCode::Busy,
            Error::TimeLimit => ErrorCode::TimeLimit,
            Error::StillRunning(_) => ErrorCode::StillRunning,
            Error::Unavailable
            | Error::TooManyDownloads
            | Error::Full
            | Error::NoWrites(_)
            | Error::ScriptsUnavailable(_)
            | Error::ProviderUnavailable(_) => ErrorCode::Unavailable,
        }
    }
}

impl From<FieldError> for Error {
    fn from(error: FieldError) -> Self {
        Error::Invalid(vec![error])
    }
}

impl From<Vec<FieldError>> for Error {
    fn from(errors: Vec<FieldError>) -> Self {
        Error::Invalid(errors)
    }
}

impl From<tokio_postgres::Error> for Error {
    fn from(error: tokio_postgres::Error) -> Self {
        StoreError::from(error).into()
    }
}

impl From<StoreError> for Error {
    /// Database errors are logged and never shown to clients.
    fn from(error: StoreError) -> Self {
        if matches!(error, StoreError::NoStandby) {
            return Error::NoWrites(StoreProblem::NoStandby);
        }
        if error.is_caused_by_pooler() {
            log::error!("a statement failed: {error}");
            return Error::NoWrites(StoreProblem::Pooler);
        }

        match error.failure() {
            FailureKind::ReadOnly => Error::NoWrites(StoreProblem::ReadOnly),
            FailureKind::BadValue if error.is_invalid_input() => {
                log::info!("the database rejected a value: {error}");
                Error::invalid("the request contains a value that cannot be stored")
            }
            FailureKind::BadValue | FailureKind::Other => {
                log::error!("a statement failed: {error}");
                Error::Internal
            }
            FailureKind::Cancelled => {
                log::warn!("a statement has reached its time limit: {error}");
                Error::TimeLimit
            }
            kind if kind == FailureKind::Contended || matches!(error, StoreError::Busy) => {
                log::warn!("the database is busy: {error}");
                Error::Busy
            }
            _ => {
                log::warn!("the database is unavailable: {error}");
                Error::Unavailable
            }
        }
    }
}
