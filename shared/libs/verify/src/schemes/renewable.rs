//! Whether a scheme's signatures can be *renewed*, which means signed again with the current time
//! so that a receiver accepts a late delivery (docs/design/verification.md#renewing-signatures).
//! Also defines the result of a renewal.

use crate::Header;
use crate::config::scheme_tree::Table;
use serde_json::json;
use sha2::{Digest as _, Sha256};
use std::time::Duration;

/// The age from which signatures are renewed. If the provider's SDK allows less than twice this
/// age, half of the SDK's limit is used instead.
const RENEW_AFTER: Duration = Duration::from_secs(60);

/// The options of a scheme that decide what a signature covers. Only these enter its id.
///
/// Stored events have that id, so a renewable preset must keep their values. To accept more
/// requests, add an alternative or another option (`tests/vectors/released_schemes.json`).
pub(super) const SIGNING_OPTIONS: [&str; 9] = [
    "type",
    "algorithm",
    "signature",
    "split",
    "format",
    "encoding",
    "signed",
    "key",
    "require",
];

/// Why the relay cannot renew a signature that covers a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotRenewable {
    /// The scheme uses public keys.
    #[error("only the provider has the private key")]
    PrivateKey,
    /// A new time would change the body, which the relay sends byte for byte.
    #[error("the time is inside the body")]
    TimeInBody,
    /// A new signature would vouch for a body that nobody has verified.
    #[error("it does not cover the body")]
    BodyNotSigned,
    /// The signature is a JWS, or the signature or the time is not in a header.
    #[error("it is a token, or is not in a header")]
    Format,
}

/// A scheme whose signatures can be renewed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Renewable {
    /// Identifies what the scheme signs and how, including a signed URL. Does not depend on its
    /// secrets or time limits.
    pub id: i64,
    /// The age from which a signature is renewed. Younger signatures stay as they are.
    pub after: Duration,
}

impl Renewable {
    /// Derives the id and the renewal age of a table.
    ///
    /// `signed_url` is the scheme's public URL if the scheme signs the URL. `tolerance` is the age
    /// that the provider's SDK allows.
    pub(super) fn new(
        table: &Table,
        signed_url: Option<String>,
        tolerance: Option<Duration>,
    ) -> Self {
        // The values count as they are written: `x` and `[x]` give different ids.
        let written = &table.map;
        let time = written
            .get("timestamp")
            .map(|time| [&time["from"], &time["unit"]]);
        let signs_id = written
            .get("signed")
            .is_some_and(|signed| signed.to_string().contains("{id}"));
        let id = written.get("id");
        let signed_id = if signs_id { id } else { None };

        // Events store the hash of this description as their scheme's id, so its format must not
        // change.
        let signing_values = SIGNING_OPTIONS.map(|key| written.get(key));
        let description = json!([signing_values, time, signed_id, signed_url]);
        let hash = Sha256::digest(description.to_string());

        let after = match tolerance {
            Some(tolerance) => RENEW_AFTER.min(tolerance / 2),
            None => RENEW_AFTER,
        };
        Self {
            id: i64::from_be_bytes(std::array::from_fn(|at| hash[at])),
            after,
        }
    }
}

/// A request with a new signature.
#[derive(Debug)]
pub struct RenewedSignature {
    /// All headers, in their order and spelling. Only the values of time and signature have
    /// changed.
    pub headers: Vec<Header>,
    /// Whether one of the configured secrets made the old signature. If not, the new signature was
    /// made with the first secret.
    pub has_same_secret: bool,
}

/// Replaces the value of each header with this name.
pub(super) fn replace_header(headers: &mut [Header], name: &str, value: &str) {
    for (header, old_value) in headers {
        if header.eq_ignore_ascii_case(name.as_bytes()) {
            *old_value = value.into();
        }
    }
}
