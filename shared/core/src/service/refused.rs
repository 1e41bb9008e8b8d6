//! The error of a service that cannot start.

use crate::Invalid;

/// Why a service cannot start or cannot use a configuration. The text is shown to the user.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Refused(pub String);

impl<T: Into<String>> From<T> for Refused {
    fn from(reason: T) -> Self {
        Self(reason.into())
    }
}

impl From<Invalid> for Refused {
    fn from(Invalid(reason): Invalid) -> Self {
        Self(reason)
    }
}
