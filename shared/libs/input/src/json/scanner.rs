//! Splits a text into the tokens of JSON, without checking that they are in a valid order.

use std::ops::Range;

/// What a [`Token`] is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenKind {
    /// `{` or `[`.
    Open,
    /// `}` or `]`.
    Close,
    /// `,`.
    Comma,
    /// A name or a string value, with its quotes. Its escapes may be invalid.
    String,
    /// A string without a closing quote, which extends to the end of the text.
    UnclosedString,
    /// A run of ASCII letters, digits, `+`, `-` and `.`. In valid JSON, that is a number, `true`,
    /// `false` or `null`.
    Literal,
}

/// A token and its place in the text. It is never empty, and never splits a character of UTF-8.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Token {
    /// What the token is.
    pub kind: TokenKind,
    /// The offset of the first byte.
    pub start: usize,
    /// The offset just after the last byte.
    pub end: usize,
}

impl Token {
    /// Where the token is in the text.
    #[inline]
    pub fn range(self) -> Range<usize> {
        self.start..self.end
    }

    /// Where the contents of a string are, without its quotes. `None` for other tokens.
    #[inline]
    pub fn string_contents(self) -> Option<Range<usize>> {
        match self.kind {
            TokenKind::String => Some(self.start + 1..self.end - 1),
            TokenKind::UnclosedString => Some(self.start + 1..self.end),
            _ => None,
        }
    }
}

/// The tokens of a text, in order. Colons, white space and bytes that have no meaning in JSON are
/// skipped.
#[inline]
pub fn tokens(text: &[u8]) -> impl Iterator<Item = Token> {
    Tokens { text, at: 0 }
}

struct Tokens<'t> {
    text: &'t [u8],
    /// The offset of the next byte to read.
    at: usize,
}

impl Iterator for Tokens<'_> {
    type Item = Token;

    #[inline]
    fn next(&mut self) -> Option<Token> {
        loop {
            let start = self.at;
            let first = *self.text.get(start)?;
            self.at += 1;

            let kind = match first {
                b'{' | b'[' => TokenKind::Open,
                b'}' | b']' => TokenKind::Close,
                b',' => TokenKind::Comma,
                b'"' => self.finish_string(),
                // Much of an indented body consists of these, so they skip the slower test below.
                b':' | b' ' | b'\t' | b'\r' | b'\n' => continue,
                _ if is_in_literal(first) => self.finish_literal(),
                _ => continue,
            };
            let end = self.at;
            return Some(Token { kind, start, end });
        }
    }
}

impl Tokens<'_> {
    #[inline]
    fn finish_string(&mut self) -> TokenKind {
        while let Some(rest) = self.text.get(self.at..)
            && let Some(offset) = memchr::memchr2(b'"', b'\\', rest)
        {
            self.at += offset + 1;
            if rest[offset] == b'"' {
                return TokenKind::String;
            }
            // Skip the escaped byte, which may be a quote.
            self.at += 1;
        }

        self.at = self.text.len();
        TokenKind::UnclosedString
    }

    #[inline]
    fn finish_literal(&mut self) -> TokenKind {
        while self.text.get(self.at).copied().is_some_and(is_in_literal) {
            self.at += 1;
        }
        TokenKind::Literal
    }
}

#[inline]
fn is_in_literal(byte: u8) -> bool {
    matches!(byte, b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' | b'+' | b'-' | b'.')
}
