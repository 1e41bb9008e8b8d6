//! Masks credentials that a handler repeats in its response, as debug pages do.

use crate::client::receiver::TargetResponse;
use crate::client::stream::Message;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hooks_core::{ExposeSecret as _, Secret};
use hooks_filter::{BodyFormat, Json, Node};
use hooks_http1::Request;
use hooks_net::redirect;
use hooks_outgoing::handler_error::HandlerError;
use hooks_subscribe_api::forward::MAX_RESPONSE_BYTES;
use hooks_verify::mask::{MASK, Secrets};
use hooks_verify::{CredentialFields, Locations, presets};
use percent_encoding::percent_decode_str;
use std::cmp::Reverse;
use std::sync::{Arc, LazyLock};

/// The minimum length of a value to mask. Masking shorter ones would damage ordinary words.
const MIN_SECRET_BYTES: usize = 6;
/// The maximum nesting depth of a body, which is limited because the search is recursive.
/// `serde_json` has the same limit.
const MAX_DEPTH: usize = 128;
/// The limit for the total size of a body's credentials, because masking each credential takes a
/// pass over the response.
const MAX_CREDENTIAL_BYTES: usize = 256 << 10;

/// Masks the values of the request's headers and query wherever a response repeats them in its body
/// or its `Location`, the two parts that are shown.
///
/// Any header can contain a credential, even one from `--header`. So only headers that are known
/// to be harmless stay visible.
pub fn response(response: &mut TargetResponse, request: &Request, event: &Message) {
    let mut values = private_values(request);
    values.retain(|value| *value != event.provider_id && Some(value) != event.event_type.as_ref());
    let secrets = secrets(values.into_iter());

    let excerpt = String::from_utf8_lossy(&response.excerpt);
    response.excerpt = secrets.mask(&excerpt).into_bytes();

    for (name, value) in &mut response.head.headers {
        if name.eq_ignore_ascii_case("location") {
            *value = redirect::target(&secrets.mask(value));
        }
    }
    response.secrets = Arc::new(secrets);
}

/// A handler's error response, together with the parts of the request that it may repeat.
pub struct ErrorResponse {
    /// The beginning of the response, in which [`response`] has masked the request's headers.
    pub excerpt: Vec<u8>,
    pub is_cut_off: bool,
    pub request_secrets: Arc<Secrets>,
    pub request_target: String,
    pub event_format: BodyFormat,
    pub event_body: Bytes,
}

impl ErrorResponse {
    /// Returns the response's text as it may be reported to the relay. It masks the request's path
    /// and query, the credentials in the event's body, and the command's own secrets. Returns
    /// `None` if the body can't be searched for credentials.
    ///
    /// This decompresses and parses the event's body, so run it on a blocking thread.
    pub fn for_relay(&self, own_secrets: &[Secret]) -> Option<String> {
        let decoded_target = percent_decode_str(&self.request_target).decode_utf8_lossy();
        let mut url_parts: Vec<&str> = [self.request_target.as_str(), &decoded_target]
            .into_iter()
            .flat_map(|target| target.split(['/', '?', '&', '=']))
            .filter(|part| !part.is_empty())
            .collect();
        url_parts.sort_by_key(|part| Reverse(part.len()));

        let mut values = body_credentials(&self.event_format, &self.event_body)?;
        values.extend(url_parts.iter().map(|part| (*part).to_owned()));
        values.extend(
            own_secrets
                .iter()
                .map(|secret| secret.expose_secret().to_owned()),
        );

        let secrets = secrets(values.into_iter());
        let mask = |text: &str| secrets.mask(&self.request_secrets.mask(text));
        let error = HandlerError::find(&self.excerpt, self.is_cut_off, MAX_RESPONSE_BYTES, &mask);

        // Short parts of the URL are masked only in the extracted text, because masking a path such
        // as `/table` any earlier would damage the tags of an HTML page.
        let mut text = error.stored;
        for part in url_parts {
            text = mask_word(&text, part);
        }
        Some(text)
    }
}

/// Finds the credentials in an event's body, which is parsed in the same way as for filters. `None`
/// if the body can't be decompressed or parsed, or exceeds a limit.
fn body_credentials(format: &BodyFormat, body: &Bytes) -> Option<Vec<String>> {
    let body = format.decompress(body).ok()?;
    if body.trim_ascii().is_empty() {
        return Some(Vec::new());
    }

    // A handler may read a body as a form even if its `Content-Type` says otherwise.
    let form = BodyFormat::from_headers(&[(
        b"content-type".to_vec(),
        b"application/x-www-form-urlencoded".to_vec(),
    )]);
    let text = format.json(&body).or_else(|| form.json(&body))?;
    let json = Json::parse(text).ok()?;
    if json.depth > MAX_DEPTH {
        return None;
    }

    let mut found = Vec::new();
    add_credentials(json.root(), false, &mut found);
    if found.iter().map(String::len).sum::<usize>() > MAX_CREDENTIAL_BYTES {
        return None;
    }
    Some(found)
}

/// Whether any provider puts a credential into a body field with this name. All presets are
/// checked, because a listener can't find out which preset its source uses.
fn is_credential(name: &str) -> bool {
    static FIELDS: LazyLock<CredentialFields> = LazyLock::new(|| {
        let mut locations = Locations::default();
        for preset in presets() {
            locations.extend(&Locations::from_verifier(preset.verifier));
        }
        locations.credential_fields()
    });
    FIELDS.forbids_quoting(name)
}

fn add_credentials(value: Node<'_>, is_in_credential: bool, found: &mut Vec<String>) {
    if is_in_credential
        && value.is_string()
        && let Some(text) = value.text()
        && text.len() >= MIN_SECRET_BYTES
    {
        found.push(text.into_owned());
    }

    for item in value.elements() {
        add_credentials(item, is_in_credential, found);
    }

    for (name, member) in value.members() {
        let name = String::from_utf8_lossy(&name);
        add_credentials(member, is_in_credential || is_credential(&name), found);
    }
}

/// Masks `word` wherever it is not part of a longer word. Unlike [`Secrets`], this also suits
/// values that are too short to mask everywhere.
fn mask_word(text: &str, word: &str) -> String {
    let mut masked = String::new();
    let mut end = 0;

    for (start, _) in text.match_indices(word) {
        let before = &text[..start];
        let follows_escape = before
            .rsplit_once('%')
            .is_some_and(|(_, digits)| digits.len() == 2);
        let continues_word = before.ends_with(char::is_alphanumeric) && !follows_escape;
        if !continues_word && !text[start + word.len()..].starts_with(char::is_alphanumeric) {
            masked += &text[end..start];
            masked += MASK;
            end = start + word.len();
        }
    }
    masked + &text[end..]
}

/// Returns the values in a request's headers and query that may be credentials.
fn private_values(request: &Request) -> Vec<String> {
    let mut values = Vec::new();
    for (name, value) in &request.headers {
        if !is_public(name) {
            values.push(String::from_utf8_lossy(value).into_owned());
        }
    }

    if let Some((_, query)) = request.target.split_once('?') {
        for (_, value) in url::form_urlencoded::parse(query.as_bytes()) {
            values.push(value.into_owned());
        }
    }
    values
}

fn is_public(header: &[u8]) -> bool {
    let name = String::from_utf8_lossy(header).to_ascii_lowercase();
    let is_standard = matches!(
        name.as_str(),
        "accept" | "content-length" | "content-type" | "host" | "user-agent"
    );
    is_standard || name.starts_with("x-hooks-") || name.ends_with("-timestamp")
}

/// Returns a value and each part of it that a handler may repeat: the token of `Bearer TOKEN`, each
/// cookie, the user and password of `Basic`, and the key after `whsec_`. Parts that the value lacks
/// are returned empty, and [`secrets`] drops them as too short.
fn parts(value: &str) -> Vec<String> {
    let (scheme, token) = value.rsplit_once(' ').unwrap_or_default();
    let cookies = value
        .split(';')
        .filter_map(|cookie| Some(cookie.split_once('=')?.1));

    let login_bytes = if scheme.eq_ignore_ascii_case("basic") {
        STANDARD.decode(token).unwrap_or_default()
    } else {
        Vec::new()
    };
    let login = String::from_utf8_lossy(&login_bytes);
    // Some providers send their API key as the user name.
    let (user, password) = login.split_once(':').unwrap_or_default();

    let key = value.strip_prefix("whsec_").unwrap_or_default();

    [value, token, user, password, key]
        .into_iter()
        .chain(cookies)
        .map(str::to_owned)
        .collect()
}

fn secrets(values: impl Iterator<Item = String>) -> Secrets {
    let mut secrets = Secrets::default();
    for part in values.flat_map(|value| parts(&value)) {
        if part.len() >= MIN_SECRET_BYTES {
            secrets.add(&part);
        }
    }
    secrets
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_with_entities_is_masked() {
        let secrets = secrets(["salt&<pepper>/+".to_owned()].into_iter());

        for (page, masked) in [
            (
                "<p>got salt&amp;&lt;pepper&gt;&#x2F;&#43;</p>",
                "<p>got ***</p>",
            ),
            ("got salt&amp;%3Cpepper%3E/+!", "got ***!"),
            ("got salt&amp;&lt;pepper&g", "got ***"),
        ] {
            assert_eq!(secrets.mask(page), masked);
        }
    }

    #[test]
    fn relay_gets_the_message_of_a_long_page_and_none_of_its_tables() {
        let styles = "p {}".repeat(2000);
        let page = format!(
            "<style>{styles}</style><h1>RuntimeError at /table</h1>\
             <pre>The URL lacks a slash</pre><table><td>MARKED"
        );
        let response = ErrorResponse {
            excerpt: page.into_bytes(),
            is_cut_off: false,
            request_secrets: Arc::default(),
            request_target: "/table".to_owned(),
            event_format: BodyFormat::from_headers(&[(b"accept".to_vec(), b"*/*".to_vec())]),
            event_body: Bytes::new(),
        };

        assert_eq!(
            response.for_relay(&[]).as_deref(),
            Some("RuntimeError at /***: The URL lacks a slash")
        );
    }

    #[test]
    fn keys_in_a_body_are_credentials_in_any_spelling() {
        for name in ["private_key", "accessKey", "Signing-Key", "cookie"] {
            assert!(is_credential(name), "{name}");
        }
        assert!(!is_credential("currency"));
    }

    #[test]
    fn signing_secret_is_masked_without_its_prefix() {
        let secrets = secrets(["whsec_open-sesame".to_owned()].into_iter());

        assert_eq!(secrets.mask("key open-sesame!"), "key ***!");
    }

    #[test]
    fn short_parts_of_a_path_are_masked_only_as_words() {
        let text = r"Cannot POST /in/x (%2Fin, \/in) in invoice.js, line in";

        assert_eq!(
            mask_word(text, "in"),
            r"Cannot POST /***/x (%2F***, \/***) *** invoice.js, line ***"
        );
    }

    #[test]
    fn whole_encoded_and_cut_secrets_are_masked() {
        let secrets = secrets(["Bearer open/sesame-42".to_owned(), "eu".to_owned()].into_iter());
        let mask = |text| secrets.mask(text);

        assert_eq!(mask("got Bearer open/sesame-42 in eu"), "got *** in eu");
        assert_eq!(mask("open%2Fsesame-42, open/sesame-42."), "***, ***.");
        assert_eq!(mask("é token=open/sesa"), "é token=***");
    }
}
