//! The error of a service that cannot start or continue.

use crate::FieldError;

/// Why a service cannot start, cannot continue, or cannot use a configuration.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A setting, a flag or an environment variable is invalid.
    #[error(transparent)]
    Setting(FieldError),
    /// The operating system denied something, such as a port.
    #[error("cannot {action}: {source}")]
    Io {
        /// What was attempted. It continues "cannot …".
        action: String,
        /// The error of the operating system.
        source: std::io::Error,
    },
    /// The essential task with this name has ended.
    #[error("the task `{0}` ended unexpectedly; restart the service, and please report this bug")]
    TaskEnded(&'static str),
}

impl<T: Into<FieldError>> From<T> for StartError {
    fn from(error: T) -> Self {
        Self::Setting(error.into())
    }
}
