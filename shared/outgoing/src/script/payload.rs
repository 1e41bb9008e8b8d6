//! Decodes a body for a script. This runs in the child, where the time limit covers decompression.

use super::{ErrorKind, MAX_BODY_BYTES, ScriptError};
use bytes::Bytes;
use hooks_filter::{BodyFormat, Unreadable};
use hooks_http1::Header;

/// JavaScript's numbers are exact up to 2^53, which has 16 digits.
const UNSAFE_DIGITS: usize = 16;

#[derive(Debug)]
pub struct Payload {
    pub text: String,
    /// Whether filters could read the body. If not, the script receives the text.
    pub is_json: bool,
}

impl Payload {
    pub fn decode(format: &[Header], body: &Bytes) -> Result<Self, ScriptError> {
        let format = BodyFormat::from_headers(format);
        let body = format.decompress(body).map_err(|reason| match reason {
            Unreadable::TooLarge => ScriptError::body_too_large(),
            _ => ScriptError::new(ErrorKind::Body, format!("scripts cannot read the body: {reason}")),
        })?;
        if body.len() > MAX_BODY_BYTES {
            return Err(ScriptError::body_too_large());
        }
        let json = format.json(&body);
        let is_json = json.is_some();
        let text = String::from_utf8(json.unwrap_or_else(|| format.text(&body)).into()).map_err(|_| {
            ScriptError::new(ErrorKind::Body, "scripts cannot read the body: it is not UTF-8")
        })?;
        Ok(Self { text, is_json })
    }

    /// Whether the JSON may have an integer that needs a `BigInt`. Parsing such JSON is several times slower.
    pub fn has_long_number(&self) -> bool {
        let (mut digits, mut is_in_string) = (0, false);
        let mut bytes = self.text.bytes();
        while let Some(byte) = bytes.next() {
            match byte {
                b'\\' => _ = bytes.next(),
                b'"' => is_in_string = !is_in_string,
                _ => {}
            }
            digits = if byte.is_ascii_digit() && !is_in_string { digits + 1 } else { 0 };
            if digits == UNSAFE_DIGITS {
                return true;
            }
        }
        false
    }
}
