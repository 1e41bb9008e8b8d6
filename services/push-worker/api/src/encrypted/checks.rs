//! Validates the encrypted settings, as far as that is possible without the network, a TLS library
//! or the script engine. No error message quotes a value, because it may be a secret.

use super::{BasicAuth, EncryptedSettings, Headers, OAuth2, Tls};
use crate::SigningScheme;
use hooks_core::FieldError;
use hooks_http1::{is_hop_by_hop, is_token};
use hooks_verify::{Message, Secret, Signer, SigningChanges};
use std::collections::BTreeSet;
use time::OffsetDateTime;
use url::Url;

/// The maximum number of headers, and also of `scopes` and of `params`.
const MAX_ENTRIES: usize = 32;
/// The maximum size of all header names and values together. By default, nginx accepts a header
/// line of this size.
const MAX_HEADER_BYTES: usize = 8 * 1024;
/// The maximum size of `basic_auth` or `oauth2`. Encoded in Base64, this still fits into a header
/// line.
const MAX_CREDENTIAL_BYTES: usize = 5 * 1024;
/// The maximum size of each member of `tls`, which is enough for about 40 certificates.
const MAX_PEM_BYTES: usize = 64 * 1024;
/// The maximum size of a script's source text.
const MAX_SCRIPT_BYTES: usize = 64 * 1024;

/// The token request parameters that `params` must not contain, because the relay sets them itself.
const STANDARD_PARAMETERS: [&str; 4] = ["grant_type", "scope", "client_id", "client_secret"];

impl EncryptedSettings {
    /// Returns the errors in these settings, for a subscription with this `url` and `signing`. The
    /// inspector also checks the address of `token_url`, the content of `tls` and the syntax of the
    /// script.
    pub(crate) fn errors(&self, url: &str, signing: &SigningScheme) -> Vec<FieldError> {
        let mut errors = Vec::new();
        if self.names().is_empty() {
            return errors;
        }

        let signing_headers = signature_headers(signing);
        if let Some(headers) = &self.headers {
            errors.extend(header_errors(headers, &signing_headers));
        }
        errors.extend(self.authorization_error(&signing_headers));

        if let Some(basic_auth) = &self.basic_auth {
            errors.extend(basic_auth.errors());
        }
        if let Some(oauth2) = &self.oauth2 {
            errors.extend(oauth2.errors());
        }
        if let Some(tls) = &self.tls {
            errors.extend(tls.errors(url));
        }

        if let Some(script) = &self.transform
            && script.len() > MAX_SCRIPT_BYTES
        {
            errors.push(FieldError::new(
                "transform",
                "must not be larger than 64 KiB",
            ));
        }
        errors
    }

    /// Returns an error if several settings set `Authorization`.
    fn authorization_error(&self, signing_headers: &[String]) -> Option<FieldError> {
        let has_header = self
            .headers
            .iter()
            .flatten()
            .any(|(name, _)| normalize_name(name) == "authorization");

        let mut setters = Vec::new();
        if self.oauth2.is_some() {
            setters.push("oauth2");
        }
        if self.basic_auth.is_some() {
            setters.push("basic_auth");
        }
        // Count only one of `headers` and `signing`, because `header_errors` already reports a
        // conflict between them.
        if has_header {
            setters.push("headers.Authorization");
        } else if signing_headers.iter().any(|name| name == "authorization") {
            setters.push("signing");
        }

        let [first, second, ..] = setters[..] else {
            return None;
        };
        let message = format!(
            "cannot be combined with `{second}`, because both set Authorization; remove one"
        );
        Some(FieldError::new(first, message))
    }
}

const CONTROL_ERROR: &str = "must not contain control characters, such as a line break";

fn has_control(text: &str) -> bool {
    text.contains(char::is_control)
}

/// Returns the field that an error about a header names, such as `headers.X-Api-Key`. An invalid
/// name is left out, because it may be a misplaced secret.
pub(super) fn header_field(name: &str) -> String {
    if is_token(name.as_bytes()) {
        format!("headers.{name}")
    } else {
        "headers".to_owned()
    }
}

/// Normalizes a header name, because many frameworks treat `X_Api_Key` and `x-api-key` as the same
/// header.
fn normalize_name(name: &str) -> String {
    name.to_ascii_lowercase().replace('_', "-")
}

fn header_errors(headers: &Headers, signing_headers: &[String]) -> Vec<FieldError> {
    let bytes: usize = headers
        .iter()
        .map(|(name, value)| name.len() + value.expose().len())
        .sum();

    let mut errors = Vec::new();
    if headers.len() > MAX_ENTRIES {
        errors.push(FieldError::new(
            "headers",
            "must not have more than 32 headers",
        ));
    }
    if bytes > MAX_HEADER_BYTES {
        errors.push(FieldError::new(
            "headers",
            "must not be larger than 8 KiB together",
        ));
    }
    if !errors.is_empty() {
        return errors;
    }

    let mut earlier_names = BTreeSet::new();
    for (name, value) in headers {
        let key = normalize_name(name);
        let message = if !is_token(name.as_bytes()) {
            "has an invalid name; use letters, digits and `-`, without spaces or a colon"
        } else if is_hop_by_hop(key.as_bytes()) {
            "belongs to the connection and cannot be set; remove it"
        } else if key.starts_with("x-hooks-") {
            "names that start with X-Hooks- are reserved; use another name"
        } else if signing_headers.contains(&key) {
            "the signing scheme sets this header; remove it, or change `signing`"
        } else if !earlier_names.insert(key) {
            "is a duplicate; names are compared without case, and `_` equals `-`"
        } else if has_control(value.expose()) {
            CONTROL_ERROR
        } else {
            continue;
        };
        errors.push(FieldError::new(header_field(name), message));
    }
    errors
}

/// Returns the normalized names of the headers that a signing scheme sets or removes.
fn signature_headers(signing: &SigningScheme) -> Vec<String> {
    let Some(example) = signing.preset().and_then(sign_example) else {
        return Vec::new();
    };
    example
        .replaces
        .iter()
        .map(|name| normalize_name(name))
        .collect()
}

/// Signs a sample request, to see which headers a preset sets. Returns None for unknown names, and
/// for schemes that sign inside a body of their own format.
pub(super) fn sign_example(preset: &str) -> Option<SigningChanges> {
    let message = Message {
        method: "POST",
        url: "https://example.com/",
        headers: &[],
        body: b"{}",
        id: "id",
        event_type: None,
        now: OffsetDateTime::UNIX_EPOCH,
    };

    // Schemes need secrets in different formats, so try two. The first is valid as text, hex and
    // Base64.
    let secrets = ["0123456789abcdef".repeat(4), "user:password".to_owned()].map(Secret::from);
    secrets.iter().find_map(|secret| {
        Signer::new(&preset.into(), secret)
            .ok()?
            .sign(&message)
            .ok()
    })
}

impl BasicAuth {
    fn errors(&self) -> Vec<FieldError> {
        let username = &self.username;
        let password = self.password.expose();
        let mut errors = Vec::new();
        let mut reject = |field: &str, message: &str| errors.push(FieldError::new(field, message));

        if username.contains(':') {
            reject("basic_auth.username", "must not contain a colon");
        }
        if has_control(username) {
            reject("basic_auth.username", CONTROL_ERROR);
        }
        if has_control(password) {
            reject("basic_auth.password", CONTROL_ERROR);
        }
        if username.len() + password.len() > MAX_CREDENTIAL_BYTES {
            reject("basic_auth", "must not be larger than 5 KiB");
        }
        errors
    }
}

impl OAuth2 {
    fn errors(&self) -> Vec<FieldError> {
        let secret = self.client_secret.expose();
        let mut errors = Vec::new();
        let mut reject = |field: &str, message: &str| errors.push(FieldError::new(field, message));

        if self.client_id.is_empty() {
            reject("oauth2.client_id", "must not be empty");
        }
        if has_control(&self.client_id) {
            reject("oauth2.client_id", CONTROL_ERROR);
        }
        if secret.is_empty() {
            reject("oauth2.client_secret", "must not be empty");
        }
        if has_control(secret) {
            reject("oauth2.client_secret", CONTROL_ERROR);
        }

        if !self.scopes.iter().all(|scope| is_scope(scope)) {
            reject(
                "oauth2.scopes",
                "must list each scope separately, without spaces",
            );
        }
        if self.scopes.len() > MAX_ENTRIES {
            reject("oauth2.scopes", "must not have more than 32 scopes");
        }

        if self.params.len() > MAX_ENTRIES {
            reject("oauth2.params", "must not have more than 32 parameters");
        }
        if self.params.contains_key("") {
            reject("oauth2.params", "must not have an empty name");
        }
        if self.total_bytes() > MAX_CREDENTIAL_BYTES {
            reject("oauth2", "must not be larger than 5 KiB");
        }

        let message =
            "is a standard parameter; remove it, and use `client_id`, `client_secret` or `scopes`";
        for name in STANDARD_PARAMETERS {
            if self.params.contains_key(name) {
                reject(&format!("oauth2.params.{name}"), message);
            }
        }
        errors
    }

    fn total_bytes(&self) -> usize {
        let scope_bytes: usize = self.scopes.iter().map(String::len).sum();
        let param_bytes: usize = self
            .params
            .iter()
            .map(|(name, value)| name.len() + value.expose().len())
            .sum();

        self.client_id.len() + self.client_secret.expose().len() + scope_bytes + param_bytes
    }
}

fn is_scope(scope: &str) -> bool {
    !scope.is_empty() && scope.chars().all(|c| c.is_ascii_graphic())
}

impl Tls {
    fn errors(&self, url: &str) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let mut reject = |field: &str, message: &str| errors.push(FieldError::new(field, message));

        let is_http = Url::parse(url).is_ok_and(|url| url.scheme() == "http");
        if is_http && *self != Self::default() {
            reject("tls", "needs an https URL; change `url`, or remove `tls`");
        }

        let key = self.key.as_ref().map(|key| key.expose());
        if self.cert.is_some() && key.is_none() {
            reject("tls.key", "is required with `cert`");
        }
        if self.cert.is_none() && key.is_some() {
            reject("tls.cert", "is required with `key`");
        }

        let pems = [self.ca.as_deref(), self.cert.as_deref(), key];
        if pems.iter().flatten().any(|pem| pem.len() > MAX_PEM_BYTES) {
            reject(
                "tls",
                "`ca`, `cert` and `key` must not be larger than 64 KiB each",
            );
        }
        errors
    }
}
