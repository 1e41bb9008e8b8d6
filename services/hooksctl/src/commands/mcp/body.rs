//! Selects a bounded part of a body. It stays text, because JavaScript clients would round large JSON integers.

use crate::error::CommandError;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hooks_filter::BodyFormat;
use serde::Serialize;
use serde_json::value::RawValue;
use std::collections::HashMap;

/// About 4,000 tokens. Most webhooks fit.
const MAX_TEXT_BYTES: usize = 16 << 10;
/// Has the same length in base64.
const MAX_BINARY_BYTES: usize = MAX_TEXT_BYTES / 4 * 3;
/// Each step of a pointer parses its part of the body again.
const MAX_POINTER_STEPS: usize = 32;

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

/// The body as filters see it. None if that changes nothing, or if it cannot be decompressed.
pub fn decode(format: &BodyFormat, body: &Bytes) -> Option<Bytes> {
    let plain = format.decompress(body).ok()?;
    let decoded = format.json(&plain).unwrap_or_else(|| format.text(&plain));
    (decoded != *body).then_some(decoded)
}

/// The excerpt that starts `offset` bytes into the body, or into the value that a JSON Pointer selects.
///
/// # Errors
/// The pointer selects nothing, or the offset is beyond the end or inside a character.
pub fn excerpt(body: &[u8], pointer: Option<&str>, offset: usize) -> Result<Excerpt, CommandError> {
    let bytes = match pointer.filter(|pointer| !pointer.is_empty()) {
        Some(pointer) => select(body, pointer)?.get().as_bytes(),
        None => body,
    };
    let length = bytes.len();
    let invalid = || {
        CommandError::usage(format!(
            "offset {offset} is beyond the end ({length} bytes) or inside a character: use 0 or a next_offset"
        ))
    };
    let (content, encoding, taken) = match str::from_utf8(bytes) {
        Ok(text) => {
            let rest = text.get(offset..).ok_or_else(invalid)?;
            let taken = rest.floor_char_boundary(MAX_TEXT_BYTES);
            (rest[..taken].to_owned(), Encoding::Text, taken)
        }
        Err(_) => {
            let rest = bytes.get(offset..).ok_or_else(invalid)?;
            let taken = rest.len().min(MAX_BINARY_BYTES);
            (STANDARD.encode(&rest[..taken]), Encoding::Base64, taken)
        }
    };
    Ok(Excerpt {
        content,
        encoding,
        next_offset: Some(offset + taken).filter(|next| *next < length),
    })
}

/// The original text of the value at a pointer (RFC 6901).
fn select<'a>(body: &'a [u8], pointer: &str) -> Result<&'a RawValue, CommandError> {
    let steps = pointer.strip_prefix('/').map(|steps| steps.split('/'));
    let steps = steps.filter(|steps| steps.clone().count() <= MAX_POINTER_STEPS).ok_or_else(|| {
        CommandError::usage(format!(
            "pointer must be a JSON Pointer such as /data/items/0, with at most {MAX_POINTER_STEPS} steps"
        ))
    })?;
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
    members
        .get(&step.replace("~1", "/").replace("~0", "~"))
        .copied()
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
        let at = |pointer| {
            excerpt(body, Some(pointer), 0)
                .map(|part| part.content)
                .ok()
        };
        assert_eq!(at("/a~1b/0").as_deref(), Some("1.50"));
        assert_eq!(at("/a~1b/1/~0").as_deref(), Some("12345678901234567890123"));
        assert_eq!(at("/").as_deref(), Some("\"x\""));
        for pointer in ["a", "/a", "/a~1b/2", "/a~1b/x", "/a~1b/0/0"] {
            assert_eq!(at(pointer), None, "{pointer}");
        }
    }
}
