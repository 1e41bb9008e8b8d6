//! Failures of single sign-on, with messages for the person who signs in and for administrators.

use hooks_push_api::oauth2;

/// Why a sign-in at the provider has failed.
///
/// Unauthenticated clients can read the messages, so none contains a code or a token.
#[derive(Debug, thiserror::Error)]
pub enum ProviderFailure {
    #[error(
        "the sign-in provider cannot be used: {0}; retry, or ask an administrator to check \
         `inspector.oidc`"
    )]
    Unusable(String),
    /// The browser returned with an error instead of a code.
    #[error("the provider rejected the sign-in: {0}")]
    Denied(String),
    #[error("the provider rejected the sign-in: {0}")]
    CodeRejected(TokenEndpointRejection),
    #[error(
        "the provider rejected the inspector's credentials: {0}; an administrator must check \
         `inspector.oidc.client_id` and `client_secret`"
    )]
    ClientRejected(TokenEndpointRejection),
    #[error("the provider's ID token is invalid: {0}")]
    InvalidToken(String),
}

/// An error response of the token endpoint, with secrets masked.
#[derive(Debug, derive_more::Display)]
#[display("{} (status {status})", code.as_deref().unwrap_or("no error code"))]
pub struct TokenEndpointRejection {
    pub status: u16,
    pub code: Option<String>,
    pub description: Option<String>,
}

impl TokenEndpointRejection {
    /// Whether the provider clearly rejects the authorisation code. The standard error for that is
    /// `invalid_grant`, but the provider Glewlwyd sends `invalid_code`.
    pub fn is_about_code(&self) -> bool {
        matches!(self.code.as_deref(), Some("invalid_grant" | "invalid_code"))
    }
}

impl ProviderFailure {
    /// The failure for the `error` parameter with which a browser has returned.
    ///
    /// Anybody can craft a link with an `error`, so the text is shown only if it looks like an
    /// error code and can't be a host name.
    pub fn denied(error: &str) -> Self {
        if !oauth2::is_error_code(error) || error.contains(['.', '-']) {
            return Self::Denied("unknown error".to_owned());
        }
        Self::Denied(error.to_owned())
    }

    /// Whether the provider or its settings may be at fault. Any visitor can cause the other
    /// failures.
    pub fn needs_administrator(&self) -> bool {
        match self {
            Self::Unusable(_) | Self::ClientRejected(_) | Self::InvalidToken(_) => true,
            Self::CodeRejected(rejection) => !rejection.is_about_code(),
            Self::Denied(_) => false,
        }
    }

    /// The message with the provider's own explanation, which only administrators may see.
    pub fn with_explanation(&self) -> String {
        if let Self::CodeRejected(rejection) | Self::ClientRejected(rejection) = self
            && let Some(description) = &rejection.description
        {
            return format!("{self}; the provider says: {description:.500}");
        }
        self.to_string()
    }
}

/// The failure for a provider that is down or misconfigured.
pub fn unusable(reason: impl ToString) -> ProviderFailure {
    ProviderFailure::Unusable(reason.to_string())
}
