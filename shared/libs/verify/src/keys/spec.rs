//! Decodes the secret that a provider shows into the key it signs with.

use super::encoding::Encoding;
use super::mac::Hash;
use crate::config::formats::Strings;
use crate::config::schema_transforms::{without_null, words};
use crate::{ExposeSecret as _, Secret, SettingsError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

/// Under `verifier.key`.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "key", title = "Key derivation", transform = without_null)]
#[schemars(extend("x-level" = "advanced"))]
pub(crate) struct KeySpec {
    /// Prefixes to remove from the secret, such as `whsec_`.
    #[schemars(with = "Strings")]
    strip_prefix: Vec<String>,
    /// The encoding of the secret. `jwk` is for `jws` with `ES256`.
    pub(crate) encoding: KeyEncoding,
    /// Uses this digest of the secret as the key.
    hash: Option<Hash>,
    /// Whether the secret could also be used as plain text, as for an HMAC but not for a public
    /// key. If so, a decoding error suggests using it as text.
    #[serde(skip)]
    may_be_text: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline, transform = words)]
pub(crate) enum KeyEncoding {
    #[default]
    Utf8,
    Base64,
    Hex,
    /// Base64 if the secret has the prefix, otherwise plain text (OpenAI).
    Base64IfPrefixed,
    /// A public key as a JSON Web Key (RFC 7517).
    Jwk,
}

impl KeySpec {
    pub(crate) const TEXT: Self = Self {
        strip_prefix: Vec::new(),
        encoding: KeyEncoding::Utf8,
        hash: None,
        may_be_text: false,
    };

    pub(crate) fn hex() -> Self {
        Self {
            encoding: KeyEncoding::Hex,
            ..Self::TEXT
        }
    }

    /// The same steps for the key of an HMAC.
    pub(crate) fn for_hmac(&self) -> Self {
        Self {
            may_be_text: true,
            ..self.clone()
        }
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
            KeyEncoding::Utf8 | KeyEncoding::Jwk => None,
            KeyEncoding::Base64 => Some(Encoding::Base64),
            KeyEncoding::Hex => Some(Encoding::Hex),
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
        let name = encoding.to_string().to_lowercase();
        let problem = match self.strip_prefix.as_slice() {
            [] => format!("is not {name}"),
            prefixes => format!("is not {name} after its prefix ({})", prefixes.join(" or ")),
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
        let base64 = spec(&["v1,whsec_", "whsec_"], KeyEncoding::Base64);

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
