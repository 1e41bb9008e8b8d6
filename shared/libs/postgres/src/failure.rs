//! Classifies database errors by what the caller can do about them.

use hooks_net::tls_error::{rustls_error, tls_problem};
use hooks_telemetry::logging::printable;
use hooks_telemetry::readiness::CheckError;
use std::error::Error as _;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio_postgres::Error;
use tokio_postgres::error::{DbError, SqlState};

/// How much of a server's message is shown. A function in the database can raise a message of any
/// length.
const MAX_MESSAGE_CHARS: usize = 1000;

/// The message for errors about prepared statements. This crate never loses a statement or uses a
/// name twice, so the cause must be a pooler.
const POOLER_ADVICE: &str = "a connection pooler has mixed up prepared statements. In transaction \
    mode, PgBouncer needs version 1.21 or later, and max_prepared_statements above 0";

/// The first two characters of a SQLSTATE (PostgreSQL's manual, appendix A).
mod class {
    pub const CONNECTION_EXCEPTION: &str = "08";
    pub const CARDINALITY_VIOLATION: &str = "21";
    pub const DATA_EXCEPTION: &str = "22";
    pub const CONSTRAINT_VIOLATION: &str = "23";
    pub const INVALID_AUTHORIZATION: &str = "28";
    pub const INSUFFICIENT_RESOURCES: &str = "53";
    pub const PROGRAM_LIMIT_EXCEEDED: &str = "54";
    pub const OPERATOR_INTERVENTION: &str = "57";
}

/// Why a database operation failed.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// No host accepted a connection.
    #[error("cannot connect: {0}")]
    Connect(#[from] ConnectError),
    /// All connections of a pool are in use, or one is still being opened.
    #[error(
        "no database connection was free in time; the server is slow, or max_connections is too low"
    )]
    Busy,
    /// The work needs to write, and the server does not allow that.
    #[error("the server is read-only (a standby or a demoted primary)")]
    ReadOnly,
    /// The work was not started, because its commit would wait indefinitely.
    #[error("commits wait for a synchronous standby")]
    NoStandby,
    /// A statement failed, or its connection was lost.
    #[error("{}", describe(.0))]
    Query(#[from] Error),
    /// The caller's time limit has passed.
    #[error("the database did not respond in time")]
    Silent(#[from] tokio::time::error::Elapsed),
    /// Anything else. The text says what is wrong.
    #[error("{0}")]
    Unusable(String),
}

/// Why connecting to one host failed.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// Looking up the host's name failed or timed out.
    #[error("cannot resolve the name: {0}")]
    Unresolved(std::io::Error),
    /// The host did not respond within this time, the `connect_timeout`.
    #[error(
        "no response within {} s; check that the server is running and that the URL is right",
        .0.as_secs()
    )]
    Silent(Duration),
    /// The socket, TLS, the login or the session's settings failed.
    #[error("{}", describe(.0))]
    Rejected(Error),
    /// The host is a primary that does not accept writes.
    #[error("the server is read-only (default_transaction_read_only is on)")]
    ReadOnly,
    /// The host is a standby, but the primary is needed.
    #[error("the server is a standby")]
    Standby,
    /// The host accepts writes, but a standby is needed.
    #[error("the server is not a standby")]
    NotStandby,
}

/// Why connecting failed, with the reason for each host. Cheap to clone.
#[derive(Debug, Clone, thiserror::Error)]
pub struct ConnectError(Arc<[(String, HostError)]>);

impl ConnectError {
    pub(super) fn new(mut failures: Vec<(String, HostError)>) -> Self {
        // The order of the attempts varies. Sorting keeps the message the same, so that it is
        // logged once.
        failures.sort_by(|a, b| a.0.cmp(&b.0));
        Self(failures.into())
    }

    /// The errors with which servers rejected the connection.
    fn rejections(&self) -> impl Iterator<Item = &DbError> {
        self.0.iter().filter_map(|(_, failure)| match failure {
            HostError::Rejected(error) => error.as_db_error(),
            _ => None,
        })
    }

    /// Whether a server rejected the connection with this SQLSTATE.
    pub fn has_code(&self, code: &SqlState) -> bool {
        self.rejections().any(|error| error.code() == code)
    }

    /// Whether a server has rejected the role, its password or the database. Unlike an outage, this
    /// does not end by itself.
    pub fn is_login_rejected(&self) -> bool {
        self.rejections().any(|error| match error.code() {
            &SqlState::INVALID_CATALOG_NAME | &SqlState::INSUFFICIENT_PRIVILEGE => true,
            // PgBouncer has this one code for all its errors, so only its text can tell them apart.
            &SqlState::PROTOCOL_VIOLATION => error.message().ends_with("authentication failed"),
            code => code.code().starts_with(class::INVALID_AUTHORIZATION),
        })
    }

    /// Whether the primary is read-only, or every host is a standby.
    pub fn is_read_only(&self) -> bool {
        let failures = || self.0.iter().map(|(_host, failure)| failure);

        failures().any(|failure| matches!(failure, HostError::ReadOnly))
            || failures().all(|failure| matches!(failure, HostError::Standby))
    }
}

impl fmt::Display for ConnectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(failures) = self;
        let is_one_host = failures.iter().all(|(host, _)| *host == failures[0].0);

        let mut lines = Vec::new();
        for (host, failure) in failures.iter() {
            if is_one_host {
                lines.push(failure.to_string());
            } else {
                lines.push(format!("{host}: {failure}"));
            }
        }

        lines.dedup();
        f.write_str(&lines.join("; "))
    }
}

impl StoreError {
    /// The kind of this error, which tells the caller whether to retry.
    pub fn failure(&self) -> FailureKind {
        match self {
            StoreError::Query(error) => failure_kind(error),
            StoreError::ReadOnly => FailureKind::ReadOnly,
            _ => FailureKind::Lost,
        }
    }

    /// Whether the database rejected a value that a client could have sent, such as a text that
    /// contains NUL or is too long for an index.
    ///
    /// Other errors of the kind [`FailureKind::BadValue`], such as a duplicate key, are the
    /// program's fault and not the client's.
    pub fn is_invalid_input(&self) -> bool {
        let StoreError::Query(error) = self else {
            return false;
        };
        if self.failure() != FailureKind::BadValue {
            return false;
        }

        match error.code() {
            None
            | Some(&SqlState::SEQUENCE_GENERATOR_LIMIT_EXCEEDED | &SqlState::DIVISION_BY_ZERO) => {
                false
            }
            Some(&SqlState::CHECK_VIOLATION | &SqlState::STATEMENT_TOO_COMPLEX) => true,
            // This code with the name of an index means that a value is too long for it. Without a
            // name, it can mean that the server is running out of transaction ids.
            Some(&SqlState::PROGRAM_LIMIT_EXCEEDED) => violated_constraint(error).is_some(),
            Some(code) => code.code().starts_with(class::DATA_EXCEPTION),
        }
    }

    /// Whether a transaction pooler that doesn't support prepared statements has caused this.
    pub fn is_caused_by_pooler(&self) -> bool {
        matches!(self, StoreError::Query(error) if is_about_prepared_statement(error))
    }

    /// Replaces the error with the text from `explain`, unless an outage or a pooler has caused it.
    /// Those errors already say what is wrong.
    pub fn unless_outage(self, explain: impl FnOnce(&Self) -> String) -> Self {
        if self.is_outage() || self.is_caused_by_pooler() {
            self
        } else {
            Self::Unusable(explain(&self))
        }
    }

    /// Whether the error can end by itself, as in a failover, without a change to the program's
    /// settings, privileges or schema.
    pub fn is_outage(&self) -> bool {
        match self {
            StoreError::Connect(error) => !error.is_login_rejected(),
            StoreError::Unusable(_) => false,
            _ => !matches!(self.failure(), FailureKind::BadValue | FailureKind::Other),
        }
    }
}

/// The kind of a database error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    /// The connection is lost or must not be used again. If a COMMIT was sent, its outcome is
    /// unknown.
    Lost,
    /// The server became read-only, as a demoted primary does. Close the connection and connect to
    /// the new primary.
    ReadOnly,
    /// A lock timeout, a deadlock or a serialization failure. A retry can succeed.
    Contended,
    /// The statement was cancelled or exceeded its time limit.
    Cancelled,
    /// A value cannot be stored. A retry fails again.
    BadValue,
    /// The server has no free disk space, memory or connections. Retry later.
    Exhausted,
    /// Anything else, such as a missing table, a missing privilege, or a bug.
    Other,
}

/// Classifies an error, mostly by its SQLSTATE.
pub fn failure_kind(error: &Error) -> FailureKind {
    let Some(code) = error.code() else {
        // Errors without SQLSTATE come from the client. If the connection is still open, a
        // parameter could not be encoded.
        return if error.is_closed() || is_io(error) {
            FailureKind::Lost
        } else {
            FailureKind::BadValue
        };
    };

    match code {
        &SqlState::READ_ONLY_SQL_TRANSACTION => FailureKind::ReadOnly,
        &SqlState::LOCK_NOT_AVAILABLE
        | &SqlState::T_R_DEADLOCK_DETECTED
        | &SqlState::T_R_SERIALIZATION_FAILURE => FailureKind::Contended,
        &SqlState::QUERY_CANCELED => FailureKind::Cancelled,
        &SqlState::ADMIN_SHUTDOWN
        | &SqlState::CRASH_SHUTDOWN
        | &SqlState::CANNOT_CONNECT_NOW
        | &SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT => FailureKind::Lost,
        // Without a constraint, this means that the row has no partition. The schema is wrong, not
        // the row.
        &SqlState::CHECK_VIOLATION if violated_constraint(error).is_none() => FailureKind::Other,
        code => match &code.code()[..2] {
            class::CONNECTION_EXCEPTION | class::OPERATOR_INTERVENTION => FailureKind::Lost,
            class::CARDINALITY_VIOLATION
            | class::DATA_EXCEPTION
            | class::CONSTRAINT_VIOLATION
            | class::PROGRAM_LIMIT_EXCEEDED => FailureKind::BadValue,
            class::INSUFFICIENT_RESOURCES => FailureKind::Exhausted,
            _ => FailureKind::Other,
        },
    }
}

fn violated_constraint(error: &Error) -> Option<&str> {
    error.as_db_error()?.constraint()
}

/// Whether the server says that a prepared statement does not exist, or that its name is taken.
fn is_about_prepared_statement(error: &Error) -> bool {
    matches!(
        error.code(),
        Some(&SqlState::INVALID_SQL_STATEMENT_NAME | &SqlState::DUPLICATE_PSTATEMENT)
    )
}

fn is_io(error: &Error) -> bool {
    let mut source = error.source();
    while let Some(inner) = source {
        if inner.is::<std::io::Error>() {
            return true;
        }
        source = inner.source();
    }
    false
}

/// Describes a database error in one line: the message of the server with its SQLSTATE, or the
/// cause on the client.
pub fn describe(error: &tokio_postgres::Error) -> String {
    if let Some(server_error) = error.as_db_error() {
        let message = printable(server_error.message(), MAX_MESSAGE_CHARS);
        let code = server_error.code().code();
        if is_about_prepared_statement(error) {
            return format!("{POOLER_ADVICE} (SQLSTATE {code})");
        }
        return format!("{message} (SQLSTATE {code})");
    }
    if error.is_closed() {
        return "the server closed the connection, or stopped responding".to_owned();
    }

    match (rustls_error(error), error.source()) {
        (Some(cause @ rustls::Error::InvalidCertificate(_)), _) => format!(
            "{error}: {}. The URL's sslmode and sslrootcert decide which certificates are accepted",
            tls_problem(cause, "this host")
        ),
        (Some(cause @ rustls::Error::AlertReceived(_)), _) => {
            format!("{error}: {}", tls_problem(cause, "this host"))
        }
        (_, Some(source)) => format!("{error}: {source}"),
        (_, None) => error.to_string(),
    }
}

impl CheckError for StoreError {
    fn is_outage(&self) -> bool {
        StoreError::is_outage(self)
    }
}
