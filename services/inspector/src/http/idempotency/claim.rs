//! Claims a key for one request, and stores that request's response under it.
//!
//! A response can contain a secret, so it is stored encrypted. The encryption key is derived from
//! the same values as the key's hash, and those are not in the database.

use super::store::{self, StoredResponse};
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::state::AppState;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hooks_core::secrets::sealed::{Keyring, SecretLocation};
use hooks_core::{ExposeSecret as _, Secret};
use hooks_inspector_api::ErrorCode;
use hooks_postgres::StoreError;
use sha2::{Digest, Sha256};
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a duplicate waits for the first request. It is below the time limit of a handler.
const MAX_WAIT: Duration = Duration::from_secs(20);
/// How often a duplicate looks whether the first request has finished.
const POLL_EVERY: Duration = Duration::from_millis(100);
/// How often a running request renews its claim, which ends after a minute otherwise.
const RENEW_EVERY: Duration = Duration::from_secs(15);

/// The associated data with which stored responses are encrypted. It still has the column's former
/// name, because existing responses could not be decrypted otherwise.
const LOCATION: SecretLocation<'static> = SecretLocation {
    row: "idempotency_keys",
    column: "answer",
};

/// Marks a response that an earlier request has produced.
pub const REPLAYED_HEADER: &str = "Idempotent-Replayed";
/// Stands for the credential of a caller who has none.
pub const ANONYMOUS: &str = "anonymous";

/// A secret that only this caller has and that is the same in all their requests.
pub fn credential(context: &RequestContext) -> &str {
    if let Some(value) = context.incoming.header("authorization") {
        return value;
    }
    match &context.caller.browser {
        Some(browser) => &browser.csrf,
        None => ANONYMOUS,
    }
}

/// One request's use of a key.
pub struct Claim<'a> {
    state: &'a AppState,
    key_hash: Vec<u8>,
    request_hash: Vec<u8>,
    keyring: Keyring,
}

/// What an earlier request with the same key has left.
pub enum Earlier {
    /// Its response.
    Finished {
        status: u16,
        text: String,
        age_seconds: f64,
    },
    /// It was another request, so its response is not for this one.
    Different,
}

impl<'a> Claim<'a> {
    /// `credential` is a secret of the caller. `request` is whatever must be equal in a duplicate.
    pub fn new(
        state: &'a AppState,
        credential: &str,
        key: &[u8],
        request: &[&[u8]],
    ) -> Result<Self, Error> {
        let credential = credential.as_bytes();
        let secret = STANDARD.encode(digest(&[b"seal", credential, key]));
        let keyring = Keyring::parse(&Secret::from(format!("i:{secret}")));

        Ok(Self {
            state,
            key_hash: digest(&[b"key", credential, key]),
            // A request may contain a password, which could be guessed from a plain hash.
            request_hash: digest(&[b"request", credential, key, &digest(request)]),
            keyring: keyring.map_err(|_| Error::Internal)?,
        })
    }

    /// Takes the key and returns None, unless another request has used it within `memory`. If that
    /// request is still running, waits for it.
    pub async fn begin(&self, memory: Duration) -> Result<Option<Earlier>, Error> {
        let deadline = Instant::now() + MAX_WAIT;

        while Instant::now() < deadline {
            let db = self.state.connection().await?;
            if store::begin(&db, &self.key_hash, &self.request_hash, memory).await? {
                return Ok(None);
            }
            if let Some(row) = store::find(&db, &self.key_hash).await?
                && let Some(earlier) = self.read(row)?
            {
                return Ok(Some(earlier));
            }

            // The first request may need this connection.
            drop(db);
            sleep(POLL_EVERY).await;
        }

        Err(Error::conflict(
            ErrorCode::IdempotencyInProgress,
            "this request was already sent, and is still running: repeat it shortly to get its \
             result",
        ))
    }

    /// Decrypts a row. None while its request is running.
    fn read(&self, row: StoredResponse) -> Result<Option<Earlier>, Error> {
        if row.request_hash != self.request_hash {
            return Ok(Some(Earlier::Different));
        }
        let (Some(status), Some(sealed)) = (row.status, row.response) else {
            return Ok(None);
        };

        let text = self.keyring.open(&sealed, LOCATION);
        let text = text.map_err(|_| Error::Internal)?;
        Ok(Some(Earlier::Finished {
            status: u16::try_from(status).map_err(|_| Error::Internal)?,
            text: text.expose_secret().to_owned(),
            age_seconds: row.age_seconds,
        }))
    }

    /// Runs `work`, and keeps the key for as long as that takes.
    pub async fn hold_during<T>(&self, work: impl Future<Output = T>) -> T {
        tokio::select! {
            result = work => result,
            never = self.keep_renewing() => match never {},
        }
    }

    async fn keep_renewing(&self) -> Infallible {
        loop {
            sleep(RENEW_EVERY).await;
            if let Err(error) = self.renew().await {
                log::warn!("cannot renew the claim on an idempotency key: {error}");
            }
        }
    }

    async fn renew(&self) -> Result<(), StoreError> {
        let db = self.state.connection().await?;
        store::renew(&db, &self.key_hash).await
    }

    /// Stores the status and the text of a response. With None, releases the key instead, so that
    /// the request can be sent again.
    ///
    /// A failure is only logged, because the work is committed, and the caller's response may
    /// contain the only copy of a secret.
    pub async fn finish(self, response: Option<(u16, String)>) {
        if let Err(error) = self.store(response).await {
            log::warn!("cannot store the result for an idempotency key: {error}");
        }
    }

    async fn store(&self, response: Option<(u16, String)>) -> Result<(), StoreError> {
        let db = self.state.connection().await?;
        let Some((status, text)) = response else {
            return store::forget(&db, &self.key_hash).await;
        };

        let sealed = self.keyring.seal(&Secret::from(text), LOCATION);
        store::finish(&db, &self.key_hash, status.into(), &sealed).await
    }
}

/// Hashes the parts with their lengths, so that `["ab", "c"]` and `["a", "bc"]` differ.
pub fn digest(parts: &[&[u8]]) -> Vec<u8> {
    let mut digest = Sha256::new();
    for part in parts {
        digest.update((part.len() as u64).to_be_bytes());
        digest.update(part);
    }
    digest.finalize().to_vec()
}
