//! Chooses the decodings of a request in which an erasure looks for a text.

use super::boundary::end_of_local_part;
use hooks_decode::escapes::{Escapes, steps};
use std::borrow::Cow;

/// The text as it is, and then after each step of removing escapes.
pub fn decodings(text: &str) -> impl Iterator<Item = Cow<'_, str>> {
    steps(text, Escapes::decode)
}

/// The text without any escapes.
pub fn decoded(text: &str) -> Cow<'_, str> {
    decodings(text).last().unwrap_or_default()
}

/// As [`decoded`], but reads a plus as a space where a form has written it.
pub fn decoded_as_form(text: &str) -> Cow<'_, str> {
    let decode = |kind: Escapes, text: &str| match kind {
        Escapes::Percent => kind.decode(&with_spaces(text)),
        Escapes::Json | Escapes::Html => kind.decode(text),
    };
    steps(text, decode).last().unwrap_or_default()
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

/// A plus in front of an encoded address is a space, as in `Hi+ada%40example.com`. Whoever encodes
/// the `@` also encodes a plus that belongs to the address.
fn with_spaces(text: &str) -> String {
    let mut spaced = text.to_owned();
    for (at, _) in text.match_indices('+') {
        if end_of_local_part(&text[at..]) == Some('%') {
            spaced.replace_range(at..=at, " ");
        }
    }
    spaced
}
