//! Parses URLs that another machine or a script has chosen.

use url::{ParseError, Url};

/// The maximum length of a URL that is parsed. nginx and Apache reject longer request lines by
/// default.
pub const MAX_BYTES: usize = 8 << 10;

/// Parses an absolute URL, unless it is longer than [`MAX_BYTES`].
///
/// The time and the stack that the parser needs can grow with its input, and a stack overflow ends
/// the whole process.
///
/// # Errors
/// The errors of [`Url::parse`], and [`ParseError::Overflow`] for a text that is too long.
pub fn parse(text: &str) -> Result<Url, ParseError> {
    if text.len() > MAX_BYTES {
        return Err(ParseError::Overflow);
    }
    Url::parse(text)
}
