//! Why a script produced no request.

use super::{MAX_BODY_BYTES, MAX_MEMORY_BYTES, TIME_LIMIT};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The maximum length of a message, so that it stays readable in a table of attempts.
const MAX_MESSAGE_CHARS: usize = 500;

/// Why a script produced no request. The caller must not send the original request instead.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The script is invalid, or failed for this event.
    #[error(transparent)]
    Script(#[from] ScriptError),
    /// The script did not start, because no child process became free in time.
    #[error("other scripts are running; try again later")]
    NoFreeChild,
    /// The script did not start, because no child process could start or isolate itself.
    #[error("cannot start a process for scripts: {0}")]
    Unavailable(std::io::Error),
}

/// A failure of a script. Displays as `line 3: TypeError: not a function`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptError {
    /// What failed.
    pub kind: ErrorKind,
    /// The description of the failure, in one line of at most 500 characters. It can quote the
    /// event.
    pub message: String,
    /// The line of the script, counted from 1, if it is known.
    pub line: Option<u32>,
}

/// The ways in which a script can fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErrorKind {
    /// The script exceeds [`MAX_SCRIPT_BYTES`](super::MAX_SCRIPT_BYTES).
    ScriptTooLarge,
    /// The script does not compile.
    Syntax,
    /// The script neither defines `handler` nor calls `addHandler`.
    NoHandler,
    /// The script threw an exception. This includes stack overflows.
    Exception,
    /// The script exceeded [`TIME_LIMIT`].
    TimeLimit,
    /// The script needed more than 64 MiB.
    MemoryLimit,
    /// The event's body is too large, is not UTF-8, or cannot be decompressed.
    Body,
    /// The handler returned something that cannot be sent.
    InvalidResult,
    /// The child process ended or sent an invalid reply while it ran the script.
    Crashed,
}

impl ScriptError {
    pub(crate) fn new(kind: ErrorKind, message: impl AsRef<str>) -> Self {
        Self {
            kind,
            message: printable(message.as_ref(), MAX_MESSAGE_CHARS),
            line: None,
        }
    }

    pub(crate) fn at(self, line: Option<u32>) -> Self {
        Self { line, ..self }
    }

    pub(crate) fn invalid(message: impl AsRef<str>) -> Self {
        Self::new(ErrorKind::InvalidResult, message)
    }

    pub(crate) fn time_limit() -> Self {
        Self::new(
            ErrorKind::TimeLimit,
            format!("the script ran longer than {} second", TIME_LIMIT.as_secs()),
        )
    }

    pub(crate) fn memory_limit() -> Self {
        let message = format!(
            "the script needed more than {} MiB of memory",
            MAX_MEMORY_BYTES >> 20
        );
        Self::new(ErrorKind::MemoryLimit, message)
    }

    pub(crate) fn body_too_large() -> Self {
        let message = format!(
            "the body exceeds the limit of {} MiB for scripts",
            MAX_BODY_BYTES >> 20
        );
        Self::new(ErrorKind::Body, message)
    }
}

impl fmt::Display for ScriptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "line {line}: {}", self.message),
            None => f.write_str(&self.message),
        }
    }
}

impl std::error::Error for ScriptError {}

/// Turns a text into one line of at most `limit` characters. Control characters become spaces,
/// because terminals execute them and databases reject NUL.
pub(crate) fn printable(text: &str, limit: usize) -> String {
    let mut line: String = text
        .chars()
        .take(limit)
        .map(|c| if c.is_control() { ' ' } else { c })
        .collect();

    let is_truncated = text.chars().nth(limit).is_some();
    if is_truncated {
        line.pop();
        line.push('…');
    }
    line
}
