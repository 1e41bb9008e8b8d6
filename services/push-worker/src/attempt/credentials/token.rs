//! The result of an OAuth2 token request.

use crate::attempt::sender::SendError;
use hooks_http1::destination::ResolveError;
use hooks_push_api::encrypted::SecretText;
use hooks_verify::mask::Secrets;
use std::time::Duration;

/// The maximum size of a token response. A token that lists hundreds of a user's groups can take
/// tens of kilobytes.
pub(super) const MAX_RESPONSE_BYTES: usize = 256 << 10;

/// An access token.
#[derive(Debug)]
pub struct Token {
    pub value: SecretText,
    /// The token as a secret to mask, in case a response repeats it.
    pub(super) secrets: Secrets,
    pub(super) lifetime: Duration,
}

impl Token {
    pub(super) fn new(value: &str, lifetime: Duration) -> Self {
        let mut secrets = Secrets::default();
        secrets.add(value);

        Self {
            value: value.into(),
            secrets,
            lifetime,
        }
    }
}

/// Why a token request failed. Non-administrators can read the message, so it quotes only the
/// response's status, its `error` code and a redirect's origin. [`Self::detail`] has the rest.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("{}", hooks_outgoing::explain_destination(.0))]
    Destination(#[from] ResolveError),
    #[error("{0}")]
    Send(#[from] SendError),
    #[error("no response within the timeout")]
    Timeout,
    #[error("the server responded with status {status}{}", in_parentheses(code.as_deref()))]
    Rejected {
        status: u16,
        code: Option<String>,
        description: Option<SecretText>,
        retry_after: Option<Duration>,
    },
    #[error("the server redirects to {origin} (status {status}); set token_url to the final URL")]
    Redirected {
        status: u16,
        origin: String,
        target: SecretText,
    },
    #[error("the server responded with status {status}, but without a valid access_token")]
    NoToken { status: u16 },
    #[error("the response is longer than the limit of {} KiB", MAX_RESPONSE_BYTES >> 10)]
    TooLong,
}

fn in_parentheses(code: Option<&str>) -> String {
    match code {
        Some(code) => format!(" ({code})"),
        None => String::new(),
    }
}

impl TokenError {
    /// Returns the part of the error that only administrators may see.
    pub fn detail(&self) -> Option<&str> {
        match self {
            Self::Rejected { description, .. } => description.as_ref().map(SecretText::expose),
            Self::Redirected { target, .. } => Some(target.expose()),
            _ => None,
        }
    }

    /// Whether the server may have misread the client's id or secret, so that another encoding of
    /// them is worth trying.
    pub(super) fn may_be_about_credentials(&self) -> bool {
        let Self::Rejected { status, code, .. } = self else {
            return false;
        };
        hooks_push_api::oauth2::may_be_about_credentials(*status, code.as_deref())
    }
}
