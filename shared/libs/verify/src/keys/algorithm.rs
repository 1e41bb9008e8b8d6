//! The signature algorithms, each with its keys.

use super::encoding::Encoding;
use super::mac::{MacKey, Sink};
use crate::verdict::Rejection;
use ed25519_dalek::VerifyingKey as Ed25519Key;
use p256::ecdsa::signature::hazmat::PrehashVerifier as _;
use p256::ecdsa::{Signature as P256Signature, VerifyingKey as P256Key};
use p256::pkcs8::DecodePublicKey as _;
use sha2::{Digest as _, Sha256};
use subtle::{Choice, ConstantTimeEq as _};
use zeroize::Zeroizing;

/// Bodies up to this size are checked against every secret even after a match, so that timing does
/// not reveal which secret matched. For larger bodies the extra passes cost too much.
const MAX_EXHAUSTIVE_BODY_BYTES: usize = 64 * 1024;

/// A signature algorithm with the keys of one scheme.
#[derive(Debug)]
pub(crate) enum Algorithm {
    /// An HMAC, or a plain digest of a text that includes the secret.
    Shared {
        name: String,
        keys: Vec<SharedKey>,
    },
    Ed25519(Vec<Ed25519Key>),
    EcdsaP256(Vec<P256Key>),
}

/// One secret of [`Algorithm::Shared`].
#[derive(Debug)]
pub(crate) struct SharedKey {
    pub(crate) mac: MacKey,
    /// The value of `{secret}` in the signed text. Empty for an HMAC, whose key is in `mac`.
    pub(crate) secret: Zeroizing<Vec<u8>>,
}

impl Algorithm {
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Shared { name, .. } => name,
            Self::Ed25519(_) => "Ed25519",
            Self::EcdsaP256(_) => "ECDSA P-256 SHA-256",
        }
    }

    /// Whether any of the `candidates`, the signatures in a request, is valid under any key.
    ///
    /// `feed` writes the signed text for a given secret, and `length` is that text's approximate
    /// length in bytes. Digests are compared in constant time, and always with all candidates.
    pub(crate) fn matches(
        &self,
        candidates: &[Vec<u8>],
        length: usize,
        feed: impl Fn(&[u8], &mut Sink<'_>) -> Result<(), Rejection>,
    ) -> Result<bool, Rejection> {
        match self {
            Self::Shared { keys, .. } => {
                let mut is_match = Choice::from(0);
                for SharedKey { mac, secret } in keys {
                    let expected = mac.digest_stream(|sink| feed(secret, sink))?;
                    is_match |= any_equal(candidates, &expected);
                    if length > MAX_EXHAUSTIVE_BODY_BYTES && bool::from(is_match) {
                        break;
                    }
                }
                Ok(is_match.into())
            }
            Self::Ed25519(keys) => {
                let mut message = Vec::new();
                feed(b"", &mut |bytes| message.extend_from_slice(bytes))?;

                Ok(pairs(keys, candidates).any(|(key, candidate)| {
                    ed25519_dalek::Signature::from_slice(candidate)
                        .is_ok_and(|signature| key.verify_strict(&message, &signature).is_ok())
                }))
            }
            Self::EcdsaP256(keys) => {
                let mut hash = Sha256::new();
                feed(b"", &mut |bytes| hash.update(bytes))?;
                let digest = hash.finalize();

                Ok(pairs(keys, candidates).any(|(key, candidate)| {
                    P256Signature::from_der(candidate)
                        .is_ok_and(|signature| key.verify_prehash(&digest, &signature).is_ok())
                }))
            }
        }
    }

    /// Whether the relay has the secret that the provider signs with.
    pub(crate) fn is_shared(&self) -> bool {
        matches!(self, Self::Shared { .. })
    }

    /// Creates one signature for each secret. The list is empty for algorithms with public keys.
    pub(crate) fn sign(
        &self,
        feed: impl Fn(&[u8], &mut Sink<'_>) -> Result<(), Rejection>,
    ) -> Result<Vec<Vec<u8>>, Rejection> {
        let Self::Shared { keys, .. } = self else {
            return Ok(Vec::new());
        };

        keys.iter()
            .map(|key| key.mac.digest_stream(|sink| feed(&key.secret, sink)))
            .collect()
    }
}

/// Whether any candidate equals `expected`. Compares with all of them, each in constant time.
pub(crate) fn any_equal(candidates: &[impl AsRef<[u8]>], expected: &[u8]) -> Choice {
    candidates
        .iter()
        .fold(Choice::from(0), |is_match, candidate| {
            is_match | candidate.as_ref().ct_eq(expected)
        })
}

/// Whether any candidate is the HMAC of the text under any key.
pub(crate) fn any_mac_matches(keys: &[MacKey], candidates: &[Vec<u8>], text: &[u8]) -> Choice {
    keys.iter().fold(Choice::from(0), |is_match, key| {
        is_match | any_equal(candidates, &key.digest(text))
    })
}

/// Every combination of a key and a candidate signature.
fn pairs<'p, K>(
    keys: &'p [K],
    candidates: &'p [Vec<u8>],
) -> impl Iterator<Item = (&'p K, &'p Vec<u8>)> {
    keys.iter()
        .flat_map(move |key| candidates.iter().map(move |candidate| (key, candidate)))
}

/// Reads the 32 bytes of a public key. `None` for a weak key.
pub(crate) fn ed25519_key(bytes: &[u8]) -> Option<Ed25519Key> {
    let key = Ed25519Key::from_bytes(bytes.try_into().ok()?).ok()?;
    if key.is_weak() {
        return None;
    }
    Some(key)
}

/// Reads SubjectPublicKeyInfo as DER bytes, DER in base64 (as SendGrid shows it) or PEM.
pub(crate) fn p256_key(bytes: &[u8]) -> Option<P256Key> {
    if let Ok(key) = P256Key::from_public_key_der(bytes) {
        return Some(key);
    }

    let text: String = std::str::from_utf8(bytes)
        .ok()?
        .lines()
        .filter(|line| !line.starts_with("-----"))
        .flat_map(|line| line.chars().filter(|c| !c.is_whitespace()))
        .collect();
    let der = Encoding::Base64.decode(text.as_bytes())?;
    P256Key::from_public_key_der(&der).ok()
}
