//! Public keys in JSON format (JWK, RFC 7517), selected by their id.

use super::encoding::Encoding;
use p256::Sec1Point;
use p256::ecdsa::signature::Verifier as _;
use p256::ecdsa::{Signature, VerifyingKey};
use serde_json::Value;
use time::OffsetDateTime;

/// A P-256 public key.
#[derive(Debug, Clone)]
pub(crate) struct Jwk {
    id: Option<String>,
    /// When Plaid retired the key, in seconds since 1970.
    expired_at: Option<i64>,
    key: VerifyingKey,
}

impl Jwk {
    /// Reads a P-256 key. Returns `None` for anything else.
    pub(crate) fn parse(bytes: &[u8]) -> Option<Self> {
        let value: Value = serde_json::from_slice(bytes).ok()?;
        let text = |name: &str| value.get(name).and_then(Value::as_str);
        if text("kty") != Some("EC") || text("crv") != Some("P-256") {
            return None;
        }

        let x = decode_coordinate(text("x")?)?;
        let y = decode_coordinate(text("y")?)?;
        let compress = false;
        let point = Sec1Point::from_affine_coordinates(&x.into(), &y.into(), compress);

        Some(Self {
            id: text("kid").map(str::to_owned),
            expired_at: value.get("expired_at").and_then(Value::as_i64),
            key: VerifyingKey::from_sec1_point(&point).ok()?,
        })
    }

    pub(crate) fn has_id(&self, kid: &str) -> bool {
        self.id.as_deref() == Some(kid)
    }

    pub(crate) fn verifies(&self, message: &[u8], signature: &Signature) -> bool {
        self.key.verify(message, signature).is_ok()
    }

    /// Whether a token that names this key id may be signed with this key now.
    pub(crate) fn is_valid_for(&self, kid: Option<&str>, now: OffsetDateTime) -> bool {
        if let Some(id) = &self.id
            && let Some(kid) = kid
            && id != kid
        {
            return false;
        }

        match self.expired_at {
            Some(expired_at) => now.unix_timestamp() < expired_at,
            None => true,
        }
    }
}

fn decode_coordinate(text: &str) -> Option<[u8; 32]> {
    let bytes = Encoding::Base64Url.decode(text.as_bytes())?;
    bytes.try_into().ok()
}
