//! Decodes the name and value pairs of a query or a form body.

use futures_util::{FutureExt as _, stream};
use memchr::{memchr, memchr_iter, memmem};
use percent_encoding::percent_decode;
use std::borrow::Cow;
use std::convert::Infallible;

pub(crate) type Pair = (Vec<u8>, Vec<u8>);
/// The name and the value of a field in a multipart form.
pub(crate) type Part<'b> = (String, &'b [u8]);

/// More pairs than any provider sends.
const MAX_PAIRS: usize = 10_000;
/// A part with longer headers is not a field that a scheme reads. Its name, too, is at most this long.
const MAX_PART_HEAD_BYTES: usize = 512;

/// Splits at `&`, then at the first `=`. `+` is a space, `%xx` a byte. Invalid escapes stay as they are. A text with
/// too many pairs returns none at all, because pairs that were left out would escape verification.
pub(crate) fn pairs(text: &[u8]) -> Vec<Pair> {
    encoded_pairs(text)
        .map(|(name, value)| (decode(name), decode(value)))
        .collect()
}

/// As [`pairs`], without decoding or copying.
pub(crate) fn encoded_pairs(text: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let text = if memchr_iter(b'&', text).nth(MAX_PAIRS - 1).is_some() {
        b""
    } else {
        text
    };
    let mut start = 0;
    let pieces = memchr_iter(b'&', text).chain([text.len()]);
    let pieces = pieces.map(move |end| &text[std::mem::replace(&mut start, end + 1)..end]);
    pieces
        .filter(|piece| !piece.is_empty())
        .map(|piece| match memchr(b'=', piece) {
            Some(at) => (&piece[..at], &piece[at + 1..]),
            None => (piece, &piece[..0]),
        })
}

/// Whether `encoded` decodes to `name`.
pub(crate) fn is_encoded(encoded: &[u8], name: &str) -> bool {
    encoded.len() <= name.len() * "%xx".len() && decode(encoded) == name.as_bytes()
}

/// The fields of a `multipart/form-data` body, without its files. `None` for another content type, a broken body, or
/// too many parts. multer gets only the headers of each part, because it would copy the whole body.
pub(crate) fn multipart<'b>(content_type: &[u8], body: &'b [u8]) -> Option<Vec<Part<'b>>> {
    let boundary = multer::parse_boundary(std::str::from_utf8(content_type).ok()?).ok()?;
    let delimiter = format!("\r\n--{boundary}");
    let first = &delimiter.as_bytes()[2..];
    let mut rest = &body[memmem::find(body, first)? + first.len()..];
    let (delimiters, mut fields) = (memmem::Finder::new(&delimiter), Vec::new());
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

/// `part` is the text between two delimiters. `None` for a file.
fn field(part: &[u8]) -> Option<Part<'_>> {
    let length = memmem::find(&part[..part.len().min(MAX_PART_HEAD_BYTES)], b"\r\n\r\n")? + 4;
    let alone = Ok::<_, Infallible>([b"--b", &part[..length], b"\r\n--b--"].concat());
    // The text is in memory, so nothing waits.
    let field = multer::Multipart::new(stream::iter([alone]), "b")
        .next_field()
        .now_or_never()?
        .ok()??;
    field
        .file_name()
        .is_none()
        .then_some((field.name()?.to_owned(), &part[length..]))
}

pub(crate) fn decode(text: &[u8]) -> Vec<u8> {
    let spaced: Cow<'_, [u8]> = if text.contains(&b'+') {
        Cow::Owned(
            text.iter()
                .map(|b| if *b == b'+' { b' ' } else { *b })
                .collect(),
        )
    } else {
        Cow::Borrowed(text)
    };
    percent_decode(&spaced).collect()
}

#[cfg(test)]
mod tests {
    use super::pairs;

    #[test]
    fn pairs_are_split_and_decoded() {
        let got = pairs(b"a=1+2&b=%2B%zz&&c&d==x");
        let want: Vec<(&[u8], &[u8])> =
            vec![(b"a", b"1 2"), (b"b", b"+%zz"), (b"c", b""), (b"d", b"=x")];
        let got: Vec<(&[u8], &[u8])> = got
            .iter()
            .map(|(a, b)| (a.as_slice(), b.as_slice()))
            .collect();
        assert_eq!(got, want);
    }
}
