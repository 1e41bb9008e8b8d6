//! Encrypts (*seals*) and decrypts (*opens*) the secrets in the database with AES-256-GCM. The keys
//! are in the environment, not in the database. Each encrypted value is bound to its row and
//! column, so it cannot be decrypted if it is copied elsewhere.
//!
//! `HOOKS_SECRET_KEYS`, or the file in `HOOKS_SECRET_KEYS_FILE`, contains `id:base64` pairs,
//! separated by commas or line breaks. Each key has 32 bytes. The first key encrypts, and all keys
//! can decrypt. To rotate, insert a new pair at the beginning, run `hooksctl admin reencrypt`, and
//! remove the old pair. Instead of a pair, a key can also be random text without colons and spaces.

use crate::{ExposeSecret as _, FieldError, Secret};
use aes_gcm::aead::{Aead, KeyInit, Payload};
use aes_gcm::{Aes256Gcm, Nonce};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hooks_input::variables::Env;
use rand::Rng as _;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use zeroize::Zeroizing;

/// The environment variable that contains the keys.
pub const KEYS_VARIABLE: &str = "HOOKS_SECRET_KEYS";
/// The environment variable that names a file with the keys.
pub const KEYS_FILE_VARIABLE: &str = "HOOKS_SECRET_KEYS_FILE";

/// The version of the format, which is the first byte of every encrypted value.
const LAYOUT: u8 = 1;
/// The sizes of a key and of a nonce in AES-256-GCM.
const KEY_BYTES: usize = 32;
const NONCE_BYTES: usize = 12;
/// The maximum length of a key's id. It is short because every encrypted value contains its key's
/// id.
const MAX_ID_BYTES: usize = 32;
/// The minimum length of random text that serves as a key: 128 bits in hexadecimal.
const MIN_TEXT_BYTES: usize = 32;
/// Text with fewer different characters is a placeholder, such as `xxxx…`.
const MIN_DIFFERENT_BYTES: usize = 8;

/// The encryption keys. Cheap to clone. `Debug` only shows their ids.
#[derive(Clone)]
pub struct Keyring(Arc<Vec<EncryptionKey>>);

struct EncryptionKey {
    id: String,
    cipher: Aes256Gcm,
}

impl EncryptionKey {
    /// Parses `id:base64` or random text. `position` counts from 1, and names the key in errors.
    fn parse(pair: &str, position: usize) -> Result<Self, FieldError> {
        let Some((id, base64)) = pair.split_once(':') else {
            return Self::derive(pair, position);
        };

        let is_id_byte = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-';
        if id.is_empty() || id.len() > MAX_ID_BYTES || !id.bytes().all(is_id_byte) {
            let message =
                format!("the id of pair {position} must be 1 to 32 letters, digits, _ or -");
            return Err(message.into());
        }

        let bytes = STANDARD
            .decode(base64.trim())
            .map(Zeroizing::new)
            .map_err(|_| format!("the key `{id}` is not base64"))?;
        let cipher = Aes256Gcm::new_from_slice(&bytes)
            .map_err(|_| format!("the key `{id}` has {} bytes, not 32", bytes.len()))?;

        Ok(Self {
            id: id.to_owned(),
            cipher,
        })
    }

    /// Derives a key and its id from random text, such as a hosting platform generates.
    ///
    /// Changing this derivation makes stored values unreadable.
    fn derive(text: &str, position: usize) -> Result<Self, FieldError> {
        // Otherwise a comment in the file of keys would become a key that can be guessed.
        if text.contains(char::is_whitespace) {
            let message = format!("key {position} contains a space; remove spaces and comments");
            return Err(message.into());
        }

        let different_bytes: BTreeSet<u8> = text.bytes().collect();
        if text.len() < MIN_TEXT_BYTES || different_bytes.len() < MIN_DIFFERENT_BYTES {
            let message = format!(
                "key {position} is neither id:base64 nor {MIN_TEXT_BYTES} or more random characters"
            );
            return Err(message.into());
        }

        let hash = |purpose: &str| {
            Sha256::new_with_prefix(purpose)
                .chain_update(text)
                .finalize()
        };
        let bytes: Zeroizing<[u8; KEY_BYTES]> = Zeroizing::new(hash("hooks key:").into());
        Ok(Self {
            id: hex::encode(&hash("hooks key id:")[..4]),
            cipher: Aes256Gcm::new((&*bytes).into()),
        })
    }

    fn encrypt(
        &self,
        secret: &Secret,
        nonce: [u8; NONCE_BYTES],
        location: SecretLocation<'_>,
    ) -> Vec<u8> {
        let payload = Payload {
            msg: secret.expose_secret().as_bytes(),
            aad: &location.associated_data(),
        };
        // Encryption fails only above 64 GiB.
        self.cipher
            .encrypt(&Nonce::from(nonce), payload)
            .unwrap_or_default()
    }
}

/// The row and column of an encrypted value.
#[derive(Debug, Clone, Copy)]
pub struct SecretLocation<'a> {
    /// What identifies the row, such as the id of a subscription.
    pub row: &'a str,
    /// A fixed name for the column. Changing it makes stored values unreadable.
    pub column: &'a str,
}

/// A digest of an encrypted value. It is enough to check whether the value contains a given secret
/// ([`Keyring::matches`]), but not to decrypt the value.
#[derive(Debug)]
pub struct SealedDigest {
    /// Everything before the ciphertext: the layout, the key's id and the nonce.
    pub header: Vec<u8>,
    /// The hash of the whole value.
    pub sha256: Vec<u8>,
}

/// Why a value cannot be decrypted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The keyring has no key with this id.
    #[error("it was encrypted with the key `{0}`, which is not in {KEYS_VARIABLE}")]
    UnknownKey(String),
    /// The authentication tag does not match.
    #[error(
        "it was encrypted with another key than the `{0}` in {KEYS_VARIABLE}, or it was modified \
         or copied from another row"
    )]
    Unauthentic(String),
    /// The value does not have the layout that [`Keyring::seal`] writes.
    #[error("it is not an encrypted value")]
    Malformed,
}

impl OpenError {
    /// The id of the key with which the value was encrypted.
    pub fn key_id(&self) -> Option<&str> {
        match self {
            Self::UnknownKey(id) | Self::Unauthentic(id) => Some(id),
            Self::Malformed => None,
        }
    }
}

impl fmt::Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.0.iter().map(|key| &key.id))
            .finish()
    }
}

impl Keyring {
    /// Reads the keys from the environment. Returns None if neither variable is set. Errors contain
    /// no key.
    ///
    /// # Errors
    /// If the file cannot be read, and as [`Self::parse`].
    pub fn from_env(env: Env<'_>) -> Result<Option<Self>, FieldError> {
        let variable = |name: &str| env(name).filter(|text| !text.is_empty());
        let (name, text) = if let Some(text) = variable(KEYS_VARIABLE) {
            (KEYS_VARIABLE, Secret::from(text))
        } else if let Some(path) = variable(KEYS_FILE_VARIABLE) {
            let text = hooks_input::secret_file::read_setting(path)
                .map_err(|error| format!("{KEYS_FILE_VARIABLE}: {error}"))?;
            (KEYS_FILE_VARIABLE, text)
        } else {
            return Ok(None);
        };

        Self::parse(&text)
            .map(Some)
            .map_err(|error| format!("{name}: {error}").into())
    }

    /// Reads the keys, for services that cannot run without them.
    ///
    /// # Errors
    /// If neither variable is set, and as [`Self::from_env`].
    pub fn required(env: Env<'_>) -> Result<Self, FieldError> {
        Self::from_env(env)?.ok_or_else(|| {
            FieldError::from(format!(
                "neither {KEYS_VARIABLE} nor {KEYS_FILE_VARIABLE} is set, so the signing secrets \
                 in the database cannot be decrypted; generate a key with `echo k1:$(openssl rand \
                 -base64 32)`"
            ))
        })
    }

    /// Parses a list of keys, each `id:base64` or random text.
    ///
    /// # Errors
    /// If a key is malformed. The message has only its position.
    pub fn parse(text: &Secret) -> Result<Self, FieldError> {
        let pairs = text
            .expose_secret()
            .split([',', '\n'])
            .map(str::trim)
            .filter(|pair| !pair.is_empty());

        let mut keys: Vec<EncryptionKey> = Vec::new();
        for (index, pair) in pairs.enumerate() {
            let key = EncryptionKey::parse(pair, index + 1)?;
            if keys.iter().any(|earlier| earlier.id == key.id) {
                return Err(format!("there are two keys with the id `{}`", key.id).into());
            }
            keys.push(key);
        }

        if keys.is_empty() {
            return Err("contains no key".into());
        }
        Ok(Self(Arc::new(keys)))
    }

    /// A keyring for a process without keys. It can't encrypt, and fails to decrypt every value.
    pub fn empty() -> Self {
        Self(Arc::default())
    }

    /// Generates a key and returns it as `id:base64`.
    pub fn mint(id: &str) -> Secret {
        let mut key = Zeroizing::new([0u8; KEY_BYTES]);
        rand::rng().fill_bytes(&mut *key);
        Secret::from(format!("{id}:{}", STANDARD.encode(*key)))
    }

    /// Encrypts a secret with the first key.
    pub fn seal(&self, secret: &Secret, location: SecretLocation<'_>) -> Vec<u8> {
        let key = self.first_key();
        let mut nonce = [0u8; NONCE_BYTES];
        rand::rng().fill_bytes(&mut nonce);

        let prefix = [LAYOUT, key.id.len() as u8];
        let ciphertext = key.encrypt(secret, nonce, location);
        [&prefix, key.id.as_bytes(), &nonce, &ciphertext].concat()
    }

    /// Decrypts a value.
    ///
    /// # Errors
    /// If the value is malformed, its key is not in the keyring, or it was sealed for another
    /// location.
    pub fn open(&self, sealed: &[u8], location: SecretLocation<'_>) -> Result<Secret, OpenError> {
        let (id, rest) = split(sealed).ok_or(OpenError::Malformed)?;
        let (nonce, ciphertext) = rest
            .split_first_chunk::<NONCE_BYTES>()
            .ok_or(OpenError::Malformed)?;
        let key = self
            .key(id)
            .ok_or_else(|| OpenError::UnknownKey(id.to_owned()))?;

        let payload = Payload {
            msg: ciphertext,
            aad: &location.associated_data(),
        };
        let plaintext = key
            .cipher
            .decrypt(&Nonce::from(*nonce), payload)
            .map_err(|_| OpenError::Unauthentic(id.to_owned()))?;

        String::from_utf8(plaintext)
            .map(Secret::from)
            .map_err(|_| OpenError::Malformed)
    }

    /// Whether the value with this digest contains `secret`. False if its key is not in the
    /// keyring.
    ///
    /// This encrypts `secret` with the value's nonce and compares the hashes. Reusing a nonce is
    /// safe only because the ciphertext never leaves this function.
    pub fn matches(
        &self,
        digest: &SealedDigest,
        secret: &Secret,
        location: SecretLocation<'_>,
    ) -> bool {
        let Some((id, nonce)) = split(&digest.header) else {
            return false;
        };
        let Ok(nonce) = <[u8; NONCE_BYTES]>::try_from(nonce) else {
            return false;
        };
        let Some(key) = self.key(id) else {
            return false;
        };

        let ciphertext = key.encrypt(secret, nonce, location);
        let hash = Sha256::new()
            .chain_update(&digest.header)
            .chain_update(ciphertext)
            .finalize();
        hash[..] == digest.sha256[..]
    }

    /// Whether a value was encrypted with a key other than the first, and so needs re-encrypting.
    pub fn is_outdated(&self, sealed: &[u8]) -> bool {
        match split(sealed) {
            Some((id, _)) => id != self.first_key().id,
            None => true,
        }
    }

    fn first_key(&self) -> &EncryptionKey {
        &self.0[0]
    }

    fn key(&self, id: &str) -> Option<&EncryptionKey> {
        self.0.iter().find(|key| key.id == id)
    }
}

/// Splits an encrypted value into the id of its key, and what follows: the nonce and the
/// ciphertext.
fn split(sealed: &[u8]) -> Option<(&str, &[u8])> {
    let [LAYOUT, length, rest @ ..] = sealed else {
        return None;
    };
    let (id, rest) = rest.split_at_checked(*length as usize)?;
    Some((std::str::from_utf8(id).ok()?, rest))
}

impl<'a> SecretLocation<'a> {
    /// The location of the secret that a provider sent in a handshake.
    pub fn captured(source: &'a str) -> Self {
        Self {
            row: source,
            column: "captured_secrets.sealed",
        }
    }

    /// The location of the secrets that push-workers use to renew a source's signatures.
    pub fn for_renewal(source: &'a str) -> Self {
        Self {
            row: source,
            column: "source_secrets.for_renewal",
        }
    }

    /// The data that is authenticated together with the value. Length prefixes make it unambiguous.
    fn associated_data(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for part in [self.row, self.column] {
            out.extend_from_slice(&(part.len() as u32).to_be_bytes());
            out.extend_from_slice(part.as_bytes());
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn opened(
        keyring: &Keyring,
        sealed: &[u8],
        location: SecretLocation<'_>,
    ) -> Result<String, OpenError> {
        keyring
            .open(sealed, location)
            .map(|secret| secret.expose_secret().to_owned())
    }

    const HERE: SecretLocation<'_> = SecretLocation {
        row: "sub_1",
        column: "secret",
    };

    fn keys(pairs: &[&str]) -> Keyring {
        Keyring::parse(&Secret::from(pairs.join(","))).expect("good keys")
    }

    #[test]
    fn value_can_only_be_decrypted_in_its_place_with_its_key() {
        let first = Keyring::mint("k1");
        let second = Keyring::mint("k2");
        let ring = keys(&[first.expose_secret()]);
        let sealed = ring.seal(&Secret::from("s3cret"), HERE);

        assert_eq!(opened(&ring, &sealed, HERE), Ok("s3cret".to_owned()));
        for location in [
            SecretLocation {
                row: "sub_2",
                ..HERE
            },
            SecretLocation {
                column: "previous_secret",
                ..HERE
            },
        ] {
            assert_eq!(
                opened(&ring, &sealed, location),
                Err(OpenError::Unauthentic("k1".into()))
            );
        }

        assert_eq!(
            opened(&keys(&[second.expose_secret()]), &sealed, HERE),
            Err(OpenError::UnknownKey("k1".into()))
        );

        let other_key = Keyring::mint("k1");
        assert_eq!(
            opened(&keys(&[other_key.expose_secret()]), &sealed, HERE),
            Err(OpenError::Unauthentic("k1".into()))
        );

        for length in 0..sealed.len() {
            assert!(ring.open(&sealed[..length], HERE).is_err());
        }
        assert!(!sealed.windows(6).any(|window| window == b"s3cret"));
    }

    #[test]
    fn first_key_encrypts_and_older_ones_still_decrypt() {
        let old = Keyring::mint("old");
        let new = Keyring::mint("new");
        let sealed = keys(&[old.expose_secret()]).seal(&Secret::from("x"), HERE);
        let both = keys(&[new.expose_secret(), old.expose_secret()]);

        assert!(both.is_outdated(&sealed));
        assert_eq!(opened(&both, &sealed, HERE), Ok("x".to_owned()));
        assert!(!both.is_outdated(&both.seal(&Secret::from("x"), HERE)));
    }

    #[test]
    fn random_text_always_gives_the_same_key() {
        let text = "q8Zr1vT0bN5xK2mW7cY4hL9dF3sJ6gPa";
        let pair = "42e3946b:9kACOFuxcNtJeuer65ULuIPHLtqrbMkwMkVVywrUR0A=";
        let sealed = keys(&[text]).seal(&Secret::from("x"), HERE);

        assert_eq!(opened(&keys(&[pair]), &sealed, HERE), Ok("x".to_owned()));
        assert!(Keyring::parse(&Secret::from(&text[1..])).is_err());
        assert!(Keyring::parse(&Secret::from("x".repeat(64))).is_err());
    }

    #[test]
    fn comment_does_not_become_a_key() {
        let file = "# The newest key comes first in this file\nq8Zr1vT0bN5xK2mW7cY4hL9dF3sJ6gPa";

        assert!(Keyring::parse(&Secret::from(file)).is_err());
    }

    #[test]
    fn errors_about_invalid_keys_do_not_contain_them() {
        for text in ["", "k1", "k1:hunter2", "k1:aGk=", "k 1:aGk=", ",\n"] {
            let error = Keyring::parse(&Secret::from(text)).expect_err(text);
            assert!(
                !error.message.contains("hunter2") && !error.message.contains("aGk"),
                "{error}"
            );
        }

        let pair = Keyring::mint("k");
        let twice = format!("{0}\n{0}\n", pair.expose_secret());
        assert!(Keyring::parse(&Secret::from(twice)).is_err());
    }

    #[test]
    fn missing_keys_are_reported_with_both_variables() {
        let error = Keyring::required(&|_| None).expect_err("nothing set");
        assert!(
            error.message.contains(KEYS_VARIABLE) && error.message.contains(KEYS_FILE_VARIABLE),
            "{error}"
        );

        let key_as_path = |name: &str| (name == KEYS_FILE_VARIABLE).then(|| "1:hunter2".into());
        let error = Keyring::from_env(&key_as_path).expect_err("no file");
        assert!(
            error.message.contains(KEYS_FILE_VARIABLE) && !error.message.contains("hunter2"),
            "{error}"
        );
    }
}
