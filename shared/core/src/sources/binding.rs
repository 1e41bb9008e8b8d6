//! Encrypts the secrets of a managed source so that they are *bound* to its name and its verifier:
//! if either changes, the secrets no longer decrypt. Otherwise somebody who may edit the verifier
//! could make a handshake sign any text with a stored secret.
//!
//! Recovery signs the events that a provider's API returns, so signing secrets are also bound to
//! the setting `recover`, including its API key.

use crate::secrets::sealed::{Keyring, OpenError, SealedDigest, SecretLocation};
use crate::{ExposeSecret as _, Secret};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

/// The setting that a secret belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SecretField {
    /// A signing secret.
    Secret,
    /// The token that the provider must present in its handshake.
    VerifyToken,
    /// The credential for the provider's API.
    RecoverKey,
}

impl SecretField {
    /// The setting's name in `hooks.yaml` and in the API.
    pub fn key(self) -> &'static str {
        match self {
            Self::Secret => "secret",
            Self::VerifyToken => "verify_token",
            Self::RecoverKey => "recover",
        }
    }
}

/// Hashes the API key of `recover`. The stored settings contain this hash instead of the key, so
/// the inspector can bind a new signing secret to the key without being able to read the key.
/// Providers' keys are random, so the hash does not reveal them.
pub fn fingerprint(key: &Secret) -> String {
    format!(
        "sha256:{}",
        hex::encode(Sha256::digest(key.expose_secret()))
    )
}

/// The source and the settings for which secrets are encrypted.
#[derive(Debug, Clone)]
pub struct SecretBinding {
    source: String,
    verifier_hash: String,
    recover_hash: Option<String>,
}

impl SecretBinding {
    /// Binds secrets to a source and its `verifier`, the exact text of the column
    /// `sources.verifier`.
    pub fn new(source: &str, verifier: &str) -> Self {
        Self {
            source: source.to_owned(),
            verifier_hash: hex::encode(Sha256::digest(verifier)),
            recover_hash: None,
        }
    }

    /// Adds the stored setting `recover`, if there is one.
    pub fn with_recover(self, recover: Option<&Value>) -> Self {
        Self {
            recover_hash: recover.map(hash_json),
            ..self
        }
    }

    /// Encrypts a secret with the keyring's first key.
    pub fn seal(&self, keys: &Keyring, field: SecretField, secret: &Secret) -> Vec<u8> {
        let location = SecretLocation {
            row: &self.source,
            column: &self.column(field),
        };
        keys.seal(secret, location)
    }

    /// Decrypts a secret.
    ///
    /// # Errors
    /// If its encryption key is missing, or it was encrypted for another source, field, verifier or
    /// `recover`.
    pub fn open(
        &self,
        keys: &Keyring,
        field: SecretField,
        sealed: &[u8],
    ) -> Result<Secret, OpenError> {
        let location = SecretLocation {
            row: &self.source,
            column: &self.column(field),
        };
        keys.open(sealed, location)
    }

    /// Whether the encrypted signing secret with this digest is `secret`.
    pub fn matches(&self, keys: &Keyring, digest: &SealedDigest, secret: &Secret) -> bool {
        let location = SecretLocation {
            row: &self.source,
            column: &self.column(SecretField::Secret),
        };
        keys.matches(digest, secret, location)
    }

    fn column(&self, field: SecretField) -> String {
        let column = format!("source_secrets.{} {}", field.key(), self.verifier_hash);
        match &self.recover_hash {
            Some(hash) if field != SecretField::VerifyToken => format!("{column} {hash}"),
            _ => column,
        }
    }
}

/// Hashes a value whatever the order of its keys, because jsonb reorders them.
fn hash_json(value: &Value) -> String {
    let mut sorted = value.clone();
    sorted.sort_all_objects();
    hex::encode(Sha256::digest(sorted.to_string()))
}
