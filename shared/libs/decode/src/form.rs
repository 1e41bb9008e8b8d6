//! Splits a query or a form into its names and values, as bytes. [`crate::fields`] reads them as text.

use crate::Charset;
use futures_util::{FutureExt as _, stream};
use memchr::{memchr, memchr_iter, memmem};
use percent_encoding::percent_decode;
use std::borrow::Cow;
use std::convert::Infallible;

/// The decoded name and value of a query parameter or a form field.
pub type FormPair = (Vec<u8>, Vec<u8>);
/// The name and the value of a field in a multipart form.
pub type MultipartField<'b> = (String, &'b [u8]);

/// The maximum number of fields in a query or a form. No provider sends that many.
pub const MAX_FIELDS: usize = 10_000;
/// The maximum size of the headers of a part that [`field`] reads, which also limits its name.
const MAX_FIELD_HEAD_BYTES: usize = 512;
/// The empty line between the headers of a part and its value.
const HEAD_END: &[u8] = b"\r\n\r\n";

/// Splits a query or a URL-encoded form into decoded pairs. Invalid escapes stay as they are.
///
/// Returns no pairs at all if there are too many, because any pairs that were left out would escape
/// verification.
pub fn pairs(text: &[u8]) -> Vec<FormPair> {
    encoded_pairs(text)
        .map(|(name, value)| (decode(name), decode(value)))
        .collect()
}

pub(crate) fn has_too_many_pairs(text: &[u8]) -> bool {
    memchr_iter(b'&', text).nth(MAX_FIELDS - 1).is_some()
}

/// As [`pairs`], without decoding or copying.
pub fn encoded_pairs(text: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let text = if has_too_many_pairs(text) { b"" } else { text };

    let mut start = 0;
    let ends = memchr_iter(b'&', text).chain([text.len()]);
    let pieces = ends.map(move |end| {
        let piece = &text[start..end];
        start = end + 1;
        piece
    });

    pieces
        .filter(|piece| !piece.is_empty())
        .map(|piece| match memchr(b'=', piece) {
            Some(at) => (&piece[..at], &piece[at + 1..]),
            None => (piece, &piece[..0]),
        })
}

/// Writes a name and its value for a URL-encoded form.
pub fn encode_pair(name: &[u8], value: &[u8]) -> String {
    let name: String = form_urlencoded::byte_serialize(name).collect();
    let value: String = form_urlencoded::byte_serialize(value).collect();
    format!("{name}={value}")
}

/// Whether `encoded` decodes to `name`. A value that is too long to match is not decoded.
pub fn decodes_to(encoded: &[u8], name: &str) -> bool {
    encoded.len() <= name.len() * "%xx".len() && decode(encoded) == name.as_bytes()
}

/// The fields of a `multipart/form-data` body, without its files. `None` for another content type,
/// a broken body, or too many parts.
pub fn multipart<'b>(content_type: &[u8], body: &'b [u8]) -> Option<Vec<MultipartField<'b>>> {
    let parts = parts(content_type, body)?;
    Some(parts.into_iter().filter_map(field).collect())
}

/// The texts between the delimiters of a multipart form. `None` as for [`multipart`].
///
/// This splits the body by hand, because the crate `multer` would copy all of it.
pub(crate) fn parts<'b>(content_type: &[u8], body: &'b [u8]) -> Option<Vec<&'b [u8]>> {
    let delimiter = delimiter(content_type)?;

    // The first delimiter needs no line break before it.
    let opening = &delimiter.as_bytes()["\r\n".len()..];
    let mut rest = &body[memmem::find(body, opening)? + opening.len()..];

    let delimiters = memmem::Finder::new(&delimiter);
    let mut parts = Vec::new();
    for _ in 0..=MAX_FIELDS {
        if rest.starts_with(b"--") {
            return Some(parts);
        }

        let end = delimiters.find(rest)?;
        parts.push(&rest[..end]);
        rest = &rest[end + delimiter.len()..];
    }
    None
}

/// The text between the parts of a multipart form. `None` for another content type.
pub fn delimiter(content_type: &[u8]) -> Option<String> {
    let boundary = multer::parse_boundary(std::str::from_utf8(content_type).ok()?).ok()?;
    Some(format!("\r\n--{boundary}"))
}

/// Parses the text between two delimiters. Returns `None` for a file.
pub fn field(text: &[u8]) -> Option<MultipartField<'_>> {
    let part = Part::parse(text, MAX_FIELD_HEAD_BYTES)?;
    if part.file_name.is_some() {
        return None;
    }
    Some((part.name?, part.value))
}

/// A part of a multipart form.
pub(crate) struct Part<'b> {
    pub name: Option<String>,
    pub file_name: Option<String>,
    pub charset: Option<Charset>,
    pub value: &'b [u8],
}

impl<'b> Part<'b> {
    /// Parses the text between two delimiters. `None` if its headers are broken or too long.
    pub fn parse(text: &'b [u8], max_head_bytes: usize) -> Option<Self> {
        let start = &text[..text.len().min(max_head_bytes)];
        let head_length = memmem::find(start, HEAD_END)? + HEAD_END.len();
        let (head, value) = text.split_at(head_length);

        // Let `multer` parse a dummy form with only these headers. The form is in memory, so the
        // future is ready at once.
        let form = Ok::<_, Infallible>([b"--b", head, b"\r\n--b--"].concat());
        let field = multer::Multipart::new(stream::iter([form]), "b")
            .next_field()
            .now_or_never()?
            .ok()??;

        let content_type = field.content_type();
        Some(Self {
            name: field.name().map(str::to_owned),
            file_name: field.file_name().map(str::to_owned),
            charset: content_type.and_then(|mime| Charset::of_content_type(mime.as_ref())),
            value,
        })
    }
}

/// Decodes a name or a value: `+` is a space, and `%xx` is a byte.
pub fn decode(text: &[u8]) -> Vec<u8> {
    let with_spaces: Cow<'_, [u8]> = if text.contains(&b'+') {
        Cow::Owned(
            text.iter()
                .map(|b| if *b == b'+' { b' ' } else { *b })
                .collect(),
        )
    } else {
        Cow::Borrowed(text)
    };
    percent_decode(&with_spaces).collect()
}

#[cfg(test)]
mod tests {
    use super::pairs;

    #[test]
    fn pairs_are_split_and_decoded() {
        let actual = pairs(b"a=1+2&b=%2B%zz&&c&d==x");

        let expected: Vec<(&[u8], &[u8])> =
            vec![(b"a", b"1 2"), (b"b", b"+%zz"), (b"c", b""), (b"d", b"=x")];
        let actual: Vec<(&[u8], &[u8])> = actual
            .iter()
            .map(|(a, b)| (a.as_slice(), b.as_slice()))
            .collect();
        assert_eq!(actual, expected);
    }
}
