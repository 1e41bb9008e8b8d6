//! Finds and masks the credentials in a stored request by their *location*, such as
//! `header:X-Gitlab-Token`, and recognizes the headers that a proxy in front of the relay has
//! added.
//!
//! A *reader* is anybody who can view or stream events. A *weak signature* covers part of the body,
//! but is valid for other bodies too, so readers must not see it either
//! (docs/design/verification.md#masked-credentials).

use super::credentials::{
    WEAK_HEADER, credentials, in_events_locations, is_sensitive_field, is_sensitive_header,
    is_sensitive_parameter, scheme_headers, weak_locations,
};
use crate::Header;
use crate::keys::encoding::Encoding;
use crate::mask::target::{Masking, masked_target};
use crate::mask::{MASK, MIN_SECRET_LENGTH};
use crate::schemes::special::SIGNED_HEADERS;
use crate::schemes::transform::replace;
use hooks_decode::form;
use memchr::memmem;
use percent_encoding::percent_decode;
use serde::Deserialize;
use serde_json::Value;
use std::borrow::Cow;

/// The headers of proxies and CDNs (docs/concepts/guarantees.md).
const PROXY_HEADERS: [&str; 3] = ["cdn-loop", "forwarded", "x-original-uri"];
const PROXY_PREFIXES: [&str; 2] = ["cf-", "x-forwarded-"];

/// Whether a header comes from a proxy or CDN, judging by its name.
fn is_proxy_header(name: &[u8]) -> bool {
    PROXY_HEADERS
        .iter()
        .any(|header| is_same_name(name, header))
        || PROXY_PREFIXES
            .iter()
            .any(|prefix| starts_with_ignoring_case(name, prefix))
}

fn starts_with_ignoring_case(text: &[u8], prefix: &str) -> bool {
    text.get(..prefix.len())
        .is_some_and(|start| start.eq_ignore_ascii_case(prefix.as_bytes()))
}

/// Whether two names are equal, ignoring case.
pub(super) fn is_same_name(name: &[u8], listed_name: &str) -> bool {
    name.eq_ignore_ascii_case(listed_name.as_bytes())
}

/// The locations of credentials and signed headers in a source's requests. Includes the locations
/// of the source's earlier verifiers, because stored events still have credentials there.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Locations {
    /// The locations whose value is itself a credential, such as `header:X-Gitlab-Token` or
    /// `query:key`. Includes weak signatures, such as `weak_header:X-Sig`, which are masked for
    /// readers but still sent to receivers. Some locations normally hold a credential only in
    /// handshakes. `in_events:LOCATION` says that events have one there too.
    pub credentials: Vec<String>,
    /// The headers that a scheme reads or signs, in lower case.
    pub scheme_headers: Vec<String>,
}

/// The names of the body fields that hold a source's credentials.
#[derive(Debug, Clone, Default)]
pub struct CredentialFields(Vec<String>);

impl CredentialFields {
    /// Whether the source's credential is in a field of this name, or the name suggests a
    /// credential. The name is empty if the JSON pointer names no field.
    pub fn contains(&self, name: &str) -> bool {
        self.0.iter().any(|listed_name| listed_name == name) || is_sensitive_field(name)
    }

    /// Whether a field's value must not be quoted outside its event, as in a finding. A quotation
    /// reveals the value, whereas a search only confirms a guess, so searches use
    /// [`Self::contains`], which covers fewer names.
    pub fn forbids_quoting(&self, name: &str) -> bool {
        const WORDS: [&str; 10] = [
            "accesskey",
            "authorization",
            "clientstate",
            "cookie",
            "credential",
            "jwt",
            "passphrase",
            "passwd",
            "privatekey",
            "signingkey",
        ];

        let letters = name.to_ascii_lowercase().replace(['_', '-'], "");
        self.contains(name) || WORDS.iter().any(|word| letters.contains(word))
    }
}

/// The name of the body's field at a location. `None` if the location is outside the body.
fn body_field_name(location: &str) -> Option<String> {
    match location.split_once(':')? {
        ("form", name) => Some(name.to_owned()),
        ("json", pointer) => Some(innermost_name(pointer)),
        _ => None,
    }
}

/// The innermost name in a JSON pointer, skipping list indexes and `*`: `keys` for `/a/keys/0`.
fn innermost_name(pointer: &str) -> String {
    let is_name = |part: &&str| *part != "*" && !part.bytes().all(|byte| byte.is_ascii_digit());
    pointer
        .rsplit('/')
        .find(is_name)
        .unwrap_or_default()
        .replace("~1", "/")
        .replace("~0", "~")
}

impl Locations {
    /// The locations of a `verifier` setting. Needs no secrets.
    pub fn from_verifier(verifier: &Value) -> Self {
        Self {
            credentials: [
                credentials(verifier),
                weak_locations(verifier),
                in_events_locations(verifier),
            ]
            .concat(),
            scheme_headers: scheme_headers(verifier),
        }
    }

    /// Builds the locations from the header names in a stream message. No locations are needed for
    /// query parameters, because the message's query is already masked.
    pub fn from_headers(credential_headers: &[String], scheme_headers: Vec<String>) -> Self {
        let credentials = credential_headers
            .iter()
            .map(|name| format!("header:{name}"))
            .collect();
        Self {
            credentials,
            scheme_headers,
        }
    }

    /// Adds the locations of another verifier.
    pub fn extend(&mut self, other: &Self) {
        self.credentials.extend_from_slice(&other.credentials);
        self.scheme_headers.extend_from_slice(&other.scheme_headers);
    }

    /// Whether there is a location with this name. `kind` is its prefix, such as `query:`.
    pub(super) fn has_location(&self, kind: &str, name: &[u8]) -> bool {
        self.credentials
            .iter()
            .filter_map(|location| location.strip_prefix(kind))
            .any(|listed_name| is_same_name(name, listed_name))
    }

    /// Whether the source's own credential is in this header.
    pub fn is_credential_header(&self, name: &[u8]) -> bool {
        self.has_header_location("header:", name)
    }

    /// Whether a location with the prefix `kind`, such as `header:`, names this header.
    pub(super) fn has_header_location(&self, kind: &str, name: &[u8]) -> bool {
        if self.has_location(kind, name) {
            return true;
        }

        // A numbered header, such as `X-Sig-1`, has the location `X-Sig-{n}`.
        let digits = name
            .iter()
            .rev()
            .take_while(|byte| byte.is_ascii_digit())
            .count();
        let stem = &name[..name.len() - digits];
        digits > 0 && self.has_location(kind, &[stem, b"{n}"].concat())
    }

    /// The names of the headers that hold the source's own credential or a weak signature with a
    /// `weak_header:` location, in lower case.
    pub fn credential_headers(&self) -> Vec<String> {
        let names = self.credentials.iter().filter_map(|location| {
            location
                .strip_prefix("header:")
                .or(location.strip_prefix(WEAK_HEADER))
        });
        names.map(str::to_ascii_lowercase).collect()
    }

    /// Whether a header holds the source's credential or a weak signature, or its name suggests a
    /// credential.
    pub fn hides_header(&self, name: &[u8]) -> bool {
        self.is_credential_header(name)
            || self.is_weak_signature_header(name)
            || is_sensitive_header(&String::from_utf8_lossy(name))
    }

    /// Whether a query parameter holds the source's credential or a weak signature, or its name
    /// suggests a credential.
    pub fn hides_parameter(&self, name: &str) -> bool {
        self.masking_for_readers(name) != Masking::Nothing
    }

    /// How the query parameter with this name is masked for readers.
    pub(super) fn masking_for_readers(&self, name: &str) -> Masking {
        if self.has_location("query:", name.as_bytes()) {
            Masking::ValueAndCopies
        } else if is_sensitive_parameter(name) || self.is_weak_parameter(name.as_bytes()) {
            Masking::ValueAndLongCopies
        } else {
            Masking::Nothing
        }
    }

    /// Returns the path and query with credentials, weak signatures and their copies masked.
    pub fn masked_target(&self, target: &[u8]) -> String {
        masked_target(&String::from_utf8_lossy(target), |name| {
            self.masking_for_readers(name)
        })
    }

    /// As [`Self::masked_target`], but keeps weak signatures, which receivers check.
    ///
    /// Masks copies only of the source's own credential. A parameter with a suspicious name, such
    /// as `key`, may be an id that the receiver also needs in the path for routing.
    pub fn target_for_receivers(&self, target: &[u8]) -> String {
        masked_target(&String::from_utf8_lossy(target), |name| {
            if self.has_location("query:", name.as_bytes()) {
                Masking::ValueAndCopies
            } else if is_sensitive_parameter(name) {
                Masking::Value
            } else {
                Masking::Nothing
            }
        })
    }

    /// The fields of the body that hold credentials.
    pub fn credential_fields(&self) -> CredentialFields {
        let names = self
            .credentials
            .iter()
            .filter_map(|location| body_field_name(location));
        CredentialFields(names.collect())
    }

    /// Returns the headers with all credentials masked: the source's own credential, headers whose
    /// name suggests a credential, and copies of credentials in other headers. `target` is the path
    /// and query as received.
    pub fn masked_headers(&self, target: &[u8], headers: &[Header]) -> Vec<Header> {
        let headers = self.mask_copies_and_proxy_secrets(target, headers);
        replace_values(&headers, |name, value| self.masked_value(name, value)).into_owned()
    }

    /// The value of a header for display. `None` if nothing in it must be masked.
    fn masked_value(&self, name: &[u8], value: &[u8]) -> Option<Vec<u8>> {
        if self.hides_header(name) {
            return Some(MASK.into());
        }

        // Proxies repeat the URL in headers such as X-Original-Uri.
        let masked = self.masked_target(value);
        if masked == String::from_utf8_lossy(value) {
            return None;
        }
        Some(masked.into_bytes())
    }

    /// Whether a proxy has added this header, and the scheme does not need it.
    pub fn is_added_by_proxy(&self, name: &[u8], headers: &[Header]) -> bool {
        is_proxy_header(name) && !self.is_used_by_scheme(name, headers)
    }

    /// Whether the scheme reads or signs this header of a request.
    pub(super) fn is_used_by_scheme(&self, name: &[u8], headers: &[Header]) -> bool {
        let is_read = |name: &[u8]| {
            self.scheme_headers
                .iter()
                .any(|listed_name| is_same_name(name, listed_name))
        };
        if is_read(name) {
            return true;
        }

        // Contentful lists the signed headers in a header of the request itself.
        headers
            .iter()
            .filter(|(header, _)| is_same_name(header, SIGNED_HEADERS) && is_read(header))
            .flat_map(|(_, names)| names.split(|byte| *byte == b','))
            .any(|signed_name| signed_name.trim_ascii().eq_ignore_ascii_case(name))
    }

    /// Masks the copies of credentials that proxies put into other headers, such as a URL with its
    /// key or password.
    ///
    /// In a header that the scheme uses, masks only the source's own credential from the query,
    /// because any change to such a header breaks the signature.
    pub fn mask_credential_copies<'h>(
        &self,
        target: &[u8],
        headers: &'h [Header],
    ) -> Cow<'h, [Header]> {
        let CredentialValues {
            source_query_credentials,
            header_and_suspected_credentials,
            any_in_query,
        } = self.credential_values(target, headers);

        replace_values(headers, |name, value| {
            let may_repeat_url = any_in_query || is_proxy_header(name);
            let may_have_copy = may_repeat_url || !header_and_suspected_credentials.is_empty();
            if self.is_credential_header(name) || !may_have_copy {
                return None;
            }

            if self.is_used_by_scheme(name, headers) {
                return Some(mask_literals(
                    value,
                    source_query_credentials.iter().map(Vec::as_slice),
                ));
            }

            let secrets = source_query_credentials
                .iter()
                .chain(&header_and_suspected_credentials)
                .map(Vec::as_slice);

            // In a URL, also mask parameters by name, because a proxy may have rewritten the URL,
            // and a short credential cannot be found by its value.
            if may_repeat_url && std::str::from_utf8(value).is_ok_and(|text| text.contains('?')) {
                return Some(mask_literals(self.masked_target(value).as_bytes(), secrets));
            }
            Some(mask_literals(value, secrets))
        })
    }

    /// Collects the credentials of a request, so that their copies can be found.
    fn credential_values(&self, target: &[u8], headers: &[Header]) -> CredentialValues {
        let query = target
            .splitn(2, |byte| *byte == b'?')
            .nth(1)
            .unwrap_or_default();

        let mut source_query_credentials = Vec::new();
        let mut header_and_suspected_credentials = Vec::new();
        for pair in query.split(|byte| *byte == b'&') {
            let Some(at) = pair.iter().position(|byte| *byte == b'=') else {
                continue;
            };

            let name = form::decode(&pair[..at]);
            let values = || [pair[at + 1..].to_vec(), form::decode(&pair[at + 1..])];
            if self.has_location("query:", &name) {
                source_query_credentials.extend(values());
            } else if is_sensitive_parameter(&String::from_utf8_lossy(&name)) {
                header_and_suspected_credentials.extend(values());
            }
        }
        let any_in_query =
            !source_query_credentials.is_empty() || !header_and_suspected_credentials.is_empty();

        for (name, value) in headers {
            if self.is_credential_header(name) {
                header_and_suspected_credentials.push(without_http_scheme(value).to_vec());
                header_and_suspected_credentials.push(last_word(value).to_vec());
                header_and_suspected_credentials.extend(basic_password(value));
            }
        }

        CredentialValues {
            source_query_credentials,
            header_and_suspected_credentials,
            any_in_query,
        }
    }

    /// Whether this header has a secret with which a proxy authenticates itself.
    pub(super) fn is_proxy_secret(&self, name: &[u8], headers: &[Header]) -> bool {
        self.is_added_by_proxy(name, headers) && is_sensitive_header(&String::from_utf8_lossy(name))
    }

    /// As [`Self::mask_credential_copies`], but also masks copies of weak signatures, and the
    /// secrets with which a proxy authenticates itself.
    pub fn mask_copies_and_proxy_secrets<'h>(
        &self,
        target: &[u8],
        headers: &'h [Header],
    ) -> Cow<'h, [Header]> {
        let secrets: Vec<&[u8]> = headers
            .iter()
            .filter(|(name, _)| self.is_proxy_secret(name, headers))
            .map(|(_, value)| last_word(value))
            .collect();

        let masked = self.mask_credential_copies(target, headers);
        let masked = self.mask_signature_copies(target, masked);
        if secrets.is_empty() {
            return masked;
        }

        let masked = replace_values(&masked, |name, value| {
            if self.is_proxy_secret(name, headers) {
                return Some(MASK.into());
            }

            // Cloudflare Access repeats its token in a cookie.
            if is_same_name(name, "cookie") {
                return Some(mask_literals(value, secrets.iter().copied()));
            }
            None
        });
        Cow::Owned(masked.into_owned())
    }
}

/// The values of the credentials in one request. Values from the query are listed twice: as sent,
/// and decoded.
struct CredentialValues {
    /// The source's own credentials in the query.
    source_query_credentials: Vec<Vec<u8>>,
    /// The source's credentials in headers, and parameters whose name suggests a credential.
    header_and_suspected_credentials: Vec<Vec<u8>>,
    /// Whether any value of either list is from the query.
    any_in_query: bool,
}

/// A header's value without `Basic` or `Bearer`. Any other first word may be part of the
/// credential.
fn without_http_scheme(value: &[u8]) -> &[u8] {
    let value = value.trim_ascii();
    for scheme in ["basic ", "bearer "] {
        if starts_with_ignoring_case(value, scheme) {
            return value[scheme.len()..].trim_ascii();
        }
    }
    value
}

/// A credential without a word such as `Bearer` before it.
fn last_word(value: &[u8]) -> &[u8] {
    value
        .trim_ascii()
        .rsplit(|byte| *byte == b' ')
        .next()
        .unwrap_or_default()
}

/// The password in a header's value, if that is HTTP basic authentication.
pub(super) fn basic_password(value: &[u8]) -> Option<Vec<u8>> {
    if !starts_with_ignoring_case(value.trim_ascii(), "basic ") {
        return None;
    }

    let pair = Encoding::Base64.decode(last_word(value))?;
    pair.splitn(2, |byte| *byte == b':')
        .nth(1)
        .map(<[u8]>::to_vec)
}

/// Masks each literal occurrence of the secrets that have at least [`MIN_SECRET_LENGTH`] bytes.
///
/// Masks the whole text if it still contains a percent-encoded secret, such as a password in a URL.
pub(super) fn mask_literals<'s>(
    text: &[u8],
    secrets: impl Iterator<Item = &'s [u8]> + Clone,
) -> Vec<u8> {
    let mut long = secrets.filter(|secret| secret.len() >= MIN_SECRET_LENGTH);
    let masked = long.clone().fold(text.to_vec(), |text, secret| {
        replace(&text, secret, MASK.as_bytes())
    });

    let decoded: Cow<'_, [u8]> = percent_decode(&masked).into();
    let has_escapes = decoded.len() < masked.len();
    if has_escapes && long.any(|secret| memmem::find(&decoded, secret).is_some()) {
        return MASK.into();
    }
    masked
}

/// Replaces each header value for which `change` returns a new value. Copies the headers only if a
/// value changes.
pub(super) fn replace_values<'h>(
    headers: &'h [Header],
    change: impl Fn(&[u8], &[u8]) -> Option<Vec<u8>>,
) -> Cow<'h, [Header]> {
    let mut result = Cow::Borrowed(headers);
    for (at, (name, value)) in headers.iter().enumerate() {
        if let Some(new_value) = change(name, value)
            && new_value != *value
        {
            result.to_mut()[at].1 = new_value;
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn headers(lines: &[(&str, &str)]) -> Vec<Header> {
        lines
            .iter()
            .map(|(name, value)| (name.as_bytes().to_vec(), value.as_bytes().to_vec()))
            .collect()
    }

    #[test]
    fn headers_used_by_the_scheme_do_not_count_as_proxy_headers() {
        let request = headers(&[("X-Contentful-Signed-Headers", "content-type, cf-region")]);
        let cases = [
            (json!("github"), "CF-Connecting-IP", true),
            (json!("github"), "x-forwarded-proto", true),
            (json!("github"), "CDN-Loop", true),
            (json!("github"), "CF-Region", true),
            (json!("github"), "X-GitHub-Event", false),
            (json!("contentful"), "CF-Region", false),
            (
                json!({"type": "token", "from": "header:cf-webhook-auth"}),
                "Cf-Webhook-Auth",
                false,
            ),
            (
                json!({"type": "hmac", "signed": "{header:X-Forwarded-Host}.{body}"}),
                "x-forwarded-host",
                false,
            ),
        ];

        for (verifier, name, is_added_by_proxy) in cases {
            let locations = Locations::from_verifier(&verifier);
            assert_eq!(
                locations.is_added_by_proxy(name.as_bytes(), &request),
                is_added_by_proxy,
                "{verifier} {name}"
            );
        }
    }

    #[test]
    fn copies_of_credentials_and_secrets_of_proxies_are_masked() {
        let locations = Locations::from_verifier(
            &json!({"type": "token", "from": ["query:auth", "header:X-Pass"]}),
        );
        let request = headers(&[
            ("X-Pass", "Bearer password-1"),
            ("X-Original-Uri", "/ingest/a?x=1&auth=long%2Bkey-1"),
            ("X-Envoy-Original-Path", "/a/long+key-1"),
            ("X-Forwarded-Pass", "password-1"),
            ("Cf-Access-Client-Secret", "short"),
            ("Cf-Access-Jwt-Assertion", "eyJhbGciOi"),
            ("Cookie", "CF_Authorization=eyJhbGciOi; a=b"),
            ("X-Forwarded-For", "192.0.2.1"),
        ]);

        let masked =
            locations.mask_copies_and_proxy_secrets(b"/ingest/a?x=1&auth=long%2Bkey-1", &request);

        let values: Vec<_> = masked
            .iter()
            .map(|(_, value)| String::from_utf8_lossy(value))
            .collect();
        let cookie = "CF_Authorization=***; a=b";
        assert_eq!(
            values,
            [
                "Bearer password-1",
                "/ingest/a?x=1&auth=***",
                "/a/***",
                "***",
                "***",
                "***",
                cookie,
                "192.0.2.1"
            ]
        );
    }

    #[test]
    fn credential_fields_are_known_by_their_innermost_name() {
        let from = [
            "json:/value/*/clientState",
            "json:/keys/0",
            "form:pin",
            "header:X-Pass",
        ];
        let fields =
            Locations::from_verifier(&json!({"type": "token", "from": from})).credential_fields();

        assert!(
            ["clientState", "keys", "pin", "apiKey"]
                .iter()
                .all(|name| fields.contains(name))
        );
        assert!(
            !["value", "X-Pass", ""]
                .iter()
                .any(|name| fields.contains(name))
        );
    }

    #[test]
    fn other_headers_keep_their_bytes() {
        let mut request = headers(&[("X-Link", "https://example.com/?page=2")]);
        request.push((b"X-Forwarded-Name".to_vec(), b"caf\xe9?".to_vec()));

        let masked = Locations::default()
            .mask_copies_and_proxy_secrets(b"/ingest/a?key=long-key-1", &request);

        assert_eq!(*masked, request);
    }

    #[test]
    fn copy_with_spaces_or_escapes_is_masked() {
        let locations =
            Locations::from_verifier(&json!({"type": "token", "from": "header:X-Pass"}));

        for (credential, copy, expected) in [
            ("open sesame now", "open sesame now", "***"),
            ("Bearer open sesame", "Bearer open sesame", "Bearer ***"),
            ("p@ss+word", "https://user:p%40ss+word@example.com", "***"),
            ("p@ss+word", "a%40b", "a%40b"),
        ] {
            let request = headers(&[("X-Pass", credential), ("X-Copy", copy)]);
            let masked = locations.mask_credential_copies(b"/a", &request);

            assert_eq!(masked[1].1, expected.as_bytes(), "{copy}");
        }
    }
}
