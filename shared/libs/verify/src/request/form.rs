//! Decodes the name and value pairs of a query or a form body.

use futures_util::{FutureExt as _, stream};
use memchr::{memchr, memchr_iter, memmem};
use percent_encoding::percent_decode;
use std::borrow::Cow;
use std::convert::Infallible;

/// The decoded name and value of a query parameter or a form field.
pub(crate) type FormPair = (Vec<u8>, Vec<u8>);
/// The name and the value of a field in a multipart form.
pub(crate) type MultipartField<'b> = (String, &'b [u8]);

/// The maximum number of pairs in a query or a form. No provider sends that many.
const MAX_PAIRS: usize = 10_000;
/// The maximum size of one part's headers in a multipart form, which also limits the field's name.
/// No scheme reads a field with longer headers.
const MAX_PART_HEAD_BYTES: usize = 512;
/// The empty line between the headers of a part and its value.
const HEAD_END: &[u8] = b"\r\n\r\n";

/// Splits a query or a URL-encoded form into decoded pairs. Invalid escapes stay as they are.
///
/// Returns no pairs at all if there are too many, because any pairs that were left out would escape
/// verification.
pub(crate) fn pairs(text: &[u8]) -> Vec<FormPair> {
    encoded_pairs(text)
        .map(|(name, value)| (decode(name), decode(value)))
        .collect()
}

/// As [`pairs`], without decoding or copying.
pub(crate) fn encoded_pairs(text: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let has_too_many = memchr_iter(b'&', text).nth(MAX_PAIRS - 1).is_some();
    let text = if has_too_many { b"" } else { text };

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
pub(crate) fn encode_pair(name: &[u8], value: &[u8]) -> String {
    let name: String = url::form_urlencoded::byte_serialize(name).collect();
    let value: String = url::form_urlencoded::byte_serialize(value).collect();
    format!("{name}={value}")
}

/// Whether `encoded` decodes to `name`. A value that is too long to match is not decoded.
pub(crate) fn decodes_to(encoded: &[u8], name: &str) -> bool {
    encoded.len() <= name.len() * "%xx".len() && decode(encoded) == name.as_bytes()
}

/// The fields of a `multipart/form-data` body, without its files. `None` for another content type,
/// a broken body, or too many parts.
///
/// This splits the body by hand, because the crate `multer` would copy all of it.
pub(crate) fn multipart<'b>(
    content_type: &[u8],
    body: &'b [u8],
) -> Option<Vec<MultipartField<'b>>> {
    let delimiter = delimiter(content_type)?;

    // The first delimiter needs no line break before it.
    let opening = &delimiter.as_bytes()["\r\n".len()..];
    let mut rest = &body[memmem::find(body, opening)? + opening.len()..];

    let delimiters = memmem::Finder::new(&delimiter);
    let mut fields = Vec::new();
    for _ in 0..MAX_PAIRS {
        if rest.starts_with(b"--") {
            return Some(fields);
        }

        let end = delimiters.find(rest)?;
        fields.extend(field(&rest[..end]));
        rest = &rest[end + delimiter.len()..];
    }
    None
}

/// The text between the parts of a multipart form. `None` for another content type.
pub(crate) fn delimiter(content_type: &[u8]) -> Option<String> {
    let boundary = multer::parse_boundary(std::str::from_utf8(content_type).ok()?).ok()?;
    Some(format!("\r\n--{boundary}"))
}

/// Parses the text between two delimiters. Returns `None` for a file.
pub(crate) fn field(part: &[u8]) -> Option<MultipartField<'_>> {
    let start = &part[..part.len().min(MAX_PART_HEAD_BYTES)];
    let head_length = memmem::find(start, HEAD_END)? + HEAD_END.len();
    let (head, value) = part.split_at(head_length);

    // Let `multer` parse a dummy form with only these headers. The form is in memory, so the future
    // is ready at once.
    let form = Ok::<_, Infallible>([b"--b", head, b"\r\n--b--"].concat());
    let field = multer::Multipart::new(stream::iter([form]), "b")
        .next_field()
        .now_or_never()?
        .ok()??;

    if field.file_name().is_some() {
        return None;
    }
    Some((field.name()?.to_owned(), value))
}

/// Decodes a name or a value: `+` is a space, and `%xx` is a byte.
pub(crate) fn decode(text: &[u8]) -> Vec<u8> {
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
