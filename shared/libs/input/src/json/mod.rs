//! Reads JSON that may be cut off, malformed or hostile, such as a body that must be masked before
//! it is shown. Nothing here validates, so use `serde_json` to learn whether a text is JSON.
//!
//! Both parts take linear time, and neither allocates nor recurses. They are marked `#[inline]`,
//! because other crates call them for every token of a body.

mod escape;
mod scanner;
#[cfg(test)]
mod tests;

pub use escape::{MAX_ESCAPE_BYTES, UNICODE_ESCAPE_BYTES, decode_escape};
pub use scanner::{Token, TokenKind, tokens};
