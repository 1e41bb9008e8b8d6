//! Decodes the secret that a provider shows into the key it signs with.

use super::encoding::Encoding;
use super::mac::Hash;
use crate::config::fields::{Fields, config_name};
use crate::{ExposeSecret as _, Secret, SettingsError};
use zeroize::Zeroizing;

/// The `key` table of a scheme: the steps that turn a secret into a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KeySpec {
    /// The prefixes to remove. Only the first that matches is removed.
    strip_prefix: Vec<String>,
    pub(crate) encoding: KeyEncoding,
    /// If set, the decoded secret is hashed with this function, and the digest is the key.
    hash: Option<Hash>,
    /// Whether the secret could also be used as plain text, as for an HMAC but not for a public
    /// key. If so, a decoding error suggests using it as text.
    may_be_text: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyEncoding {
    Text,
    Bytes(Encoding),
    /// Base64 if the secret has the prefix, otherwise plain text (OpenAI).
    Base64IfPrefixed,
    Jwk,
}

impl KeyEncoding {
    const NAMES: [(&str, Self); 5] = [
        ("utf8", Self::Text),
        ("base64", Self::Bytes(Encoding::Base64)),
        ("hex", Self::Bytes(Encoding::Hex)),
        ("base64_if_prefixed", Self::Base64IfPrefixed),
        ("jwk", Self::Jwk),
    ];
}

impl KeySpec {
    pub(crate) const TEXT: Self = Self {
        strip_prefix: Vec::new(),
        encoding: KeyEncoding::Text,
        hash: None,
        may_be_text: false,
    };

    pub(crate) fn hex() -> Self {
        Self {
            encoding: KeyEncoding::Bytes(Encoding::Hex),
            ..Self::TEXT
        }
    }

    pub(crate) fn read(fields: &Fields<'_>) -> Self {
        let Some(table) = fields.table("key") else {
            return Self::TEXT;
        };

        let spec = Self {
            strip_prefix: table.owned_texts("strip_prefix"),
            encoding: table
                .one_of("encoding", &KeyEncoding::NAMES)
                .unwrap_or(KeyEncoding::Text),
            hash: table.one_of("hash", &Hash::NAMES),
            may_be_text: fields.text("type") == Some("hmac"),
        };
        table.finish();
        spec
    }

    /// Decodes a secret into the key's bytes. The error never contains any part of the secret.
    pub(crate) fn decode(&self, secret: &Secret) -> Result<Zeroizing<Vec<u8>>, SettingsError> {
        let whole = secret.expose_secret();
        let stripped = self
            .strip_prefix
            .iter()
            .find_map(|prefix| whole.strip_prefix(prefix.as_str()));
        let text = stripped.unwrap_or(whole);
        if text.is_empty() {
            return Err("is empty".into());
        }

        let encoding = match self.encoding {
            KeyEncoding::Text | KeyEncoding::Jwk => None,
            KeyEncoding::Bytes(encoding) => Some(encoding),
            KeyEncoding::Base64IfPrefixed if stripped.is_some() => Some(Encoding::Base64),
            KeyEncoding::Base64IfPrefixed => None,
        };
        let bytes = match encoding {
            None => text.as_bytes().to_vec(),
            Some(encoding) => encoding
                .decode(text.as_bytes())
                .ok_or_else(|| self.decoding_error(encoding))?,
        };
        if bytes.is_empty() {
            return Err("is empty once decoded".into());
        }

        Ok(Zeroizing::new(match self.hash {
            Some(hash) => hash.digest(&bytes).to_vec(),
            None => bytes,
        }))
    }

    fn decoding_error(&self, encoding: Encoding) -> String {
        let problem = match self.strip_prefix.as_slice() {
            [] => format!("is not {}", config_name(&Encoding::NAMES, encoding)),
            prefixes => format!(
                "is not {} after its prefix ({})",
                config_name(&Encoding::NAMES, encoding),
                prefixes.join(" or ")
            ),
        };
        if !self.may_be_text {
            return problem;
        }

        format!(
            "{problem}; if the sender uses the secret as text, set `{}` in the verifier",
            key_setting(&[], "utf8")
        )
    }
}

/// Writes a scheme's `key` setting as YAML, for advice to users. It always has both members,
/// because an omitted member would keep the preset's value.
pub(crate) fn key_setting(prefixes: &[&str], encoding: &str) -> String {
    format!("key: {{strip_prefix: {prefixes:?}, encoding: {encoding}}}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(prefixes: &[&str], encoding: KeyEncoding) -> KeySpec {
        KeySpec {
            strip_prefix: prefixes.iter().map(|p| (*p).to_owned()).collect(),
            encoding,
            ..KeySpec::TEXT
        }
    }

    #[test]
    fn prefix_is_removed_once_and_is_case_sensitive() {
        let base64 = spec(
            &["v1,whsec_", "whsec_"],
            KeyEncoding::Bytes(Encoding::Base64),
        );

        for good in ["a2V5", "whsec_a2V5", "v1,whsec_a2V5"] {
            assert_eq!(
                base64.decode(&good.into()).unwrap().as_slice(),
                b"key",
                "{good}"
            );
        }

        for bad in ["WHSEC_a2V5", "whsec_", "", "whsec_a2V5\n"] {
            assert!(base64.decode(&bad.into()).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn openai_secret_without_prefix_is_plain_text() {
        let openai = spec(&["whsec_"], KeyEncoding::Base64IfPrefixed);

        assert_eq!(
            openai.decode(&"whsec_a2V5".into()).unwrap().as_slice(),
            b"key"
        );
        assert_eq!(openai.decode(&"a2V5".into()).unwrap().as_slice(), b"a2V5");
    }
}
