//! Turns bytes into text, with the character set that their sender declares.

use encoding_rs::Encoding;
use std::borrow::Cow;

/// How many bytes of an XML document are searched for the name of its encoding.
const XML_DECLARATION_BYTES: usize = 100;

/// A character set, such as `windows-1252`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Charset(&'static Encoding);

impl Charset {
    /// What applies if nothing is declared.
    pub const UTF_8: Self = Self(encoding_rs::UTF_8);

    /// The character set with this name. None if it is unknown.
    pub fn named(label: &[u8]) -> Option<Self> {
        Encoding::for_label(label).map(Self)
    }

    /// The character set of a `Content-Type`. None if it is missing or unknown.
    pub fn of_content_type(content_type: &str) -> Option<Self> {
        let (_, label) = (content_type.split(';'))
            .filter_map(|parameter| parameter.split_once('='))
            .find(|(name, _)| name.trim().eq_ignore_ascii_case("charset"))?;
        Self::named(label.trim().trim_matches('"').as_bytes())
    }

    /// The character set in `<?xml version="1.0" encoding="ISO-8859-1"?>`.
    pub fn of_xml(body: &[u8]) -> Option<Self> {
        let start = body[..body.len().min(XML_DECLARATION_BYTES)].strip_prefix(b"<?xml")?;
        let at = memchr::memmem::find(start, b"encoding")?;
        let mut between_quotes = start[at..].split(|byte| matches!(byte, b'"' | b'\''));
        Self::named(between_quotes.nth(1)?).map(Self::for_ascii_syntax)
    }

    /// What this declaration means for a text whose syntax has been read as ASCII, which rules out
    /// UTF-16.
    pub fn for_ascii_syntax(self) -> Self {
        Self(self.0.output_encoding())
    }

    /// The text. None if the bytes are not valid in this character set.
    ///
    /// A byte order mark overrides the declaration, as some .NET programs need. So does valid UTF-8,
    /// because Java's clients declare ISO-8859-1 whatever they send.
    pub fn decode(self, bytes: &[u8]) -> Option<Cow<'_, str>> {
        let (encoding, bom_length) = Encoding::for_bom(bytes).unwrap_or((self.0, 0));
        let bytes = &bytes[bom_length..];

        if encoding.is_ascii_compatible()
            && let Ok(text) = std::str::from_utf8(bytes)
        {
            return Some(text.into());
        }
        encoding.decode_without_bom_handling_and_without_replacement(bytes)
    }
}

/// Reads bytes as UTF-8, and any invalid bytes as Latin-1.
///
/// This is only for finding a text in what can't be decoded. A miss proves nothing.
pub fn utf8_or_latin1(bytes: &[u8]) -> Cow<'_, str> {
    if let Ok(text) = std::str::from_utf8(bytes) {
        return text.into();
    }

    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().copied().map(char::from));
    }
    text.into()
}
