//! The signature algorithms, each with its keys.

use super::encoding::Encoding;
use super::mac::{Hash, MacKey, Sink};
use super::spec::{KeyEncoding, KeySpec};
use crate::ExposeSecret as _;
use crate::config::fields::config_name;
use crate::schemes::check::Context;
use crate::verdict::Rejection;
use ed25519_dalek::VerifyingKey as Ed25519Key;
use p256::ecdsa::signature::hazmat::PrehashVerifier as _;
use p256::ecdsa::{Signature as P256Signature, VerifyingKey as P256Key};
use p256::pkcs8::DecodePublicKey as _;
use sha2::{Digest as _, Sha256};
use subtle::{Choice, ConstantTimeEq as _};
use zeroize::Zeroizing;

/// Shorter keys cause a warning, because they can be guessed. Standard Webhooks asks for 24 to 64 bytes.
const SHORT_KEY_BYTES: usize = 16;

/// Bodies up to this size are checked against every secret even after a match, so that timing does not reveal which
/// secret matched. For larger bodies the extra passes cost too much.
const MAX_EXHAUSTIVE_BODY_BYTES: usize = 64 * 1024;

#[derive(Debug)]
pub(crate) enum Algorithm {
    /// An HMAC, or a plain digest of a text that includes the secret. For an HMAC, that secret is empty.
    Shared {
        name: String,
        keys: Vec<(MacKey, Zeroizing<Vec<u8>>)>,
    },
    Ed25519(Vec<Ed25519Key>),
    EcdsaP256(Vec<P256Key>),
}

impl Algorithm {
    pub(crate) fn compile(kind: &str, context: &Context<'_>) -> Option<Self> {
        let fields = context.fields;
        let hash = fields
            .named("algorithm", &Hash::NAMES)
            .unwrap_or(Hash::Sha256);
        let hash_name = config_name(&Hash::NAMES, hash).to_uppercase();
        let spec = KeySpec::read(fields);
        reject_wrong_key_kind(kind, context);
        if spec.encoding == KeyEncoding::Jwk {
            fields.error("key", "`jwk` is for type jws");
            return None;
        }
        let not_public = || "is not a public key of this type".into();
        Some(match kind {
            "hmac" => {
                let keys = context.keys(&spec, |key| {
                    if key.len() < SHORT_KEY_BYTES {
                        fields
                            .report
                            .warn(format!("a secret is shorter than {SHORT_KEY_BYTES} bytes"));
                    }
                    Ok((MacKey::new(hash, &key), Zeroizing::default()))
                });
                Self::Shared {
                    name: format!("HMAC-{hash_name}"),
                    keys,
                }
            }
            "hash" => {
                let keys = context.keys(&spec, |secret| Ok((MacKey::without_key(hash), secret)));
                Self::Shared {
                    name: format!("plain {hash_name}"),
                    keys,
                }
            }
            "ed25519" => {
                Self::Ed25519(context.keys(&spec, |key| ed25519_key(&key).ok_or_else(not_public)))
            }
            _ => Self::EcdsaP256(context.keys(&spec, |key| p256_key(&key).ok_or_else(not_public))),
        })
    }

    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Shared { name, .. } => name,
            Self::Ed25519(_) => "Ed25519",
            Self::EcdsaP256(_) => "ECDSA P-256 SHA-256",
        }
    }

    /// Whether any candidate matches, under any key, the text that `feed` writes for a given secret. Compares digests
    /// in constant time and always checks all candidates. `length` is the approximate length of the text.
    pub(crate) fn matches(
        &self,
        candidates: &[Vec<u8>],
        length: usize,
        feed: impl Fn(&[u8], &mut Sink<'_>) -> Result<(), Rejection>,
    ) -> Result<bool, Rejection> {
        match self {
            Self::Shared { keys, .. } => {
                let mut found = Choice::from(0);
                for (key, secret) in keys {
                    found |= equal(candidates, &key.digest_stream(|sink| feed(secret, sink))?);
                    if length > MAX_EXHAUSTIVE_BODY_BYTES && bool::from(found) {
                        break;
                    }
                }
                Ok(found.into())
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

    pub(crate) fn is_shared(&self) -> bool {
        matches!(self, Self::Shared { .. })
    }

    /// One signature for each secret. None for algorithms with public keys.
    pub(crate) fn sign(
        &self,
        feed: impl Fn(&[u8], &mut Sink<'_>) -> Result<(), Rejection>,
    ) -> Result<Vec<Vec<u8>>, Rejection> {
        let Self::Shared { keys, .. } = self else {
            return Ok(Vec::new());
        };
        keys.iter()
            .map(|(key, secret)| key.digest_stream(|sink| feed(secret, sink)))
            .collect()
    }
}

pub(crate) fn equal(candidates: &[impl AsRef<[u8]>], expected: &[u8]) -> Choice {
    candidates.iter().fold(Choice::from(0), |found, candidate| {
        found | candidate.as_ref().ct_eq(expected)
    })
}

/// Whether any candidate is the HMAC of the text under any key.
pub(crate) fn any_mac(keys: &[MacKey], candidates: &[Vec<u8>], text: &[u8]) -> Choice {
    keys.iter().fold(Choice::from(0), |found, key| {
        found | equal(candidates, &key.digest(text))
    })
}

fn pairs<'p, K>(
    keys: &'p [K],
    candidates: &'p [Vec<u8>],
) -> impl Iterator<Item = (&'p K, &'p Vec<u8>)> {
    keys.iter()
        .flat_map(move |key| candidates.iter().map(move |candidate| (key, candidate)))
}

/// If a public key were used as a shared secret, anyone could sign.
fn reject_wrong_key_kind(kind: &str, context: &Context<'_>) {
    let (wrong, message) = match kind {
        "hmac" | "hash" => (
            "whpk_",
            "is a public key (whpk_), which cannot be used as a shared secret",
        ),
        _ => (
            "whsec_",
            "is a shared secret (whsec_), where a public key is needed",
        ),
    };
    for (number, secret) in context.secrets.iter().enumerate() {
        if secret.expose_secret().starts_with(wrong) {
            context.secret_error(number, message);
        }
    }
}

fn ed25519_key(bytes: &[u8]) -> Option<Ed25519Key> {
    let key = Ed25519Key::from_bytes(bytes.try_into().ok()?).ok()?;
    (!key.is_weak()).then_some(key)
}

/// Reads SubjectPublicKeyInfo as DER bytes, DER in base64 (as SendGrid shows it) or PEM.
fn p256_key(bytes: &[u8]) -> Option<P256Key> {
    if let Ok(key) = P256Key::from_public_key_der(bytes) {
        return Some(key);
    }
    let text: String = std::str::from_utf8(bytes)
        .ok()?
        .lines()
        .filter(|line| !line.starts_with("-----"))
        .flat_map(|line| line.chars().filter(|c| !c.is_whitespace()))
        .collect();
    P256Key::from_public_key_der(&Encoding::Base64.decode(text.as_bytes())?).ok()
}
