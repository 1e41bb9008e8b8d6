//! Cuts an excerpt of limited size from a body. The excerpt is returned as text and not as parsed
//! JSON, because JavaScript clients would round large integers.

use crate::error::CommandError;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hooks_filter::BodyFormat;
use serde::Serialize;
use serde_json::value::RawValue;
use std::collections::HashMap;

/// The maximum length of a text excerpt, about 4,000 tokens. Most webhooks fit.
const MAX_TEXT_BYTES: usize = 16 << 10;
/// The maximum length of a binary excerpt. In base64, it takes [`MAX_TEXT_BYTES`].
const MAX_BINARY_BYTES: usize = MAX_TEXT_BYTES / 4 * 3;
/// The maximum number of steps in a JSON Pointer. Each step parses its part of the body again.
const MAX_POINTER_STEPS: usize = 32;

/// How an excerpt represents the bytes of the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Encoding {
    Text,
    /// The body is not UTF-8.
    Base64,
}

/// A part of a body.
#[derive(Debug)]
pub struct Excerpt {
    pub content: String,
    pub encoding: Encoding,
    /// Where the next excerpt starts, in bytes. `None` at the end.
    pub next_offset: Option<usize>,
}

/// Returns the body as filters see it: decompressed, in UTF-8, and a form as JSON. Returns `None`
/// if decoding changes nothing, or if the body cannot be decompressed.
pub fn decode(format: &BodyFormat, body: &Bytes) -> Option<Bytes> {
    let plain = format.decompress(body).ok()?;
    let decoded = format.json(&plain).or_else(|| format.text(&plain));
    let decoded = decoded.unwrap_or(plain);
    if decoded == *body {
        None
    } else {
        Some(decoded)
    }
}

/// Returns the excerpt that starts `offset` bytes into the body, or into the value that a JSON
/// Pointer selects.
///
/// # Errors
/// The pointer selects nothing, or the offset is beyond the end or inside a character.
pub fn excerpt(body: &[u8], pointer: Option<&str>, offset: usize) -> Result<Excerpt, CommandError> {
    let bytes = match pointer.filter(|pointer| !pointer.is_empty()) {
        Some(pointer) => select(body, pointer)?.get().as_bytes(),
        None => body,
    };

    cut_excerpt(bytes, offset).ok_or_else(|| {
        let length = bytes.len();
        CommandError::usage(format!(
            "offset {offset} is beyond the end ({length} bytes) or inside a character: use 0 or \
             a next_offset"
        ))
    })
}

/// Takes as many bytes from `offset` on as fit. Returns `None` if the offset is invalid.
fn cut_excerpt(bytes: &[u8], offset: usize) -> Option<Excerpt> {
    let next_offset = |end: usize| if end < bytes.len() { Some(end) } else { None };

    if let Ok(text) = str::from_utf8(bytes) {
        let rest = text.get(offset..)?;
        let length = rest.floor_char_boundary(MAX_TEXT_BYTES);
        return Some(Excerpt {
            content: rest[..length].to_owned(),
            encoding: Encoding::Text,
            next_offset: next_offset(offset + length),
        });
    }

    let rest = bytes.get(offset..)?;
    let length = rest.len().min(MAX_BINARY_BYTES);
    Some(Excerpt {
        content: STANDARD.encode(&rest[..length]),
        encoding: Encoding::Base64,
        next_offset: next_offset(offset + length),
    })
}

/// Returns the original text of the value at a pointer (RFC 6901).
fn select<'a>(body: &'a [u8], pointer: &str) -> Result<&'a RawValue, CommandError> {
    let steps = match pointer.strip_prefix('/') {
        Some(path) if path.split('/').count() <= MAX_POINTER_STEPS => path.split('/'),
        _ => {
            return Err(CommandError::usage(format!(
                "pointer must be a JSON Pointer such as /data/items/0, with at most \
                 {MAX_POINTER_STEPS} steps"
            )));
        }
    };

    let mut value: &RawValue = serde_json::from_slice(body)
        .map_err(|_| CommandError::usage("the body is not JSON: read it without pointer"))?;
    for step in steps {
        value = child(value, step).ok_or_else(|| {
            CommandError::not_found(format!(
                "the body has nothing at `{step}` of the pointer {pointer}"
            ))
        })?;
    }
    Ok(value)
}

fn child<'a>(value: &'a RawValue, step: &str) -> Option<&'a RawValue> {
    if value.get().starts_with('[') {
        let items: Vec<&RawValue> = serde_json::from_str(value.get()).ok()?;
        return items.get(step.parse::<usize>().ok()?).copied();
    }

    let members: HashMap<String, &RawValue> = serde_json::from_str(value.get()).ok()?;
    let name = step.replace("~1", "/").replace("~0", "~");
    members.get(&name).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn excerpts(body: &[u8]) -> Vec<Excerpt> {
        let at = |offset| excerpt(body, None, offset).expect("an excerpt");
        std::iter::successors(Some(at(0)), |last| last.next_offset.map(at)).collect()
    }

    #[test]
    fn text_is_cut_between_characters() {
        let body = "€".repeat(12_000);

        let parts: Vec<String> = excerpts(body.as_bytes())
            .into_iter()
            .map(|part| part.content)
            .collect();

        assert_eq!(
            parts.iter().map(String::len).collect::<Vec<_>>(),
            [16_383, 16_383, 3_234]
        );
        assert_eq!(parts.concat(), body);
        for offset in [1, body.len() + 1, usize::MAX] {
            assert!(excerpt(body.as_bytes(), None, offset).is_err(), "{offset}");
        }
    }

    #[test]
    fn body_with_one_invalid_byte_is_base64_throughout() {
        let body = [&[b'a'; 20_000][..], &[0xff]].concat();

        let parts = excerpts(&body);

        assert!(parts.iter().all(|part| part.encoding == Encoding::Base64));
        let bytes = parts
            .iter()
            .flat_map(|part| STANDARD.decode(&part.content).expect("base64"));
        assert_eq!(bytes.collect::<Vec<_>>(), body);
    }

    #[test]
    fn pointer_selects_the_original_text() {
        let body = br#" {"a/b": [1.50, {"~": 12345678901234567890123}], "": "x"}"#;
        let at = |pointer| Some(excerpt(body, Some(pointer), 0).ok()?.content);

        assert_eq!(at("/a~1b/0").as_deref(), Some("1.50"));
        assert_eq!(at("/a~1b/1/~0").as_deref(), Some("12345678901234567890123"));
        assert_eq!(at("/").as_deref(), Some("\"x\""));
        for pointer in ["a", "/a", "/a~1b/2", "/a~1b/x", "/a~1b/0/0"] {
            assert_eq!(at(pointer), None, "{pointer}");
        }
    }
}
