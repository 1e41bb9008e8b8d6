//! Password hashing with argon2id. At most two hashes are computed at once, and never on the
//! threads that serve requests.

use crate::config::InspectorConfig;
use crate::http::error::Error;
use argon2::{Algorithm, Argon2, Params, PasswordHash, PasswordHasher, PasswordVerifier, Version};
use hooks_inspector_api::ErrorCode;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// How long a hash may wait in its queue. Its request has timed out by then. Without this limit,
/// the queue would grow for as long as an attack lasts.
const MAX_WAIT: Duration = Duration::from_secs(30);
/// The stored hash of an account without a password. No password matches it.
pub const NO_PASSWORD_HASH: &str = "!";
const MIN_CHARS: usize = 12;
const MAX_BYTES: usize = 256;
/// A password must not contain the part of the email address before the `@`, unless that part is
/// shorter than this.
const MIN_LOCAL_PART_BYTES: usize = 3;

/// Who asks for a hash. Each kind has its own queue, so that unauthenticated clients cannot delay
/// users.
#[derive(Debug, Clone, Copy)]
pub enum Requester {
    /// A client that has not proved who it is.
    Unauthenticated,
    /// A client with a session, a token, an invite, or the cookie of a known browser.
    Known,
}

/// Computes one hash at a time for each kind of [`Requester`]. A hash takes 19 MiB.
#[derive(Debug, Clone)]
pub struct Hasher {
    unauthenticated: Arc<Semaphore>,
    known: Arc<Semaphore>,
}

impl Default for Hasher {
    fn default() -> Self {
        Self {
            unauthenticated: Arc::new(Semaphore::new(1)),
            known: Arc::new(Semaphore::new(1)),
        }
    }
}

/// OWASP's first recommendation for argon2id: 19 MiB, two passes, one lane.
fn argon2() -> Argon2<'static> {
    Argon2::new(Algorithm::Argon2id, Version::V0x13, Params::default())
}

fn hash_blocking(password: &str) -> Option<String> {
    let hash = argon2().hash_password(password.as_bytes()).ok()?;
    Some(hash.to_string())
}

/// Does the work of [`Hasher::verify`] on the current thread.
fn verify_blocking(password: &str, stored_hash: Option<&str>) -> bool {
    static DUMMY_HASH: OnceLock<String> = OnceLock::new();

    let hash = match stored_hash {
        Some(hash) => hash,
        None => DUMMY_HASH.get_or_init(|| hash_blocking("nobody has this").unwrap_or_default()),
    };
    let Ok(hash) = PasswordHash::new(hash) else {
        return false;
    };

    let is_match = argon2().verify_password(password.as_bytes(), &hash).is_ok();
    is_match && stored_hash.is_some()
}

impl Hasher {
    /// Hashes a new password. It uses the queue of [`Requester::Known`], so don't call it for
    /// unauthenticated clients.
    pub async fn hash(&self, password: &str) -> Result<String, Error> {
        let password = password.to_owned();
        self.off_thread(Requester::Known, move || hash_blocking(&password))
            .await?
            .ok_or(Error::Internal)
    }

    /// Whether the password matches the stored hash. Without a stored hash, a dummy hash is
    /// checked, so that response times do not reveal which accounts exist.
    pub async fn verify(
        &self,
        requester: Requester,
        password: &str,
        stored_hash: Option<&str>,
    ) -> Result<bool, Error> {
        let password = password.to_owned();
        let stored_hash = stored_hash
            .filter(|hash| *hash != NO_PASSWORD_HASH)
            .map(str::to_owned);

        self.off_thread(requester, move || {
            verify_blocking(&password, stored_hash.as_deref())
        })
        .await
    }

    /// Waits in the requester's queue, then runs `work` on a blocking thread.
    async fn off_thread<T: Send + 'static>(
        &self,
        requester: Requester,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Error> {
        let queue = match requester {
            Requester::Unauthenticated => &self.unauthenticated,
            Requester::Known => &self.known,
        };
        let acquisition = timeout(MAX_WAIT, queue.clone().acquire_owned())
            .await
            .map_err(|_| Error::Busy)?;
        let permit = acquisition.map_err(|_| Error::Internal)?;

        // The thread owns the permit, because it keeps running if the client hangs up.
        tokio::task::spawn_blocking(move || {
            let _permit = permit;
            work()
        })
        .await
        .map_err(|_| Error::Internal)
    }
}

/// Fails if single sign-on is the only way to sign in.
pub fn require_enabled(config: &InspectorConfig) -> Result<(), Error> {
    if config.inspector.requires_oidc() {
        return Err(Error::Forbidden(
            "single sign-on is required, so passwords and sign-in links are disabled",
        ));
    }
    Ok(())
}

/// Rejects a new password that is too short, too long, or made from the email address.
pub fn check_policy(password: &str, email: &str) -> Result<(), Error> {
    let reject = |message: String| Err(Error::invalid_as(ErrorCode::WeakPassword, message));
    if password.chars().count() < MIN_CHARS {
        return reject(format!(
            "the password must have at least {MIN_CHARS} characters"
        ));
    }
    if password.len() > MAX_BYTES {
        return reject(format!("the password must have at most {MAX_BYTES} bytes"));
    }

    let password = password.to_lowercase();
    let email = email.to_lowercase();
    let local_part = email.split('@').next().unwrap_or_default();
    let has_local_part = local_part.len() >= MIN_LOCAL_PART_BYTES && password.contains(local_part);
    if password.contains(&email) || has_local_part {
        return reject("the password must not contain the email address or its first part".into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn accepts(hasher: &Hasher, password: &str, hash: Option<&str>) -> bool {
        let result = hasher
            .verify(Requester::Unauthenticated, password, hash)
            .await;
        result.expect("checked")
    }

    #[tokio::test]
    async fn password_matches_only_its_own_hash() {
        let hasher = Hasher::default();

        let hash = hasher.hash("correct horse battery").await.expect("a hash");

        assert!(
            hash.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"),
            "{hash}"
        );
        assert!(accepts(&hasher, "correct horse battery", Some(&hash)).await);
        assert!(!accepts(&hasher, "wrong horse battery", Some(&hash)).await);
        assert!(!accepts(&hasher, "nobody has this", None).await);
        assert!(!accepts(&hasher, NO_PASSWORD_HASH, Some(NO_PASSWORD_HASH)).await);
    }

    #[tokio::test]
    async fn hash_keeps_its_turn_after_its_request_is_dropped() {
        let hasher = Hasher::default();
        let (finish, finished) = std::sync::mpsc::channel::<()>();

        let hashing = hasher.off_thread(Requester::Unauthenticated, move || finished.recv());
        assert!(futures_util::FutureExt::now_or_never(hashing).is_none());

        assert_eq!(hasher.unauthenticated.available_permits(), 0);
        drop(finish);
    }

    #[tokio::test]
    async fn known_requesters_do_not_wait_for_unauthenticated_clients() {
        let hasher = Hasher::default();
        let _attack = hasher
            .unauthenticated
            .acquire()
            .await
            .expect("the turn of unauthenticated clients");

        let hash = hasher.hash("correct horse battery").await.expect("a hash");
        let result = hasher
            .verify(Requester::Known, "correct horse battery", Some(&hash))
            .await;

        assert!(result.expect("checked"));
    }

    #[test]
    fn short_and_guessable_passwords_are_rejected() {
        for bad in [
            "short",
            "ada-lovelace-1",
            "Ada@Example.com",
            &"x".repeat(257),
        ] {
            assert!(check_policy(bad, "ada@example.com").is_err(), "{bad}");
        }

        assert!(check_policy("correct horse battery", "ada@example.com").is_ok());
    }
}
