//! The request as handlers see it.

use super::caller::{Caller, RequestOrigin};
use super::error::Error;
use super::form_seal::FormSeal;
use super::{Cookies, Pairs};
use crate::state::AppState;
use bytes::Bytes;
use hooks_core::secrets::sealed::Keyring;
use hooks_inspector_api::ErrorCode;
use hooks_inspector_api::accounts::User;
use hooks_inspector_domain::store::audit::Actor;
use hooks_postgres::PooledConnection;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::HashMap;

const JSON_TYPE: &str = "application/json";
pub(super) const FORM_TYPE: &str = "application/x-www-form-urlencoded";

/// The parts of the request that are known before its body is read.
#[derive(Debug, Clone, Default)]
pub struct IncomingRequest {
    pub method: String,
    pub path: String,
    pub query_string: String,
    pub host: String,
    /// The path of `public_url` that a proxy has removed, such as `/hooks`. Usually empty.
    pub prefix: String,
    /// Whether the client used TLS, as far as the inspector can tell.
    pub https: bool,
    /// Whether the client is on this machine and no proxy or tunnel forwarded the request.
    pub direct: bool,
    pub origin: RequestOrigin,
    /// The headers that handlers use (`HANDLER_HEADERS` in `serve.rs`), by their lower-case names.
    pub headers: HashMap<&'static str, String>,
    pub cookies: Cookies,
}

impl IncomingRequest {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(String::as_str)
    }

    /// Whether `Content-Type` names this media type, with or without parameters.
    pub(super) fn has_media_type(&self, expected: &str) -> bool {
        let content_type = self.header("content-type").unwrap_or_default();
        let media_type = content_type.split(';').next().unwrap_or_default();
        media_type.trim().eq_ignore_ascii_case(expected)
    }

    /// Whether a page's JavaScript sent the request without any action by the user, to refresh a
    /// part of the page or to stream new events.
    pub fn is_background(&self) -> bool {
        self.header("x-hooks-refresh").is_some()
            || self.header("accept") == Some("text/event-stream")
    }

    /// Whether the response's cookies get the attribute `Secure`.
    pub fn secure_cookies(&self, state: &AppState) -> bool {
        state.config.inspector.secure_cookies.unwrap_or(self.https)
    }

    /// The public address: `public_url`, else the host of this request.
    pub fn base_url(&self, state: &AppState) -> String {
        if let Some(url) = &state.config.public_url {
            return url.clone();
        }

        let scheme = if self.https { "https" } else { "http" };
        format!("{scheme}://{}", self.host)
    }
}

/// An authorised request with its body.
#[derive(Debug, Clone)]
pub struct RequestContext {
    pub state: AppState,
    pub caller: Caller,
    pub incoming: IncomingRequest,
    /// The parameters of the path, decoded.
    pub params: HashMap<String, String>,
    pub query: Pairs,
    pub body: Bytes,
    /// Whether events may be read from the standby. This is false for requests that change
    /// something, because a handler that fails on the standby is run again on the primary.
    pub may_use_standby: bool,
}

impl RequestContext {
    /// A path parameter. The route's path names it, so it is always present.
    pub fn param(&self, name: &str) -> &str {
        self.params.get(name).map_or("", String::as_str)
    }

    /// Parses a path parameter as a UUID. An invalid UUID gets the error "no such `what`".
    pub fn uuid(&self, name: &str, what: &'static str) -> Result<uuid::Uuid, Error> {
        self.param(name).parse().map_err(|_| Error::NotFound(what))
    }

    /// The path parameter `id`, as the id of a subscription or a delivery.
    pub fn id<T: From<String>>(&self) -> T {
        self.param("id").to_owned().into()
    }

    /// The signed-in user or the token's owner. Fails with [`Error::Unauthorized`] without one.
    pub fn user(&self) -> Result<&User, Error> {
        self.caller.user.as_ref().ok_or(Error::Unauthorized)
    }

    /// The caller as the audit log records them.
    pub fn actor(&self) -> Actor {
        self.caller.actor(&self.incoming.origin)
    }

    /// The encryption keys for storing a new secret.
    ///
    /// # Errors
    /// If no keys are set, or if they don't belong to this database, in which case no other service
    /// could decrypt the secret.
    pub fn keyring_for_encrypting(&self) -> Result<&Keyring, Error> {
        let refuse = |reason: &str| {
            let message = format!("the inspector cannot encrypt secrets: {reason}");
            Error::unprocessable(ErrorCode::NoSecretKeys, message)
        };

        if let Some(check) = &self.state.key_check
            && let Some(wrong_keys) = check.failure()
        {
            return Err(refuse(&wrong_keys.to_string()));
        }
        let keyring = self.state.keyring.as_ref();
        keyring.ok_or_else(|| refuse("set HOOKS_SECRET_KEYS for it"))
    }

    /// Whether the caller may get the exact bodies of a source that they may see
    /// (docs/design/verification.md#masked-credentials).
    pub fn may_read_bodies(&self, source: &str) -> bool {
        let schemes = &self.state.schemes;
        self.caller.reads_credentials() || !schemes.locations(source).has_credential_in_body()
    }

    /// Fails unless [`Self::may_read_bodies`].
    pub fn check_reads_bodies(&self, source: &str) -> Result<(), Error> {
        if self.may_read_bodies(source) {
            return Ok(());
        }
        Err(Error::Forbidden(
            "this includes events that have their credential in the body, so it requires an \
             administrator or a token with the scope `credentials`",
        ))
    }

    /// The path parameter `sequence`.
    pub fn sequence(&self) -> Result<i64, Error> {
        match self.param("sequence").parse() {
            Ok(sequence) if sequence > 0 => Ok(sequence),
            _ => Err(Error::NotFound("event")),
        }
    }

    /// Takes a connection to the primary from the pool.
    pub async fn connection(&self) -> Result<PooledConnection, Error> {
        Ok(self.state.connection().await?)
    }

    /// Takes a connection for reading events. It leads to the standby if the request may use the
    /// standby and the standby has caught up, and otherwise to the primary.
    pub async fn read_connection(&self) -> Result<PooledConnection, Error> {
        Ok(self.state.read_connection(self.may_use_standby).await?)
    }

    /// Parses the JSON body. An empty body counts as `{}`. Every body type rejects unknown members.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, Error> {
        self.expect_media_type(JSON_TYPE)?;
        Ok(hooks_input::body::read(&self.body)?)
    }

    /// For routes that take no body: rejects any JSON body other than `{}`, because its content
    /// would be silently ignored.
    pub fn expect_no_members(&self) -> Result<(), Error> {
        if self.incoming.has_media_type(JSON_TYPE) {
            self.json::<EmptyObject>()?;
        }
        Ok(())
    }

    /// Parses the body as an HTML form. If the form was shown again with masks in place of the
    /// secrets that had been typed, the result has those secrets.
    pub fn form(&self) -> Result<Pairs, Error> {
        self.expect_media_type(FORM_TYPE)?;
        self.form_seal()
            .restore(Pairs::parse(&String::from_utf8_lossy(&self.body)))
    }

    /// Encrypts hidden fields for the caller's session.
    pub fn form_seal(&self) -> FormSeal {
        let browser = self.caller.browser.as_ref();
        let session = browser.map(|browser| browser.csrf.clone());
        FormSeal::new(self.state.keyring.clone(), session.unwrap_or_default())
    }

    /// Fails if there is a body of another media type.
    fn expect_media_type(&self, expected: &'static str) -> Result<(), Error> {
        if !self.body.is_empty() && !self.incoming.has_media_type(expected) {
            return Err(Error::MediaType(expected));
        }
        Ok(())
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EmptyObject {}
