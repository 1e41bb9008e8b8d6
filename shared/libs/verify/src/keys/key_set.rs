//! The RSA keys that a provider publishes together, as a JWK Set (RFC 7517, section 5).

use super::encoding::Encoding;
use ring::signature::{RSA_PKCS1_2048_8192_SHA256, RsaPublicKeyComponents};
use serde_json::Value;
use std::collections::HashMap;

/// Public keys for RS256, by their ids.
#[derive(Debug)]
pub(crate) struct KeySet(HashMap<String, RsaPublicKeyComponents<Vec<u8>>>);

impl KeySet {
    /// Reads `{"keys": […]}`, and skips the keys that are not for RS256. `None` if no key remains.
    pub(crate) fn parse(set: &Value) -> Option<Self> {
        let entries = set.get("keys")?.as_array()?;
        let keys: HashMap<_, _> = entries.iter().filter_map(rs256_key).collect();
        if keys.is_empty() {
            return None;
        }
        Some(Self(keys))
    }

    pub(crate) fn has_id(&self, kid: &str) -> bool {
        self.0.contains_key(kid)
    }

    /// Whether the key with this id has signed the message. The key needs at least 2048 bits.
    pub(crate) fn verifies(&self, kid: &str, message: &[u8], signature: &[u8]) -> bool {
        let Some(key) = self.0.get(kid) else {
            return false;
        };
        key.verify(&RSA_PKCS1_2048_8192_SHA256, message, signature)
            .is_ok()
    }
}

/// Reads one key with its id. `None` if it has no id, or is meant for something else.
fn rs256_key(jwk: &Value) -> Option<(String, RsaPublicKeyComponents<Vec<u8>>)> {
    let text = |name: &str| jwk.get(name).and_then(Value::as_str);
    let is_for_rs256 = text("kty") == Some("RSA")
        && matches!(text("use"), None | Some("sig"))
        && matches!(text("alg"), None | Some("RS256"));
    if !is_for_rs256 {
        return None;
    }

    let key = RsaPublicKeyComponents {
        n: decode_integer(text("n")?)?,
        e: decode_integer(text("e")?)?,
    };
    Some((text("kid")?.to_owned(), key))
}

/// Decodes a big-endian integer. Some providers add a leading zero, which ring rejects.
fn decode_integer(text: &str) -> Option<Vec<u8>> {
    let bytes = Encoding::Base64Url.decode(text.as_bytes())?;
    Some(bytes.into_iter().skip_while(|byte| *byte == 0).collect())
}
