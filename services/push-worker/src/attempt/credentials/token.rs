//! The result of an OAuth2 token request.

use crate::attempt::sender::SendError;
use hooks_api::push::encrypted::SecretText;
use hooks_http1::destination::ResolveError;
use hooks_verify::mask::Secrets;
use std::time::Duration;

/// An access token.
#[derive(Debug)]
pub struct Token {
    pub value: SecretText,
    pub(super) secrets: Secrets,
    pub(super) lifetime: Duration,
}

impl Token {
    pub(super) fn new(value: &str, lifetime: Duration) -> Self {
        let mut secrets = Secrets::default();
        secrets.add(value);
        Self { value: value.into(), secrets, lifetime }
    }
}

/// Why a token request failed. Contains nothing of the response but its status and `error` code.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("{0}")]
    Destination(#[from] ResolveError),
    #[error("{0}")]
    Send(#[from] SendError),
    #[error("no response within push.attempt_timeout")]
    Timeout,
    #[error("the server responded with status {status}{}", code.as_ref().map(|code| format!(" ({code})")).unwrap_or_default())]
    Rejected { status: u16, code: Option<String> },
    #[error("the server responded with status {status}, but without a valid access_token")]
    NoToken { status: u16 },
}
