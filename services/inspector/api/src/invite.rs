//! Invite codes, which the inspector and `hooksctl admin init` create. A code has 16 characters in
//! base 32 (80 random bits). It is shown once, and only its SHA-256 is stored.

use hooks_core::Secret;
use sha2::{Digest, Sha256};
use std::time::Duration;

/// The longest time for which an invite can be valid.
pub const MAX_LIFETIME: Duration = Duration::from_secs(90 * 86_400);

const CODE_LENGTH: usize = 16;
const GROUP_LENGTH: usize = 4;
/// The alphabet of base 32 (RFC 4648).
const ALPHABET: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

/// Generates a code, in groups of four characters.
pub fn mint() -> Secret {
    let bytes: [u8; CODE_LENGTH] = rand::random();
    let letters: Vec<u8> = bytes
        .iter()
        .map(|byte| ALPHABET[usize::from(*byte) % ALPHABET.len()])
        .collect();

    let groups: Vec<&str> = letters
        .chunks(GROUP_LENGTH)
        .filter_map(|group| std::str::from_utf8(group).ok())
        .collect();
    Secret::from(groups.join("-"))
}

/// The stored hash of a code. Case and dashes do not matter.
pub fn hash(code: &str) -> Vec<u8> {
    let letters: String = code.chars().filter(char::is_ascii_alphanumeric).collect();
    Sha256::digest(letters.to_ascii_uppercase().as_bytes()).to_vec()
}
