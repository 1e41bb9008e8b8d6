//! Decodes a body for a script. This runs in the child, where the time limit covers decompression.

use super::{ErrorKind, MAX_BODY_BYTES, ScriptError};
use bytes::Bytes;
use hooks_filter::{BodyFormat, UnreadableBody};
use hooks_input::json::{Token, tokens};
use hooks_verify::Header;
use std::ops::Range;

/// JavaScript's numbers are exact up to 2^53, which has 16 digits.
const UNSAFE_DIGITS: usize = 16;

/// A body as a script receives it: decompressed, and in UTF-8.
#[derive(Debug)]
pub struct Payload {
    pub text: String,
    /// Whether `text` is JSON, which includes a form that was converted to JSON as for filters. If
    /// not, the script receives `text` as a string.
    pub is_json: bool,
}

impl Payload {
    pub fn decode(format_headers: &[Header], body: &Bytes) -> Result<Self, ScriptError> {
        let format = BodyFormat::from_headers(format_headers);
        let unreadable = |reason| match reason {
            UnreadableBody::TooLarge => ScriptError::body_too_large(),
            _ => ScriptError::new(
                ErrorKind::Body,
                format!("scripts cannot read the body: {reason}"),
            ),
        };
        let body = format.decompress(body).map_err(unreadable)?;
        if body.len() > MAX_BODY_BYTES {
            return Err(ScriptError::body_too_large());
        }

        let (bytes, is_json) = match format.parse(&body) {
            Ok(Some(json)) => (Some(json.into_text()), true),
            Err(UnreadableBody::BrokenText) => (None, false),
            Ok(None) | Err(_) => (format.text(&body), false),
        };
        let text = bytes.and_then(|bytes| String::from_utf8(bytes.into()).ok());
        let text = text.ok_or_else(|| unreadable(UnreadableBody::BrokenText))?;
        Ok(Self { text, is_json })
    }

    /// A copy of the JSON with every number in quotes. `prelude.js` uses it to write numbers back
    /// as they were received, so that `1.50` doesn't become `1.5`.
    ///
    /// Returns None if JavaScript would write all numbers unchanged anyway, because preserving them
    /// is several times slower.
    pub fn with_quoted_numbers(&self) -> Option<String> {
        if !self.is_json || !self.numbers().any(|number| may_change(&self.text[number])) {
            return None;
        }

        let mut quoted = String::new();
        let mut copied_until = 0;
        for Range { start, end } in self.numbers() {
            quoted.extend([
                &self.text[copied_until..start],
                "\"",
                &self.text[start..end],
                "\"",
            ]);
            copied_until = end;
        }
        quoted.push_str(&self.text[copied_until..]);
        Some(quoted)
    }

    /// The byte ranges of the numbers in the JSON.
    fn numbers(&self) -> impl Iterator<Item = Range<usize>> {
        let text = self.text.as_bytes();
        tokens(text)
            .filter(|token| matches!(text[token.start], b'-' | b'0'..=b'9'))
            .map(Token::range)
    }
}

/// Whether JavaScript may write this number differently than it was received. For example, it
/// writes numbers below 0.000001 with an exponent.
fn may_change(number: &str) -> bool {
    let has_exponent = number.contains(['e', 'E']);
    let has_trailing_zero = number.contains('.') && number.ends_with('0');
    let may_be_tiny = number.contains("0.000000");

    number.len() >= UNSAFE_DIGITS
        || number == "-0"
        || has_exponent
        || has_trailing_zero
        || may_be_tiny
}
