//! Text encodings of signatures and keys.

use crate::config::schema_transforms::words;
use base64::engine::{DecodePaddingMode, Engine, GeneralPurpose, GeneralPurposeConfig};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// Standard base64 with optional padding. Stray bits after the last byte are rejected, so that a
/// changed character always changes the value.
const STANDARD: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    Default,
    derive_more::Display,
    Serialize,
    Deserialize,
    JsonSchema,
)]
#[serde(rename_all = "lowercase")]
#[schemars(inline, transform = words)]
pub(crate) enum Encoding {
    #[default]
    Hex,
    Base64,
    Base64Url,
}

impl Encoding {
    /// Decodes a text, or returns `None` if it is not in this encoding.
    ///
    /// Hex accepts both cases. Base64 accepts the standard alphabet, and base64url both alphabets.
    pub(crate) fn decode(self, text: &[u8]) -> Option<Vec<u8>> {
        match self {
            Self::Hex => hex::decode(text).ok(),
            Self::Base64 => STANDARD.decode(text).ok(),
            Self::Base64Url => STANDARD.decode(standard_alphabet(text)).ok(),
        }
    }

    pub(crate) fn encode(self, bytes: &[u8]) -> String {
        match self {
            Self::Hex => hex::encode(bytes),
            Self::Base64 => STANDARD.encode(bytes),
            Self::Base64Url => base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(bytes),
        }
    }
}

/// Converts base64url to the standard alphabet.
fn standard_alphabet(text: &[u8]) -> Cow<'_, [u8]> {
    if !text.iter().any(|b| matches!(b, b'-' | b'_')) {
        return Cow::Borrowed(text);
    }

    Cow::Owned(
        text.iter()
            .map(|b| match b {
                b'-' => b'+',
                b'_' => b'/',
                other => *other,
            })
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::Encoding::*;

    #[test]
    fn hex_accepts_both_cases_and_only_even_lengths() {
        assert_eq!(Hex.decode(b"0aF0"), Some(vec![0x0a, 0xf0]));
        assert_eq!(Hex.decode(b"0aF"), None);
        assert_eq!(Hex.decode(b"0g"), None);
    }

    #[test]
    fn base64_padding_is_optional_and_stray_bits_are_rejected() {
        assert_eq!(Base64.decode(b"a2V5cw=="), Some(b"keys".to_vec()));
        assert_eq!(Base64.decode(b"a2V5cw"), Some(b"keys".to_vec()));
        assert_eq!(Base64.decode(b"a2V5cx=="), None);
        assert_eq!(Base64.decode(b"a2V5 cw=="), None);
    }

    #[test]
    fn only_base64url_accepts_both_alphabets() {
        assert_eq!(Base64.decode(b"-_8"), None);
        assert_eq!(Base64Url.decode(b"-_8"), Some(vec![0xfb, 0xff]));
        assert_eq!(Base64Url.decode(b"+/8="), Some(vec![0xfb, 0xff]));
    }
}
