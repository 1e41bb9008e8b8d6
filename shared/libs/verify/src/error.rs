//! The errors of this crate. None contains a secret. A request that fails verification is not an
//! error, but a [`Rejection`].

use crate::Rejection;
use std::fmt;

/// An error in a source's settings.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct SettingsError {
    /// The key path relative to the source, such as `verifier.signed`.
    pub key: String,
    /// What is wrong, worded so that it can follow the key, such as `must be a string`.
    pub message: String,
}

impl SettingsError {
    pub(crate) fn new(key: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            key: key.into(),
            message: message.into(),
        }
    }
}

/// Creates an error with an empty key. The parser of a single value doesn't know the value's key,
/// so its caller adds the key.
impl<T: Into<String>> From<T> for SettingsError {
    fn from(message: T) -> Self {
        Self::new("", message)
    }
}

impl fmt::Display for SettingsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.key.as_str() {
            "" => f.write_str(&self.message),
            key => write!(f, "{key}: {}", self.message),
        }
    }
}

/// Why a message cannot be signed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SignError {
    /// The scheme needs a private key, or has no signature.
    #[error("only the provider can sign")]
    ProviderOnly,
    /// The scheme has no secret.
    #[error("no secret is known")]
    NoSecret,
    /// The [`Renewer`](crate::Renewer) has no scheme.
    #[error("no scheme is known")]
    NoScheme,
    /// The scheme cannot sign any message.
    #[error("{0}")]
    UnsupportedScheme(&'static str),
    /// The scheme needs a body of another format.
    #[error("{0}")]
    UnsupportedBody(&'static str),
    /// The message's URL is not an absolute HTTP URL.
    #[error("the address {0}")]
    InvalidUrl(SettingsError),
    /// A value that the scheme signs cannot be read from the message.
    #[error("{}", .0.detail)]
    Malformed(Rejection),
}

/// Why a [`RecordedRequest`](crate::RecordedRequest) cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// The text is not JSON.
    #[error("not JSON: {0}")]
    NotJson(serde_json::Error),
    /// The JSON value is not an object.
    #[error("must be one JSON object")]
    NotAnObject,
    /// A value has the wrong type.
    #[error("`{key}` must be {expected}")]
    WrongType {
        /// The value's key.
        key: String,
        /// The expected type, such as `a list of strings`.
        expected: &'static str,
    },
    /// Each value is valid, but the record as a whole is not.
    #[error("its keys cannot be read")]
    InvalidKeys,
    /// `now` is outside the years -9999 to 9999.
    #[error("`now` is out of range")]
    TimeOutOfRange,
    /// The body cannot be decoded.
    #[error("body_base64 is not base64")]
    InvalidBody,
}

/// Why a text has no usable certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CertificateError {
    /// The text has no `CERTIFICATE` section (RFC 7468).
    #[error("is not a PEM certificate")]
    NotPem,
    /// The section is not a certificate in DER (RFC 5280).
    #[error("is not an X.509 certificate")]
    NotX509,
}
