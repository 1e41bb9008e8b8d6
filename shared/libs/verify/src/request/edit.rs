//! Changes single values in a body, and keeps all other bytes.

use hooks_decode::form;
use memchr::memmem;

/// A slice of a body, and the text that replaces it.
pub(crate) type BodyEdit<'b> = (&'b [u8], String);

/// The bytes before and after `part`. `None` unless `part` is a slice that points into `body`.
pub(crate) fn split_around<'b>(body: &'b [u8], part: &[u8]) -> Option<(&'b [u8], &'b [u8])> {
    let start = part.as_ptr().addr().checked_sub(body.as_ptr().addr())?;
    let before = body.get(..start)?;
    let after = body.get(start + part.len()..)?;
    Some((before, after))
}

/// Applies the edits, which must be sorted by their position in the body. `None` if there is
/// nothing to replace.
pub(crate) fn apply(body: &[u8], edits: &[BodyEdit<'_>]) -> Option<Vec<u8>> {
    if edits.is_empty() {
        return None;
    }

    let mut edited = Vec::with_capacity(body.len());
    let mut rest = body;
    for (part, text) in edits {
        let (before, after) = split_around(rest, part)?;
        edited.extend_from_slice(before);
        edited.extend_from_slice(text.as_bytes());
        rest = after;
    }

    edited.extend_from_slice(rest);
    Some(edited)
}

/// Sets a field of a URL-encoded form.
pub(crate) fn set_url_encoded(body: &[u8], name: &str, value: &str) -> Vec<u8> {
    let pair = form::encode_pair(name.as_bytes(), value.as_bytes());
    let edits: Vec<BodyEdit<'_>> = body
        .split(|byte| *byte == b'&')
        .filter(|piece| form::encoded_pairs(piece).any(|(key, _)| form::decodes_to(key, name)))
        .map(|piece| (piece, pair.clone()))
        .collect();
    if let Some(edited) = apply(body, &edits) {
        return edited;
    }

    let separator = if body.is_empty() { "" } else { "&" };
    [body, separator.as_bytes(), pair.as_bytes()].concat()
}

/// Sets a field of a multipart form. `None` if the body is not such a form.
pub(crate) fn set_multipart(
    content_type: &[u8],
    body: &[u8],
    name: &str,
    value: &str,
) -> Option<Vec<u8>> {
    let edits: Vec<BodyEdit<'_>> = form::multipart(content_type, body)?
        .into_iter()
        .filter(|(key, _)| key == name)
        .map(|(_, old_value)| (old_value, value.to_owned()))
        .collect();
    if let Some(edited) = apply(body, &edits) {
        return Some(edited);
    }

    let delimiter = form::delimiter(content_type)?;
    let opening = delimiter.trim_start();
    let (preamble, parts) = body.split_at(memmem::find(body, opening.as_bytes())?);
    let part =
        format!("{opening}\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n");
    Some([preamble, part.as_bytes(), parts].concat())
}
