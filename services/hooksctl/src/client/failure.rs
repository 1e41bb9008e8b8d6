//! Explains failed requests: what happened, and the commands that help.

use super::receiver::TargetError;
use super::{Endpoint, ServiceKind};
use crate::error::CommandError;
use crate::output::{Hint, hooksctl, printable, with_commands};
use hooks_inspector_api::{ADMIN_SCOPE_CHALLENGE, ErrorCode, ErrorResponse};
use reqwest::{Response, StatusCode};
use serde::Deserialize;
use std::time::Duration;

/// How many characters of a response's message to print.
const MAX_MESSAGE_CHARS: usize = 300;
/// How much of an error response to read, and for how long, because a proxy may send a page that
/// never ends.
const MAX_ERROR_BYTES: usize = 16 * 1024;
const ERROR_BODY_TIMEOUT: Duration = Duration::from_secs(5);

/// The error for a folder that has `.hooks`, but whose `dev` is not running. Commands don't fall
/// back to the default ports there, because another relay may be using them.
pub fn not_running(service: ServiceKind) -> CommandError {
    CommandError::unreachable(with_start_commands(service, "the relay is not running"))
}

/// Appends two suggestions to a message: how to start the relay, and how to use another relay.
fn with_start_commands(service: ServiceKind, message: &str) -> String {
    let commands = [
        ("start it", &Hint::start_relay()),
        ("or use another", &with_address(service, "https://…")),
    ];
    with_commands(message, &commands)
}

/// The current command with another address for a service.
fn with_address(service: ServiceKind, url: &str) -> Hint {
    Hint::rerun_elsewhere(&format!("{} {url}", service.flag()))
}

/// Why a service did not respond. Each cause gets different advice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoResponse {
    /// The server is there, but TLS fails, most often because of its certificate.
    Tls,
    /// The server speaks another protocol. Most likely, only one side uses TLS.
    WrongScheme,
    /// Nothing suggests that the service is running.
    Down,
}

impl From<&reqwest::Error> for NoResponse {
    fn from(error: &reqwest::Error) -> Self {
        let is_plain = error.url().is_some_and(|url| url.scheme() == "http");
        // The connection was established, and then closed or responded with something that is not
        // HTTP.
        let is_not_http = error.is_request() && !error.is_connect() && !error.is_timeout();

        match hooks_net::tls_error::rustls_error(error) {
            Some(rustls::Error::InvalidMessage(_)) => Self::WrongScheme,
            Some(_) => Self::Tls,
            None if is_plain && is_not_http => Self::WrongScheme,
            None => Self::Down,
        }
    }
}

impl From<&TargetError> for NoResponse {
    fn from(error: &TargetError) -> Self {
        match error {
            TargetError::Tls(..)
            | TargetError::ClientCertificate(..)
            | TargetError::NotLocal(_) => Self::Tls,
            TargetError::NotHttp(..) => Self::WrongScheme,
            TargetError::NotListening(_)
            | TargetError::Unreachable(..)
            | TargetError::Closed(_)
            | TargetError::TimedOut(_) => Self::Down,
        }
    }
}

/// Returns the error for a request that got no response.
pub fn unreachable(endpoint: &Endpoint, error: &reqwest::Error) -> CommandError {
    no_response(endpoint, error.into(), &cause(error))
}

/// Returns the error for a request that got no response, whichever HTTP client sent it.
pub fn no_response(endpoint: &Endpoint, kind: NoResponse, cause: &str) -> CommandError {
    let Endpoint { service, base, .. } = endpoint;
    let message = format!(
        "the {} service at {} does not respond: {cause}",
        service.name(),
        endpoint.location()
    );

    CommandError::unreachable(match kind {
        NoResponse::Tls => message,
        NoResponse::WrongScheme => {
            let other_scheme = if base.scheme() == "https" {
                "http"
            } else {
                "https"
            };
            let url = base.as_str().replacen(base.scheme(), other_scheme, 1);
            // A service that is restarting also closes the connection, so the scheme may be right.
            let purpose = format!("unless it is restarting, try {other_scheme}");
            with_commands(&message, &[(&purpose, &with_address(*service, &url))])
        }
        NoResponse::Down => with_start_commands(*service, &message),
    })
}

/// Describes the innermost error. The outer ones only repeat the URL.
pub fn cause(error: &reqwest::Error) -> String {
    hooks_net::tls_error::root_cause(error, error.url())
}

impl Endpoint {
    /// The message for a redirect, which hooksctl never follows.
    pub fn redirects(&self, status: u16, location: Option<&str>) -> String {
        let target = match location {
            Some(location) => printable(&hooks_net::redirect::target(location)),
            None => "nowhere".to_owned(),
        };
        let name = self.service.name();
        let address = self.location();
        let flag = self.service.flag();

        format!(
            "the {name} service at {address} redirects to {target} ({status}). If that is a \
             sign-in page, let the gateway in front of the relay exempt /api/, /subscribe, \
             /ingest/ and /publish/. If the relay has moved, give its new address with {flag}"
        )
    }

    /// The error for a proxy that demands its own credentials. hooksctl cannot give it any, because
    /// its token is in the same header.
    pub fn proxy_demands_password(&self) -> CommandError {
        let name = self.service.name();
        let address = self.location();

        CommandError::rejected(format!(
            "a proxy in front of the {name} service at {address} demands a password (401), so the \
             request has not reached hooks. Let the proxy exempt /api/, /subscribe, /ingest/ and \
             /publish/, where hooks checks its own tokens and signatures"
        ))
    }
}

/// Whether a `WWW-Authenticate` asks for something other than a bearer token, such as a password.
pub fn asks_for_password(challenge: Option<&str>) -> bool {
    let scheme = challenge.and_then(|challenge| challenge.split_whitespace().next());
    scheme.is_some_and(|scheme| !scheme.eq_ignore_ascii_case("bearer"))
}

/// A response whose status is not 2xx.
#[derive(Debug)]
pub struct Rejection {
    pub status: StatusCode,
    /// The error code. Only the inspector sends such codes.
    pub code: Option<ErrorCode>,
    /// The server's message, shortened and safe for a terminal.
    pub message: String,
    /// The target of a redirect.
    pub(super) location: Option<String>,
    /// Whether a proxy demands a password. The routes that take a token never do.
    pub(super) is_from_proxy: bool,
}

/// Ingest's error response.
#[derive(Deserialize)]
struct IngestError {
    error: String,
}

impl Rejection {
    /// Reads the error from a response, within limits of size and time.
    pub async fn read(response: Response) -> Self {
        let status = response.status();
        let location = response
            .headers()
            .get("location")
            .and_then(|value| value.to_str().ok())
            .map(str::to_owned);
        let challenge = response
            .headers()
            .get("www-authenticate")
            .and_then(|value| value.to_str().ok())
            .map(str::to_owned);
        let needs_admin_scope = challenge.as_deref() == Some(ADMIN_SCOPE_CHALLENGE);

        let body = tokio::time::timeout(ERROR_BODY_TIMEOUT, first_bytes(response))
            .await
            .unwrap_or_default();
        let (code, mut message) = parse_error(&String::from_utf8_lossy(&body));

        // Replace the inspector's message, because its `login` command lacks this user's profile.
        if needs_admin_scope {
            let login = Hint::login("--admin");
            message =
                format!("this requires a token with the scope `admin`: get one with `{login}`");
        }

        Self {
            status,
            code,
            message: printable(&message),
            location,
            is_from_proxy: status == StatusCode::UNAUTHORIZED
                && asks_for_password(challenge.as_deref()),
        }
    }

    /// Whether the same request may get a better response in a moment.
    pub(super) fn may_pass(&self) -> bool {
        match self.code {
            Some(ErrorCode::TimeLimit) => false,
            Some(ErrorCode::IdempotencyInProgress) => true,
            _ => matches!(self.status.as_u16(), 502..=504),
        }
    }

    /// Returns the error for the user. `about` is what was requested, such as "source `demo`".
    pub fn explain(self, endpoint: &Endpoint, about: &str) -> anyhow::Error {
        let Self {
            status,
            code,
            message,
            location,
            is_from_proxy,
        } = self;
        let server = format!(
            "the {} service at {}",
            endpoint.service.name(),
            endpoint.location()
        );

        let error = match status {
            _ if is_from_proxy => endpoint.proxy_demands_password(),
            _ if matches!(code, Some(ErrorCode::TimeLimit | ErrorCode::StillRunning)) => {
                CommandError::failed(format!("{server}: {message}"))
            }
            // Only the service knows whether it is down, busy, or has run out of time.
            StatusCode::SERVICE_UNAVAILABLE => {
                CommandError::unreachable(format!("{server} responded with 503: {message}"))
            }
            StatusCode::UNAUTHORIZED if code == Some(ErrorCode::SignInRequired) => {
                CommandError::rejected(message)
            }
            StatusCode::UNAUTHORIZED => {
                CommandError::rejected(explain_unauthorized(endpoint.service, &server, &message))
            }
            StatusCode::FORBIDDEN => {
                CommandError::rejected(explain_forbidden(endpoint.service, about, &message))
            }
            StatusCode::NOT_FOUND => {
                CommandError::not_found(format!("{server} has no {about} (404 {message})"))
            }
            // The inspector's message names the field.
            StatusCode::BAD_REQUEST
                if endpoint.service == ServiceKind::Inspector && code.is_some() =>
            {
                CommandError::usage(message)
            }
            StatusCode::BAD_REQUEST => {
                CommandError::usage(format!("{server} rejects the request (400): {message}"))
            }
            StatusCode::GONE if code == Some(ErrorCode::EventErased) => {
                CommandError::erased(message)
            }
            StatusCode::GONE if matches!(endpoint.service, ServiceKind::Subscribe) => {
                CommandError::erased(format!("{about} was erased"))
            }
            StatusCode::CONFLICT | StatusCode::GONE | StatusCode::UNPROCESSABLE_ENTITY => {
                CommandError::rejected(message)
            }
            status if status.is_redirection() => {
                CommandError::failed(endpoint.redirects(status.as_u16(), location.as_deref()))
            }
            status if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS => {
                CommandError::unreachable(format!("{server} is unavailable ({status}): {message}"))
            }
            status => CommandError::failed(format!("{server} responded with {status}: {message}")),
        };
        error.into()
    }
}

/// Explains a 401. `server` is the service's name with its address.
fn explain_unauthorized(service: ServiceKind, server: &str, message: &str) -> String {
    // Only the inspector has a separate error for a token whose owner must sign in again. For the
    // other services, that is one more possible cause of this 401.
    let other_cause = match service {
        ServiceKind::Inspector => "",
        ServiceKind::Ingest | ServiceKind::Subscribe => {
            ", or its owner must sign in to the inspector again"
        }
    };
    let text = format!(
        "{server} rejects the token (401 {message}): it is wrong, expired or revoked{other_cause}"
    );
    with_token_commands(service, &text)
}

/// Explains a 403.
fn explain_forbidden(service: ServiceKind, about: &str, message: &str) -> String {
    let text = format!("this token has no access to {about} (403 {message})");
    let requirement = match service {
        ServiceKind::Inspector => {
            return format!("the inspector rejects the request (403): {message}");
        }
        ServiceKind::Ingest => "it needs to be a publish token with this source in its scopes",
        // The message already names the scope that is missing.
        ServiceKind::Subscribe if message.contains("`credentials`") => return text,
        ServiceKind::Subscribe => {
            "a personal or listener token needs this source in its scopes, and its owner must \
             have it"
        }
    };

    // Ingest and subscribe don't report the caller's role, so say who can run the command.
    with_commands(
        &format!("{text}; {requirement}"),
        &[("an administrator can run", &create_token(service))],
    )
}

/// Adds the commands that get a new token to a message.
fn with_token_commands(service: ServiceKind, text: &str) -> String {
    let login = Hint::login("https://…");
    let create = create_token(service);
    let export = Hint::set_variable("HOOKS_TOKEN", "…");

    let mut commands = vec![("as an administrator", &create), ("and use it", &export)];
    if service != ServiceKind::Ingest {
        commands.insert(0, ("sign in again", &login));
    }
    with_commands(text, &commands)
}

/// The command that creates a token for a service.
pub fn create_token(service: ServiceKind) -> Hint {
    match service {
        ServiceKind::Inspector => hooksctl!("tokens add --scope admin"),
        ServiceKind::Ingest => hooksctl!("tokens add --kind publish --scope SOURCE"),
        ServiceKind::Subscribe => hooksctl!("tokens add --scope SOURCE"),
    }
}

/// The code and the message of an error response. If the body is not in the error format of the
/// inspector or ingest, the message is the body's first line.
fn parse_error(body: &str) -> (Option<ErrorCode>, String) {
    let cut = |message: &str| message.chars().take(MAX_MESSAGE_CHARS).collect::<String>();
    if let Ok(ErrorResponse { error }) = serde_json::from_str(body) {
        let message = match error.code {
            // The message mentions the request id, so append that id.
            ErrorCode::Internal => format!("{} {}", cut(&error.message), error.request_id),
            _ => cut(&error.message),
        };
        return (Some(error.code), message);
    }

    match serde_json::from_str(body) {
        Ok(IngestError { error }) => (None, cut(&error)),
        Err(_) => (None, cut(body.lines().next().unwrap_or_default())),
    }
}

/// Reads a body until it ends, fails or reaches [`MAX_ERROR_BYTES`].
async fn first_bytes(mut response: Response) -> Vec<u8> {
    let mut body = Vec::new();
    while body.len() < MAX_ERROR_BYTES {
        match response.chunk().await {
            Ok(Some(chunk)) => body.extend_from_slice(&chunk),
            _ => break,
        }
    }
    body
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_all_services_have_a_message() {
        let internal =
            r#"{"error": {"code": "internal", "message": "see", "request_id": "req_1"}}"#;

        assert_eq!(
            parse_error(internal),
            (Some(ErrorCode::Internal), "see req_1".to_owned())
        );
        assert_eq!(
            parse_error(r#"{"error": "too large"}"#),
            (None, "too large".to_owned())
        );
        assert_eq!(
            parse_error("unknown source\nmore"),
            (None, "unknown source".to_owned())
        );
    }
}
