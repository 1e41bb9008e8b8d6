//! Implements `Idempotency-Key`. If a client repeats a request that creates something, it gets the
//! first response again, and nothing new is created.
//!
//! A response can contain a secret, so it is stored encrypted. The encryption key is derived from
//! the caller's credential and the idempotency key, neither of which is in the database.

mod store;

pub use store::STATEMENTS;

use super::error::Error;
use crate::http::{Body, RequestContext, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hooks_core::db::{Connection, StoreError};
use hooks_core::secrets::sealed::{Keyring, SecretLocation};
use hooks_core::{ExposeSecret as _, Secret};
use hooks_inspector_api::ErrorCode;
use sha2::{Digest, Sha256};
use std::future::Future;

const MAX_KEY_LENGTH: usize = 255;
/// The associated data with which stored responses are encrypted. It still has the column's former
/// name, because existing responses could not be decrypted otherwise.
const LOCATION: SecretLocation<'static> = SecretLocation {
    row: "idempotency_keys",
    column: "answer",
};

/// Runs `work`, or returns the stored response if the same caller has used the request's
/// idempotency key before.
pub(crate) async fn once<F>(context: &RequestContext, work: F) -> Result<Response, Error>
where
    F: Future<Output = Result<Response, Error>>,
{
    let Some(key) = context.incoming.header("idempotency-key") else {
        return work.await;
    };
    if key.is_empty() || key.len() > MAX_KEY_LENGTH {
        return Err(Error::invalid(
            "Idempotency-Key: must have 1 to 255 characters",
        ));
    }

    let caller = credential(context);
    let key_hash = digest(&[b"key", caller.as_bytes(), key.as_bytes()]);
    let request_hash = digest(&[
        context.incoming.method.as_bytes(),
        context.incoming.path.as_bytes(),
        &context.body,
    ]);
    // The body may contain a password, which could be guessed from a plain hash. So the stored hash
    // also covers the caller's credential and the key.
    let keyed_request_hash =
        digest(&[b"request", caller.as_bytes(), key.as_bytes(), &request_hash]);
    let keyring = derive_keyring(&caller, key)?;

    let db = context.connection().await?;
    if !store::begin(&db, &key_hash, &keyed_request_hash).await? {
        return stored_response(&db, &keyring, &key_hash, &keyed_request_hash).await;
    }

    // `work` takes its own connection. If each request used two, the pool could deadlock.
    drop(db);
    let response = work.await;

    let sealed_response = match &response {
        Ok(Response {
            status,
            body: Body::Whole(bytes),
            ..
        }) => {
            let text = Secret::from(String::from_utf8_lossy(bytes).into_owned());
            Some(SealedResponse {
                status: i32::from(*status),
                body: keyring.seal(&text, LOCATION),
            })
        }
        Ok(_) => return response,
        Err(_) => None,
    };

    // Return the response even if it can't be stored, because the work is committed, and the
    // response may contain the only copy of a secret.
    if let Err(error) = store_result(context, &key_hash, sealed_response).await {
        log::warn!("cannot store the result for an Idempotency-Key: {error}");
    }
    response
}

/// A successful response with its body encrypted.
struct SealedResponse {
    status: i32,
    body: Vec<u8>,
}

/// Stores the response under its idempotency key. If the request failed and so has no response to
/// store, releases the key, so that the request can be retried.
async fn store_result(
    context: &RequestContext,
    key_hash: &[u8],
    response: Option<SealedResponse>,
) -> Result<(), StoreError> {
    let db = context.state.connection().await?;
    match response {
        Some(response) => store::finish(&db, key_hash, response.status, &response.body).await,
        None => store::forget(&db, key_hash).await,
    }
}

/// Returns the response to the first request with this idempotency key. Fails if the first request
/// was a different request, or is still running.
async fn stored_response(
    db: &Connection,
    keyring: &Keyring,
    key_hash: &[u8],
    keyed_request_hash: &[u8],
) -> Result<Response, Error> {
    let row = store::find(db, key_hash).await?.ok_or_else(in_progress)?;
    if row.request_hash != keyed_request_hash {
        return Err(Error::unprocessable(
            ErrorCode::IdempotencyMismatch,
            "this key was used for a different request; use a new key",
        ));
    }

    let status = row.status.ok_or_else(in_progress)?;
    let sealed = row.response.ok_or_else(in_progress)?;

    let text = keyring
        .open(&sealed, LOCATION)
        .map_err(|_| Error::Internal)?;
    let status = u16::try_from(status).unwrap_or(200);
    let response = Response::new(status, "application/json", text.expose_secret().to_owned());
    Ok(response.with_header("Idempotent-Replayed", "true"))
}

fn in_progress() -> Error {
    Error::conflict(
        ErrorCode::IdempotencyInProgress,
        "the first request with this key is still running; retry shortly",
    )
}

/// A secret that only this caller has and that is the same in all their requests.
fn credential(context: &RequestContext) -> String {
    if let Some(value) = context.incoming.header("authorization") {
        return value.to_owned();
    }
    match &context.caller.browser {
        Some(browser) => browser.csrf.clone(),
        None => "anonymous".to_owned(),
    }
}

/// Hashes the parts with their lengths, so that `["ab", "c"]` and `["a", "bc"]` differ.
fn digest(parts: &[&[u8]]) -> Vec<u8> {
    let mut digest = Sha256::new();
    for part in parts {
        digest.update((part.len() as u64).to_be_bytes());
        digest.update(part);
    }
    digest.finalize().to_vec()
}

/// Derives the encryption key of a response from the caller's credential and the idempotency key.
fn derive_keyring(caller: &str, key: &str) -> Result<Keyring, Error> {
    let bytes = digest(&[b"seal", caller.as_bytes(), key.as_bytes()]);
    Keyring::parse(&Secret::from(format!("i:{}", STANDARD.encode(bytes))))
        .map_err(|_| Error::Internal)
}
