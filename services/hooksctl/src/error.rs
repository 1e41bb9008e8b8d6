//! How a command fails: its message and its exit code.

use std::process::ExitCode;

/// The exit codes. `hooksctl help options` lists them, and scripts rely on the numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    Success = 0,
    /// The command ran, but what it did or checked has failed. This is also the code of every error
    /// that is not a [`CommandError`].
    Failure = 1,
    /// The arguments or the environment are invalid. clap uses the same code.
    Usage = 2,
    /// The requested object does not exist.
    NotFound = 3,
    /// The server or a rule rejects the request.
    Rejected = 4,
    /// The server or the database cannot be reached.
    Unreachable = 5,
    /// `report --check` has found events that have not arrived, or may not have.
    Unsettled = 6,
    /// A signal ended the command. Shells report 128 + SIGINT.
    Interrupted = 130,
}

impl From<&anyhow::Error> for Exit {
    fn from(error: &anyhow::Error) -> Self {
        match error.downcast_ref::<CommandError>() {
            Some(error) => error.exit,
            None => Self::Failure,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

/// An error that selects the exit code.
#[derive(Debug, thiserror::Error)]
#[error("{}", message.as_deref().unwrap_or("the command has ended"))]
pub struct CommandError {
    pub exit: Exit,
    /// The text to print. `None` ends the command silently.
    message: Option<String>,
    is_erased: bool,
}

impl CommandError {
    fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self {
            exit,
            message: Some(message.into()),
            is_erased: false,
        }
    }

    pub fn failed(message: impl Into<String>) -> Self {
        Self::new(Exit::Failure, message)
    }

    pub fn usage(message: impl Into<String>) -> Self {
        Self::new(Exit::Usage, message)
    }

    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(Exit::NotFound, message)
    }

    /// Reports that the requested event was erased. The exit code is the same as for a missing
    /// event.
    pub fn erased(message: impl Into<String>) -> Self {
        Self {
            is_erased: true,
            ..Self::not_found(message)
        }
    }

    pub fn rejected(message: impl Into<String>) -> Self {
        Self::new(Exit::Rejected, message)
    }

    pub fn unreachable(message: impl Into<String>) -> Self {
        Self::new(Exit::Unreachable, message)
    }

    /// Ends the command without a message, usually because it has already printed its result.
    pub fn silent(exit: Exit) -> Self {
        Self {
            exit,
            message: None,
            is_erased: false,
        }
    }
}

/// Looks for a [`CommandError`] inside an [`anyhow::Error`].
pub trait ExitExt {
    /// True if this is a [`CommandError`] with this exit code. False for all other errors, even
    /// with [`Exit::Failure`].
    fn is_exit(&self, exit: Exit) -> bool;
}

impl ExitExt for anyhow::Error {
    fn is_exit(&self, exit: Exit) -> bool {
        self.downcast_ref::<CommandError>()
            .is_some_and(|error| error.exit == exit)
    }
}

/// Returns an error's message without the suggested commands that follow it.
pub fn first_line(error: &anyhow::Error) -> String {
    let message = format!("{error:#}");
    message.lines().next().unwrap_or_default().to_owned()
}

/// True if the error needs no message.
pub fn is_silent(error: &anyhow::Error) -> bool {
    error
        .downcast_ref::<CommandError>()
        .is_some_and(|error| error.message.is_none())
}

/// True if the requested event was erased.
pub fn is_erased(error: &anyhow::Error) -> bool {
    error
        .downcast_ref::<CommandError>()
        .is_some_and(|error| error.is_erased)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn context_keeps_the_exit_code() {
        let error =
            anyhow::Error::from(CommandError::not_found("no such event")).context("replay failed");

        assert_eq!(Exit::from(&error), Exit::NotFound);
        assert!(error.is_exit(Exit::NotFound) && !is_silent(&error));
    }

    #[test]
    fn other_errors_exit_with_failure() {
        let error = anyhow::anyhow!("the disk is full");

        assert_eq!(Exit::from(&error), Exit::Failure);
        assert!(!error.is_exit(Exit::Failure));
    }
}
