//! Contentful: an HMAC of the method, path, headers and body. The request lists which headers are
//! signed.

use crate::SignError;
use crate::keys::algorithm::{any_equal, any_mac_matches};
use crate::keys::encoding::Encoding;
use crate::keys::mac::{Hash, MacKey};
use crate::keys::spec::KeySpec;
use crate::message::{Message, SigningChanges, signing_key};
use crate::request::RequestView;
use crate::request::public_url::{self, PublicUrl};
use crate::schemes::check::{Check, CompileContext, Coverage, SignsUrl};
use crate::schemes::renewable::{self, NotRenewable, RenewedSignature};
use crate::schemes::signed_parts::endpoint_id;
use crate::schemes::timestamp::TimeUnit;
use crate::verdict::Rejection;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use subtle::Choice;
use time::{Duration, OffsetDateTime};

pub(crate) const SIGNATURE: &str = "x-contentful-signature";
/// Lists the headers that the signature of this request covers.
pub(crate) const SIGNED_HEADERS: &str = "x-contentful-signed-headers";
pub(crate) const TIMESTAMP: &str = "x-contentful-timestamp";

/// All of Contentful's secrets have this length.
const SECRET_LENGTH: usize = 64;
/// The maximum number of signed headers that are read. Contentful signs fewer; the rest of a list
/// is ignored.
const MAX_HEADERS: usize = 100;

/// The characters that JavaScript's `encodeURIComponent` escapes.
const URI_COMPONENT_ESCAPES: &AsciiSet = &all_but(b"-_.!~*'()");
/// The characters that `encodeURI` escapes.
const URI_ESCAPES: &AsciiSet = &all_but(b"-_.!~*'();/?:@&=+$,#");

/// All characters except letters, digits and these.
const fn all_but(plain: &[u8]) -> AsciiSet {
    let mut set = NON_ALPHANUMERIC.remove(plain[0]);
    let mut at = 1;
    while at < plain.len() {
        set = set.remove(plain[at]);
        at += 1;
    }
    set
}

#[derive(Debug)]
struct Contentful {
    keys: Vec<MacKey>,
    secrets_are_newest_first: bool,
    address: PublicUrl,
}

pub(crate) fn compile(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let keys = context.keys(&KeySpec::TEXT, |key| match key.len() {
        SECRET_LENGTH => Ok(MacKey::new(Hash::Sha256, &key)),
        _ => Err(format!("must have {SECRET_LENGTH} characters").into()),
    });

    Some(Box::new(Contentful {
        secrets_are_newest_first: context.settings.secrets_are_newest_first,
        keys,
        address: context.address.clone(),
    }))
}

/// Escapes the path as Contentful's library does: first the query as one component, then the whole
/// path.
fn escape_path(path: &str) -> String {
    let mut parts = path.split('?');
    let name = parts.next().unwrap_or_default();
    let whole = match parts.next().filter(|query| !query.is_empty()) {
        Some(query) => format!(
            "{name}?{}",
            utf8_percent_encode(query, URI_COMPONENT_ESCAPES)
        ),
        None => name.to_owned(),
    };
    utf8_percent_encode(&whole, URI_ESCAPES).to_string()
}

/// The signed header lines, sorted by name. Always includes the timestamp and the list of signed
/// headers.
fn signed_lines(mut headers: BTreeMap<String, Vec<u8>>, time: &[u8]) -> Vec<u8> {
    headers.insert(TIMESTAMP.into(), time.to_vec());

    // The list of signed headers includes its own name.
    headers.insert(SIGNED_HEADERS.into(), Vec::new());
    let names: Vec<&str> = headers.keys().map(String::as_str).collect();
    let names = names.join(",").into_bytes();
    headers.insert(SIGNED_HEADERS.into(), names);

    let lines: Vec<Vec<u8>> = headers
        .iter()
        .map(|(name, value)| [name.as_bytes(), b":", value].concat())
        .collect();
    lines.join(&b';')
}

/// Joins the parts of a request into the text that is signed.
fn canonical_request(method: &str, path: &str, lines: &[u8], body: &[u8]) -> Vec<u8> {
    [
        method.as_bytes(),
        b"\n",
        path.as_bytes(),
        b"\n",
        lines,
        b"\n",
        body,
    ]
    .concat()
}

impl Contentful {
    /// The signed header lines of a request, with `time` as its timestamp.
    fn header_lines(&self, view: &RequestView<'_>, time: &[u8]) -> Result<Vec<u8>, Rejection> {
        let list = view.required_header(SIGNED_HEADERS)?;
        let list = String::from_utf8_lossy(&list);

        let mut headers = BTreeMap::new();
        // The order does not matter, but the case does: Contentful's library compares with
        // lower-case names, so it ignores a name with capital letters.
        for name in list.split(',').take(MAX_HEADERS) {
            if name.bytes().any(|byte| byte.is_ascii_uppercase()) {
                continue;
            }
            if let Some(value) = view.header(name)? {
                headers.insert(name.to_owned(), value.to_vec());
            }
        }
        Ok(signed_lines(headers, time))
    }

    /// The signed text of a request with this path and time. `None` if its headers are invalid.
    fn signed_text(&self, view: &RequestView<'_>, path: &str, time: &[u8]) -> Option<Vec<u8>> {
        let lines = self.header_lines(view, time).ok()?;
        Some(canonical_request(
            view.request.method,
            path,
            &lines,
            view.request.body,
        ))
    }

    /// The path and query of the request's public URL.
    fn path(&self, view: &RequestView<'_>) -> String {
        public_url::path_and_query(&self.address.url(view.request.target)).to_owned()
    }
}

impl Check for Contentful {
    fn is_present(&self, view: &RequestView<'_>) -> Result<bool, Rejection> {
        Ok(view.header(SIGNATURE)?.is_some())
    }

    fn credential_name(&self) -> String {
        format!("header {SIGNATURE}")
    }

    fn authenticate(
        &self,
        view: &RequestView<'_>,
        _now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        let signature = view.required_header(SIGNATURE)?;
        let time_text = view.required_header(TIMESTAMP)?;
        let lines = self.header_lines(view, &time_text)?;
        let time = TimeUnit::Millis.read(&time_text).ok_or_else(|| {
            Rejection::malformed(format!("header {TIMESTAMP} is not a time in milliseconds"))
        })?;

        let offered = Encoding::Hex.decode(&signature);
        let path = self.path(view);
        let mut is_match = Choice::from(0);
        for path in [escape_path(&path), path] {
            let text = canonical_request(view.request.method, &path, &lines, view.request.body);
            is_match |= any_mac_matches(&self.keys, offered.as_slice(), &text);
        }

        Rejection::check(is_match.into(), "the signature does not match the secret")?;
        Ok(Some(time))
    }

    fn sign(&self, message: &Message<'_>, changes: &mut SigningChanges) -> Result<(), SignError> {
        let time = TimeUnit::Millis.write(message.now);
        // Sign the same headers as an earlier signature did, or else only the two required headers.
        let lines = self
            .header_lines(&message.view(), time.as_bytes())
            .unwrap_or_else(|_| {
                changes.set_header(SIGNED_HEADERS, format!("{SIGNED_HEADERS},{TIMESTAMP}"));
                signed_lines(BTreeMap::new(), time.as_bytes())
            });

        let path = escape_path(public_url::path_and_query(message.url));
        let text = canonical_request(message.method, &path, &lines, message.body);

        changes.set_header(TIMESTAMP, time);
        changes.set_header(
            SIGNATURE,
            Encoding::Hex.encode(&signing_key(&self.keys)?.digest(&text)),
        );
        Ok(())
    }

    fn renewable(&self) -> Result<SignsUrl, NotRenewable> {
        Ok(SignsUrl(true))
    }

    fn renew(&self, view: &RequestView<'_>, now: OffsetDateTime) -> Option<RenewedSignature> {
        let offered = Encoding::Hex.decode(&view.required_header(SIGNATURE).ok()?);
        let old_time = view.required_header(TIMESTAMP).ok()?;
        let paths = [escape_path(&self.path(view)), self.path(view)];

        // Find the spelling of the path and the key that made the old signature.
        let mut alternatives = paths
            .iter()
            .flat_map(|path| self.keys.iter().map(move |key| (path, key)));
        let fallback = alternatives.clone().next();
        let original = alternatives.find(|(path, key)| {
            self.signed_text(view, path, &old_time)
                .is_some_and(|text| any_equal(offered.as_slice(), &key.digest(&text)).into())
        });
        let (path, mut key) = original.or(fallback)?;

        // The header has room for only one signature, so the newest secret takes over.
        if self.secrets_are_newest_first {
            key = self.keys.first()?;
        }

        let time = TimeUnit::Millis.write(now);
        let text = self.signed_text(view, path, time.as_bytes())?;
        let signature = Encoding::Hex.encode(&key.digest(&text));

        let mut headers = view.request.headers.to_vec();
        renewable::replace_header(&mut headers, TIMESTAMP, &time);
        renewable::replace_header(&mut headers, SIGNATURE, &signature);
        Some(RenewedSignature {
            headers,
            has_same_secret: original.is_some(),
        })
    }

    fn content_digest(&self, view: &RequestView<'_>) -> Option<[u8; 32]> {
        let time = view.required_header(TIMESTAMP).ok()?;
        let text = self.signed_text(view, &self.path(view), &time)?;
        Some(Sha256::digest(text).into())
    }

    fn signed_endpoint(&self, view: &RequestView<'_>) -> Option<i64> {
        let offered = Encoding::Hex.decode(&view.required_header(SIGNATURE).ok()?);
        let time = view.required_header(TIMESTAMP).ok()?;

        // Two targets can have one signature, so hash the spelling that was signed.
        let path = self.path(view);
        let signed_path = [escape_path(&path), path].into_iter().find(|path| {
            self.signed_text(view, path, &time)
                .is_some_and(|text| any_mac_matches(&self.keys, offered.as_slice(), &text).into())
        })?;
        Some(endpoint_id(&signed_path))
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: format!("HMAC-SHA256 of the request in {}", self.credential_name()),
            body_warning: None,
            covers_time: true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{OwnedRequest, Secret, Verifier, VerifierSettings};
    use time::macros::datetime;

    /// The verdict for a request that lists `list` as its signed headers and really signs `signed`.
    fn verdict(list: &str, signed: &[(&str, &str)]) -> &'static str {
        let secret = "c".repeat(SECRET_LENGTH);
        let now = datetime!(2026-05-09 14:00 UTC);
        let time = TimeUnit::Millis.write(now);
        let headers = signed
            .iter()
            .map(|(name, value)| ((*name).to_owned(), value.as_bytes().to_vec()));
        let lines = signed_lines(headers.collect(), time.as_bytes());
        let mac = MacKey::new(Hash::Sha256, secret.as_bytes())
            .digest(&canonical_request("POST", "/in", &lines, b"{}"));

        let header =
            |name: &str, value: &str| (name.as_bytes().to_vec(), value.as_bytes().to_vec());
        let parts = OwnedRequest {
            method: "POST".into(),
            target: "/in".into(),
            headers: vec![
                header("X-A", "1"),
                header("X-B", "2"),
                header(SIGNED_HEADERS, list),
                header(TIMESTAMP, &time),
                header(SIGNATURE, &Encoding::Hex.encode(&mac)),
            ],
            body: b"{}".to_vec(),
            remote_addr: None,
        };

        let settings = VerifierSettings {
            verifier: "contentful".into(),
            secrets: vec![Secret::from(secret.as_str())],
            public_url: Some("https://r.example/in".into()),
            ..VerifierSettings::default()
        };

        Verifier::compile(&settings)
            .unwrap()
            .verifier
            .verify(&parts.as_request(), now)
            .as_str()
    }

    #[test]
    fn header_list_is_read_as_contentfuls_library_does() {
        let a = ("x-a", "1");
        let b = ("x-b", "2");

        assert_eq!(
            verdict(
                "x-a,x-b,x-contentful-signed-headers,x-contentful-timestamp",
                &[a, b]
            ),
            "ok"
        );
        assert_eq!(verdict("x-contentful-timestamp,x-b,x-a", &[a, b]), "ok");
        assert_eq!(verdict("x-b,X-A,x-contentful-timestamp", &[b]), "ok");
        assert_eq!(
            verdict("x-b,X-A,x-contentful-timestamp", &[a, b]),
            "bad_signature"
        );
        assert_eq!(verdict("x-b, x-a", &[b]), "ok");
    }

    #[test]
    fn query_is_escaped_twice() {
        assert_eq!(escape_path("/in/cf"), "/in/cf");
        assert_eq!(escape_path("/in/cf?a=b c"), "/in/cf?a%253Db%2520c");
        assert_eq!(escape_path("/ä"), "/%C3%A4");
    }
}
