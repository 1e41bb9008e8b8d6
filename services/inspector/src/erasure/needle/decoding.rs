//! Removes the encodings in which a request can hide a text. It doesn't parse the request, so it
//! also works on broken JSON, and on JSON or URLs inside strings.

use super::boundary::end_of_local_part;
use bytes::Bytes;
use hooks_filter::{BodyFormat, decode_entities};
use hooks_input::json::decode_escape;
use hooks_verify::Header;
use percent_encoding::percent_decode_str;
use std::borrow::Cow;

/// How many times each encoding is removed. A URL in JSON in a JSON string in a form needs three
/// rounds.
const ROUNDS: usize = 3;
/// The first bytes of gzip (RFC 1952).
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// Removes one kind of escapes. Returns `None` if the text has none.
type Decoder = fn(&str) -> Option<String>;

/// The text as it is, and then after each step of removing escapes.
pub fn decodings(text: &str) -> impl Iterator<Item = Cow<'_, str>> {
    steps(text, decode_percent)
}

/// The text without any escapes.
pub fn decoded(text: &str) -> Cow<'_, str> {
    decodings(text).last().unwrap_or_default()
}

/// As [`decoded`], but reads a plus as a space where a form has written it.
pub fn decoded_as_form(text: &str) -> Cow<'_, str> {
    steps(text, decode_form).last().unwrap_or_default()
}

fn steps(text: &str, decode_url: Decoder) -> impl Iterator<Item = Cow<'_, str>> {
    let round: [Decoder; 3] = [decode_json_escapes, decode_url, decode_entities];
    let mut decoders = [round; ROUNDS].into_iter().flatten();

    std::iter::successors(Some(Cow::Borrowed(text)), move |text| {
        decoders.find_map(|decode| decode(text)).map(Cow::Owned)
    })
}

/// Splits a text into pieces that may be JSON strings or form values. The text is also split at
/// `=`, so Base64 loses its padding.
pub fn values(text: &str) -> impl Iterator<Item = &str> {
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
pub fn body_text(headers: &[Header], body: &Bytes) -> Option<Bytes> {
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
pub fn as_text(bytes: &[u8]) -> Cow<'_, str> {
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

/// As [`decode_percent`], but a plus in front of an encoded address is a space, as in
/// `Hi+ada%40example.com`. Whoever encodes the `@` also encodes a plus that belongs to the address.
fn decode_form(text: &str) -> Option<String> {
    let mut spaced = text.to_owned();
    for (at, _) in text.match_indices('+') {
        if end_of_local_part(&text[at..]) == Some('%') {
            spaced.replace_range(at..=at, " ");
        }
    }
    decode_percent(&spaced)
}

/// Decodes the escapes of JSON. Invalid ones stay as they are. Returns `None` if the text has none.
fn decode_json_escapes(text: &str) -> Option<String> {
    let mut decoded = String::new();
    let mut rest = text;
    while let Some(at) = rest.find('\\') {
        let (before, escape) = rest.split_at(at);
        let (character, length) = decode_escape(escape.as_bytes()).unwrap_or(('\\', 1));
        decoded.push_str(before);
        decoded.push(character);
        rest = &escape[length..];
    }

    // Every escape is longer than its character.
    if decoded.len() + rest.len() >= text.len() {
        return None;
    }
    Some(decoded + rest)
}
