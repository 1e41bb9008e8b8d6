//! Looks for a text, such as an email address, in a stored request. The search removes encodings
//! but doesn't parse the request, so it also finds the text in field names, in broken JSON, and in
//! JSON or URLs inside strings. It also decodes Base64 values and signed tokens (JWTs).

use crate::event_log::encoded::{decode_base64, decode_claims};
use crate::http::error::Error;
use bytes::Bytes;
use hooks_filter::{BodyFormat, fold_case};
use hooks_verify::Header;
use percent_encoding::percent_decode_str;
use std::borrow::Cow;
use std::ops::RangeInclusive;

/// The allowed length of the text, in characters. A shorter text would match nearly every event.
const LENGTH: RangeInclusive<usize> = 3..=1000;
/// How many times the search removes each encoding. A URL in JSON in a JSON string in a form needs
/// three rounds.
const ROUNDS: usize = 3;
/// The maximum depth to which nested tokens are decoded. For example, Apple's notification is a
/// token that contains another token for its transaction.
const TOKEN_LEVELS: usize = 2;
/// The first bytes of gzip (RFC 1952).
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// The text to look for, with its case folded. It is personal data, so it has no `Debug`.
#[derive(Clone)]
pub struct Needle(String);

/// Whether a request contains the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SearchOutcome {
    Present,
    Absent,
    /// Not found, but the body is binary or cannot be decompressed.
    Unreadable,
}

impl Needle {
    /// Checks the length of a text, and prepares it for searching.
    pub fn new(text: &str) -> Result<Self, Error> {
        if !LENGTH.contains(&text.trim().chars().count()) {
            let min = LENGTH.start();
            let max = LENGTH.end();
            return Err(Error::invalid(format!(
                "containing: must have {min} to {max} characters"
            )));
        }
        Ok(Self(fold_case(text.trim())))
    }

    /// Looks for the text in the path and query, the headers and the body of a request.
    pub fn search(&self, target: &[u8], headers: &[Header], body: &Bytes) -> SearchOutcome {
        let text = body_text(headers, body);
        let head = headers
            .iter()
            .flat_map(|(name, value)| [name.as_slice(), value.as_slice()]);
        let searchable_body = text.as_ref().unwrap_or(body);
        let mut parts = head.chain([target, searchable_body.as_ref()]);
        if parts.any(|part| self.is_in(part)) {
            return SearchOutcome::Present;
        }

        match &text {
            Some(text) if std::str::from_utf8(text).is_ok() => SearchOutcome::Absent,
            _ => SearchOutcome::Unreadable,
        }
    }

    fn is_in(&self, bytes: &[u8]) -> bool {
        let text = as_text(bytes);
        self.is_in_text(&text)
            || any_decoding(&text, |text| {
                self.is_in_base64(text) || self.is_in_tokens(text, TOKEN_LEVELS)
            })
    }

    /// Searches the claims of each value that is a signed token, and of tokens nested in those
    /// claims.
    fn is_in_tokens(&self, text: &str, levels: usize) -> bool {
        if levels == 0 {
            return false;
        }

        values(text).filter_map(decode_claims).any(|claims| {
            let claims = as_text(&claims);
            self.is_in_text(&claims) || self.is_in_tokens(&claims, levels - 1)
        })
    }

    fn is_in_text(&self, text: &str) -> bool {
        let is_in = |text: &str| fold_case(text).contains(&self.0);
        if any_decoding(text, is_in) {
            return true;
        }

        // Forms write a space as a plus.
        self.0.contains(' ') && text.contains('+') && any_decoding(&text.replace('+', " "), is_in)
    }

    /// Searches each value that consists entirely of Base64. Nested Base64 is not decoded.
    fn is_in_base64(&self, text: &str) -> bool {
        let min_length = self.0.chars().count();
        values(text)
            .filter(|value| value.len() >= min_length)
            .filter_map(decode_base64)
            .any(|decoded| self.is_in_text(&as_text(&decoded)))
    }
}

/// Whether `is_match` holds for the text as it is, or after any step of removing escapes. Every
/// step is checked, because the searched text may itself look encoded.
fn any_decoding(text: &str, is_match: impl Fn(&str) -> bool) -> bool {
    if is_match(text) {
        return true;
    }

    let mut text = Cow::Borrowed(text);
    let rounds = [[decode_json_escapes, decode_percent]; ROUNDS];
    for decode in rounds.into_iter().flatten() {
        let Some(decoded) = decode(&text) else {
            continue;
        };
        if is_match(&decoded) {
            return true;
        }
        text = decoded.into();
    }
    false
}

/// Splits a text into pieces that may be JSON strings or form values. The text is also split at
/// `=`, so Base64 loses its padding.
fn values(text: &str) -> impl Iterator<Item = &str> {
    // In a multipart form, a value lies between an empty line and the next boundary.
    let parts = text
        .split("\r\n--")
        .filter_map(|part| part.split_once("\r\n\r\n"))
        .map(|(_headers, value)| value);

    std::iter::once(text)
        .chain(parts)
        .flat_map(|text| text.split(['"', '&', '=']))
}

/// Decompresses the body and converts it from its character set. None if it cannot be decompressed.
fn body_text(headers: &[Header], body: &Bytes) -> Option<Bytes> {
    let format = BodyFormat::from_headers(headers);
    let mut body = format.decompress(body).ok()?;

    // Some senders compress without saying so.
    if body.starts_with(&GZIP_MAGIC) {
        let gzip = BodyFormat::from_headers(&[(b"content-encoding".to_vec(), b"gzip".to_vec())]);
        body = gzip.decompress(&body).ok()?;
    }
    Some(format.text(&body))
}

/// Reads bytes as UTF-8, and any invalid bytes as Latin-1.
fn as_text(bytes: &[u8]) -> Cow<'_, str> {
    if let Ok(text) = std::str::from_utf8(bytes) {
        return text.into();
    }

    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().copied().map(char::from));
    }
    text.into()
}

/// Decodes escapes such as `%40`. Returns `None` if the text has none.
fn decode_percent(text: &str) -> Option<String> {
    let decoded: Cow<'_, [u8]> = percent_decode_str(text).into();
    if decoded.len() == text.len() {
        return None;
    }
    Some(as_text(&decoded).into_owned())
}

/// Decodes the escapes of JSON. Invalid ones stay as they are. Returns `None` if the text has none.
fn decode_json_escapes(text: &str) -> Option<String> {
    let mut decoded = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('\\') {
        let (character, length) = json_escape(after).unwrap_or(('\\', 0));
        decoded.push_str(before);
        decoded.push(character);
        rest = after.get(length..)?;
    }

    // Every escape is longer than its character.
    if decoded.len() + rest.len() >= text.len() {
        return None;
    }
    Some(decoded + rest)
}

/// Decodes the escape at the start of `after`, the text that follows a backslash. Returns the
/// character and the escape's length in bytes, without the backslash.
fn json_escape(after: &str) -> Option<(char, usize)> {
    let character = match after.chars().next()? {
        plain @ ('"' | '\\' | '/') => plain,
        'b' => '\u{8}',
        'f' => '\u{c}',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'u' => return unicode_escape(after),
        _ => return None,
    };
    Some((character, 1))
}

/// Reads `u00e9`, or a surrogate pair such as `ud83d\ude00`.
fn unicode_escape(after: &str) -> Option<(char, usize)> {
    const SINGLE_BYTES: usize = "u00e9".len();
    const PAIR_BYTES: usize = r"ud83d\ude00".len();

    let unit = |text: &str| u16::from_str_radix(text.get(..4)?, 16).ok();
    let first = unit(after.get(1..)?)?;
    let second = after
        .get(SINGLE_BYTES..)
        .and_then(|rest| unit(rest.strip_prefix("\\u")?));

    let character = char::decode_utf16(std::iter::once(first).chain(second))
        .next()?
        .ok()?;
    let length = if character.len_utf16() == 1 {
        SINGLE_BYTES
    } else {
        PAIR_BYTES
    };
    Some((character, length))
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine as _;

    fn search(text: &str, headers: &[(&str, &str)], body: &[u8]) -> SearchOutcome {
        let headers: Vec<Header> = headers
            .iter()
            .map(|&(name, value)| (name.into(), value.into()))
            .collect();
        let needle = Needle::new(text).expect("a valid text");

        needle.search(b"/", &headers, &Bytes::copy_from_slice(body))
    }

    #[test]
    fn text_is_found_in_any_case_and_encoding() {
        for (text, body) in [
            ("ada@example.com", &b"To: Ada <ADA@Example.com>"[..]),
            ("ada@example.com", br#"{"ada\u0040example.com": 1"#),
            (
                "ada@example.com",
                br#"{"Message": "{\"to\": \"ada\\u0040example.com\"}"}"#,
            ),
            (
                "ada@example.com",
                b"payload=%7B%22url%22%3A%22%2F%3Fto%3Dada%2540example.com%22%7D",
            ),
            ("ada+shop@example.com", b"to=ada%2Bshop%40example.com"),
            ("ada+shop@example.com", b"to=ada+shop%40example.com"),
            ("Zoë Strauß", b"payload=%22ZO%5Cu00cb+STRAUSS%22"),
            ("Zoë Strauß", b"name=Zo%EB+Strau%DF"),
            ("a😀/b", br"\ud800 \q \u12 a\ud83d\ude00\/b \"),
            ("100%25", b"100%25"),
            ("ada@example.com", b"\x00\xff\x0fada@example.com\x80"),
        ] {
            assert_eq!(
                search(text, &[], body),
                SearchOutcome::Present,
                "{}",
                String::from_utf8_lossy(body)
            );
        }

        let utf16: Vec<u8> = "ada@example.com"
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        let charset = [("Content-Type", "text/plain; charset=utf-16le")];
        assert_eq!(
            search("ada@example.com", &charset, &utf16),
            SearchOutcome::Present
        );
    }

    #[test]
    fn text_is_found_in_base64_values() {
        for body in [
            "bt_signature=a%7Cb&bt_payload=PGE%2BPz8%2FQWRhQGV4%0AYW1wbGUuY29tPC9hPg%3D%3D%0A",
            r#"{"data": "PGE+Pz8\/QWRhQGV4\r\nYW1wbGUuY29tPC9hPg\u003d\u003d\r\n"}"#,
            r#"["PGE-Pz8_QWRhQGV4YW1wbGUuY29tPC9hPg"]"#,
            r#"{"Message": "{\"data\": \"PGE+Pz8/QWRhQGV4YW1wbGUuY29tPC9hPg==\"}"}"#,
            "--b\r\nA: b\r\n\r\nPGE+Pz8/QWRhQGV4YW1wbGUuY29tPC9hPg==\r\n--b--",
            // The content has a JSON escape.
            "a=ImFkYVx1MDA0MGV4YW1wbGUuY29tIg==",
            // The content is binary.
            "a=/wBhZGFAZXhhbXBsZS5jb20=",
        ] {
            let outcome = search("ada@example.com", &[], body.as_bytes());
            assert_eq!(outcome, SearchOutcome::Present, "{body}");
        }
    }

    #[test]
    fn text_is_found_in_a_token_and_in_the_tokens_inside_it() {
        let envelope = |claims: &str| {
            let claims = base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(claims);
            format!(r#"{{"signed": "eyJhbGciOiJFUzI1NiJ9.{claims}.c2ln"}}"#)
        };
        let once = envelope(r#"{"buyer": "Ada\u0040example.com"}"#);
        let twice = envelope(&once);

        for body in [once, twice] {
            assert_eq!(
                search("ada@example.com", &[], body.as_bytes()),
                SearchOutcome::Present
            );
            assert_eq!(
                search("bob@example.com", &[], body.as_bytes()),
                SearchOutcome::Absent
            );
            assert_eq!(search("ES256", &[], body.as_bytes()), SearchOutcome::Absent);
        }
    }

    #[test]
    fn other_base64_is_absent_and_not_unreadable() {
        for body in [
            // Another address, two levels, and a part of a value.
            "a=Ym9iQGV4YW1wbGUuY29t",
            "a=WVdSaFFHVjRZVzF3YkdVdVkyOXQ=",
            r#"["see YWRhQGV4YW1wbGUuY29t"]"#,
            // Binary content, and an impossible length.
            "a=////////////////////////",
            "a=AAAAAAAAAAAAAAAAAAAAA",
        ] {
            let outcome = search("ada@example.com", &[], body.as_bytes());
            assert_eq!(outcome, SearchOutcome::Absent, "{body}");
        }
    }

    #[test]
    fn similar_text_is_not_found() {
        for body in [
            "",
            "ada@example.org",
            "ada shop@example.com",
            r"é\é\uéééé%é",
        ] {
            assert_eq!(
                search("ada+shop@example.com", &[], body.as_bytes()),
                SearchOutcome::Absent,
                "{body}"
            );
        }
    }

    #[test]
    fn binary_and_broken_bodies_are_unreadable_unless_the_head_has_the_text() {
        assert_eq!(
            search("ada", &[], b"\x89PNG\xff"),
            SearchOutcome::Unreadable
        );
        assert_eq!(
            search("ada", &[("Content-Encoding", "gzip")], b"\x1f\x8b\xff"),
            SearchOutcome::Unreadable
        );
        assert_eq!(
            search("ada", &[("X-User", "Ada")], b"\x89PNG\xff"),
            SearchOutcome::Present
        );
    }
}
