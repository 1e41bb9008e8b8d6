//! Handles the ways in which real OAuth2 token endpoints differ from RFC 6749. Both the push-worker
//! and single sign-on call such endpoints.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hooks_verify::mask::Secrets;
use serde_json::Value;
use url::form_urlencoded::byte_serialize;

/// Longer `error` codes are not recorded. Those of RFC 6749 have at most 25 characters.
const MAX_CODE_BYTES: usize = 64;
/// The JSON pointers at which to look for an error's explanation: first the field of RFC 6749, then
/// Okta's, then those of API gateways.
const DESCRIPTION_POINTERS: [&str; 4] = [
    "/error_description",
    "/errorSummary",
    "/error/message",
    "/message",
];

/// The id and the secret of an OAuth2 client.
#[derive(Clone, Copy, derive_more::Debug)]
pub struct ClientCredentials<'a> {
    /// The client's public identifier, which OAuth2 calls `client_id`.
    pub id: &'a str,
    /// The client's password, which OAuth2 calls `client_secret`.
    #[debug(skip)]
    pub secret: &'a str,
}

impl ClientCredentials<'_> {
    /// Returns the value of `Authorization`. With `form_encodes`, the id and the secret are
    /// form-encoded first.
    ///
    /// RFC 6749 (section 2.3.1) requires that encoding, but many servers don't decode it.
    pub fn basic(self, form_encodes: bool) -> String {
        let pair = if form_encodes {
            format!("{}:{}", form_encoded(self.id), form_encoded(self.secret))
        } else {
            format!("{}:{}", self.id, self.secret)
        };
        format!("Basic {}", STANDARD.encode(pair))
    }

    /// Whether form-encoding changes the credentials. If it does, a rejected request is worth
    /// repeating with the other encoding.
    pub fn has_two_forms(self) -> bool {
        self.basic(true) != self.basic(false)
    }

    /// Returns the secrets to mask in a response that quotes the credentials.
    pub fn secrets(self) -> Secrets {
        let mut secrets = Secrets::default();
        secrets.add(self.secret);
        secrets.add_header(&self.basic(true));
        secrets.add_header(&self.basic(false));
        secrets
    }
}

fn form_encoded(text: &str) -> String {
    byte_serialize(text.as_bytes()).collect()
}

/// Whether a response's `error` field is a code, such as `invalid_client`. Some servers put a
/// sentence there.
pub fn is_error_code(error: &str) -> bool {
    let is_code_byte = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte);
    (1..=MAX_CODE_BYTES).contains(&error.len()) && error.bytes().all(is_code_byte)
}

/// Returns the code of an error response, such as `invalid_client`.
pub fn error_code(response: &Value, secrets: &Secrets) -> Option<String> {
    let error = response["error"].as_str()?;
    if !is_error_code(error) {
        return None;
    }
    Some(secrets.mask(error))
}

/// Returns the server's explanation of an error. Only administrators may see it.
pub fn error_description(response: &Value, secrets: &Secrets) -> Option<String> {
    let description = DESCRIPTION_POINTERS
        .iter()
        .find_map(|path| response.pointer(path)?.as_str());
    let sentence = response["error"]
        .as_str()
        .filter(|error| !is_error_code(error));

    description.or(sentence).map(|text| secrets.mask(text))
}

/// Whether an error response may mean that the server has misread the client's id or secret. This
/// has to guess, because few servers use the status and the code that RFC 6749 prescribes.
pub fn may_be_about_credentials(status: u16, code: Option<&str>) -> bool {
    match code {
        Some("invalid_client") => true,
        Some("invalid_scope" | "invalid_target" | "unsupported_grant_type") => false,
        _ => matches!(status, 200 | 400 | 401 | 403),
    }
}

/// Joins the explanations after both encodings of the credentials have failed, because either
/// response may name the real cause.
pub fn join_descriptions(first: Option<&str>, second: Option<&str>) -> Option<String> {
    if let Some(first) = first
        && let Some(second) = second
        && first != second
    {
        // Truncate the first explanation, so that both fit into a stored error message.
        return Some(format!(
            "{first:.200}; with the other encoding of the secret: {second}"
        ));
    }
    first.or(second).map(str::to_owned)
}
