//! Text replacements, including those that HubSpot and Box apply to a value before they sign it.

use crate::keys::mac::Sink;
use memchr::memmem;
use std::borrow::Cow;
use std::fmt::Write as _;

/// How much of a body [`feed_escaped`] escapes at a time. This bounds its memory.
const ESCAPE_CHUNK_BYTES: usize = 16 << 10;

/// The percent codes that must be decoded before hashing a URL, from HubSpot's documentation.
const HUBSPOT_CODES: [(&str, &str); 12] = [
    ("%3A", ":"),
    ("%2F", "/"),
    ("%3F", "?"),
    ("%40", "@"),
    ("%21", "!"),
    ("%24", "$"),
    ("%27", "'"),
    ("%28", "("),
    ("%29", ")"),
    ("%2A", "*"),
    ("%2C", ","),
    ("%3B", ";"),
];

/// Decodes HubSpot's twelve codes. Hex digits may be in either case.
pub(crate) fn hubspot_decode(url: &str) -> String {
    // No replacement can create another code, so their order does not matter.
    let mut decoded = url.to_owned();
    for (code, character) in HUBSPOT_CODES {
        decoded = decoded
            .replace(code, character)
            .replace(&code.to_lowercase(), character);
    }
    decoded
}

/// Replaces all occurrences of a text.
pub(crate) fn replace(text: &[u8], from: &[u8], to: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(text.len());
    let mut end = 0;
    for at in memmem::find_iter(text, from) {
        out.extend_from_slice(&text[end..at]);
        out.extend_from_slice(to);
        end = at + from.len();
    }

    out.extend_from_slice(&text[end..]);
    out
}

/// As [`escape_unicode`], but in pieces, because the result can be three times as long as the body.
pub(crate) fn feed_escaped(body: &[u8], sink: &mut Sink<'_>) {
    let Ok(mut rest) = std::str::from_utf8(body) else {
        return sink(body);
    };

    while !rest.is_empty() {
        let (piece, after) = rest.split_at(rest.floor_char_boundary(ESCAPE_CHUNK_BYTES));
        sink(&escape_unicode(piece.as_bytes()));
        rest = after;
    }
}

/// Replaces non-ASCII characters with `\uXXXX` in lower case, one for each UTF-16 code unit, as
/// Box's SDK does. Returns bodies that are not UTF-8 unchanged.
pub(crate) fn escape_unicode(body: &[u8]) -> Cow<'_, [u8]> {
    if body.is_ascii() {
        return Cow::Borrowed(body);
    }
    let Ok(text) = std::str::from_utf8(body) else {
        return Cow::Borrowed(body);
    };

    let mut out = String::with_capacity(text.len() * 2);
    for c in text.chars() {
        if c.is_ascii() {
            out.push(c);
            continue;
        }
        for unit in c.encode_utf16(&mut [0; 2]) {
            let _ = write!(out, "\\u{unit:04x}");
        }
    }
    Cow::Owned(out.into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hubspot_decodes_its_twelve_codes_once() {
        assert_eq!(
            hubspot_decode("https://e/?a=b%40c%2fd%20%2540%"),
            "https://e/?a=b@c/d%20%2540%"
        );
        assert_eq!(hubspot_decode("%é%3a"), "%é:");
    }

    #[test]
    fn every_occurrence_is_replaced() {
        assert_eq!(replace(b"a\r\nb\r\n\r", b"\r\n", b"\n"), b"a\nb\n\r");
        assert_eq!(replace(b"", b"a", b"b"), b"");
    }

    #[test]
    fn escapes_are_utf16_code_units_in_lower_case() {
        assert_eq!(&*escape_unicode("aÄ😀".as_bytes()), br"a\u00c4\ud83d\ude00");
        assert_eq!(&*escape_unicode(b"\xff"), b"\xff");
    }
}
