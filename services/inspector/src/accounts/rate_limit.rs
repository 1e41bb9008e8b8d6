//! Rate limits on attempts. They are stored in the database, so they apply across all instances and
//! restarts.

use super::store::limits::{REFUND, TAKE, WAIT};
use crate::http::caller::RequestOrigin;
use crate::http::error::Error;
use hooks_postgres::{Connection, query};
use sha2::{Digest, Sha256};
use std::net::IpAddr;

/// A token bucket that holds up to `burst` attempts, and regains one attempt every `seconds`.
#[derive(Debug, Clone, Copy)]
pub struct RateLimit {
    pub name: &'static str,
    pub burst: u32,
    pub seconds: u32,
}

/// Sign-ins from one address.
pub const LOGIN_ADDRESS: RateLimit = RateLimit {
    name: "login-address",
    burst: 20,
    seconds: 12,
};

/// Failed sign-ins to one account. A successful sign-in gets its attempt refunded.
pub const LOGIN_ACCOUNT: RateLimit = RateLimit {
    name: "login-account",
    burst: 8,
    seconds: 60,
};

/// Replaces [`LOGIN_ADDRESS`] for a browser that has signed in to the account before, because
/// unauthenticated clients may share its address.
pub const LOGIN_BROWSER: RateLimit = RateLimit {
    name: "login-browser",
    ..LOGIN_ADDRESS
};

/// Replaces [`LOGIN_ACCOUNT`] for such a browser.
pub const LOGIN_BROWSER_FAILURES: RateLimit = RateLimit {
    name: "login-browser-failures",
    ..LOGIN_ACCOUNT
};

/// Starts of single sign-on from one known browser, or else from one address. They are limited
/// because each start stores a row.
pub const OIDC_START: RateLimit = RateLimit {
    name: "oidc-start",
    ..LOGIN_ADDRESS
};

/// Sign-ups from one address.
pub const SIGNUP_ADDRESS: RateLimit = RateLimit {
    name: "signup-address",
    burst: 10,
    seconds: 30,
};

/// Pairings that one address starts.
pub const DEVICE_START: RateLimit = RateLimit {
    name: "device-start",
    burst: 10,
    seconds: 6,
};

/// Polls of one pairing, or polls with unknown codes from one address. A command line polls every
/// five seconds.
pub const DEVICE_POLL: RateLimit = RateLimit {
    name: "device-poll",
    burst: 60,
    seconds: 1,
};

/// Password confirmations of one signed-in user, such as for approving a pairing.
pub const PASSWORD_CONFIRMATION: RateLimit = RateLimit {
    name: "device-approve",
    burst: 10,
    seconds: 6,
};

/// Audit rows about rate-limited sign-ins from one address. Anyone can send any number of such
/// requests, so not all are recorded.
pub const LIMITED_LOGIN: RateLimit = RateLimit {
    name: "limited-login",
    burst: 1,
    seconds: 60,
};

/// Audit rows about callbacks from the identity provider that match no pending sign-in, for each
/// address.
pub const UNKNOWN_CALLBACK: RateLimit = RateLimit {
    name: "unknown-callback",
    ..LIMITED_LOGIN
};

/// Audit rows about rejected tokens: for each token and reason, or for each address if the token is
/// unknown.
pub const REJECTED_TOKEN: RateLimit = RateLimit {
    name: "refused-token",
    burst: 1,
    seconds: 60,
};

/// Audit rows for unknown tokens from all addresses together.
pub const ALL_UNKNOWN_TOKENS: RateLimit = RateLimit {
    name: "refused-tokens",
    burst: 30,
    seconds: 10,
};

/// Whether an attempt is left. This only reads, so it is safe for requests that anyone can repeat
/// at will.
pub(crate) async fn has_attempt_left(
    db: &Connection,
    limit: RateLimit,
    subject: &str,
) -> Result<bool, Error> {
    let wait = wait_seconds(db, limit, subject).await?;
    Ok(wait.unwrap_or(0.0) <= 0.0)
}

/// Uses one attempt. If none is left, the error contains the time to wait.
pub(crate) async fn take(db: &Connection, limit: RateLimit, subject: &str) -> Result<(), Error> {
    let key = key(limit, subject);
    let burst = f64::from(limit.burst);
    let seconds = f64::from(limit.seconds);
    let query = query!(TAKE {
        key,
        burst,
        seconds
    });
    if db.row(query).await?.is_some() {
        return Ok(());
    }

    let wait = wait_seconds(db, limit, subject).await?.unwrap_or(seconds);
    Err(Error::RateLimited(wait.ceil().max(1.0) as u64))
}

/// The seconds until the bucket has an attempt left. None if it has no row, and so is full.
async fn wait_seconds(
    db: &Connection,
    limit: RateLimit,
    subject: &str,
) -> Result<Option<f64>, Error> {
    let key = key(limit, subject);
    let burst = f64::from(limit.burst);
    let seconds = f64::from(limit.seconds);
    let query = query!(WAIT {
        key,
        burst,
        seconds
    });
    Ok(db.find_value(query).await?)
}

/// Uses one attempt of the address from which a request came.
pub(crate) async fn take_for_address(
    db: &Connection,
    limit: RateLimit,
    origin: &RequestOrigin,
) -> Result<(), Error> {
    take(db, limit, &address_key(origin.address)).await
}

/// Puts an attempt that was taken back into its bucket.
pub(crate) async fn refund(db: &Connection, limit: RateLimit, subject: &str) -> Result<(), Error> {
    let key = key(limit, subject);
    let seconds = f64::from(limit.seconds);
    db.run(query!(REFUND { key, seconds })).await?;
    Ok(())
}

/// The key of a bucket. It is hashed, so that the table contains no personal addresses and all keys
/// are short.
fn key(limit: RateLimit, subject: &str) -> String {
    let digest = Sha256::digest(subject.as_bytes());
    format!("{}:{}", limit.name, hex::encode(&digest[..16]))
}

/// The subject under which an IP address is rate-limited. An IPv6 /64 network counts as one
/// address, because a single household gets a whole /64.
pub fn address_key(address: Option<IpAddr>) -> String {
    match address {
        Some(IpAddr::V6(v6)) => {
            let [a, b, c, d, ..] = v6.segments();
            format!("{a:x}:{b:x}:{c:x}:{d:x}::/64")
        }
        Some(v4) => v4.to_string(),
        None => "unknown".to_owned(),
    }
}
