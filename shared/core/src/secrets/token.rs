//! Bearer tokens: `hk_` and 32 random bytes. Only the SHA-256 of the text is stored. A fast hash is
//! safe, because a token cannot be guessed, and it makes finding a token a single index lookup.

use crate::Secret;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};
use std::time::Duration;

/// The scope for everything that only administrators may do.
pub const ADMIN_SCOPE: &str = "admin";

/// With this scope, a personal token has an operator's rights for the sources it can read
/// (docs/design/console.md#operators).
pub const OPERATOR_SCOPE: &str = "operator";

/// With this scope, a token acts as its owner: it sees the same sources and can change the account.
pub const ACCOUNT_SCOPE: &str = "account";

/// With this scope, subscribe does not mask reusable credentials in headers
/// (docs/design/verification.md#masked-credentials). `admin` includes it.
pub const CREDENTIALS_SCOPE: &str = "credentials";

/// Whether a scope is one of the four above. Any other scope is the name of a source.
pub fn is_reserved_scope(scope: &str) -> bool {
    [
        ADMIN_SCOPE,
        OPERATOR_SCOPE,
        ACCOUNT_SCOPE,
        CREDENTIALS_SCOPE,
    ]
    .contains(&scope)
}

/// The maximum lifetime of a token that expires.
pub const MAX_LIFETIME: Duration = Duration::from_hours(365 * 24);

/// The maximum length of a text that is looked up as a token. Real tokens have 46 bytes.
const MAX_TOKEN_BYTES: usize = 512;

/// Generates a token.
pub fn mint() -> Secret {
    let bytes: [u8; 32] = rand::random();
    Secret::from(format!("hk_{}", URL_SAFE_NO_PAD.encode(bytes)))
}

/// The stored hash of a token.
pub fn hash(token: &str) -> Vec<u8> {
    Sha256::digest(token.as_bytes()).to_vec()
}

/// Extracts a bearer token of plausible length from an `Authorization` header.
pub fn from_authorization(value: &[u8]) -> Option<&str> {
    let text = std::str::from_utf8(value).ok()?;
    let (scheme, token) = text.split_once(' ')?;
    let token = token.trim();

    if !scheme.eq_ignore_ascii_case("bearer") || token.is_empty() || token.len() > MAX_TOKEN_BYTES {
        return None;
    }
    Some(token)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ExposeSecret as _;

    #[test]
    fn tokens_are_random_and_have_a_fixed_length() {
        let first = mint();
        let second = mint();

        assert_ne!(first.expose_secret(), second.expose_secret());
        assert_eq!(first.expose_secret().len(), 46);
        assert_eq!(hash(first.expose_secret()).len(), 32);
    }

    #[test]
    fn only_bearer_authorization_has_a_token() {
        assert_eq!(from_authorization(b"Bearer hk_x"), Some("hk_x"));
        assert_eq!(from_authorization(b"bearer  hk_x "), Some("hk_x"));
        for value in [&b"Basic hk_x"[..], b"Bearer ", b"hk_x", b"Bearer \xff", b""] {
            assert_eq!(from_authorization(value), None);
        }
    }
}
