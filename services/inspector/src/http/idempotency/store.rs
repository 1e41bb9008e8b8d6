//! Stores the responses to forms and to requests with an `Idempotency-Key`, for a day.

use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::time::Duration;

hooks_postgres::statements! {
    /// Claims an idempotency key for a request. An existing claim is taken over if it wasn't
    /// renewed for a minute, because its process has crashed, or if its response is too old.
    BEGIN =
        "insert into hooks_relay.idempotency_keys as claim (key_hash, request_hash)
         values ($key_hash, $request_hash)
         on conflict (key_hash) do update
         set request_hash = excluded.request_hash, status = null, response = null,
             created_at = now()
         where claim.status is null and claim.created_at < now() - interval '1 minute'
             or claim.status is not null
                 and claim.created_at < now() - $memory_seconds::float8 * interval '1 second'";

    /// Keeps the claim of a request that is still running.
    RENEW =
        "update hooks_relay.idempotency_keys set created_at = now()
         where key_hash = $key_hash and status is null";

    /// The request and response stored under the key `$key_hash`.
    FIND =
        "select request_hash, status, response,
             extract(epoch from now() - created_at)::float8 as age_seconds
         from hooks_relay.idempotency_keys
         where key_hash = $key_hash";

    /// Stores the response to the request with this key.
    FINISH =
        "update hooks_relay.idempotency_keys
         set status = $status, response = $response, created_at = now()
         where key_hash = $key_hash";

    /// Releases the key `$key_hash` after a failed request, which may be sent again.
    FORGET = "delete from hooks_relay.idempotency_keys where key_hash = $key_hash and status is null";
}

/// The row of an idempotency key. It has no status and no response while the first request is
/// running.
#[derive(Debug, FromRow)]
pub struct StoredResponse {
    pub request_hash: Vec<u8>,
    pub status: Option<i32>,
    pub response: Option<Vec<u8>>,
    pub age_seconds: f64,
}

/// Claims an idempotency key. Returns true if this is the first request with that key, or if an
/// earlier claim was abandoned or has expired.
pub(crate) async fn begin(
    db: &Connection,
    key_hash: &[u8],
    request_hash: &[u8],
    memory: Duration,
) -> Result<bool, StoreError> {
    let memory_seconds = memory.as_secs_f64();
    let query = query!(BEGIN {
        key_hash,
        request_hash,
        memory_seconds
    });
    Ok(db.run(query).await? == 1)
}

pub(crate) async fn renew(db: &Connection, key_hash: &[u8]) -> Result<(), StoreError> {
    db.run(query!(RENEW { key_hash })).await?;
    Ok(())
}

pub(crate) async fn find(
    db: &Connection,
    key_hash: &[u8],
) -> Result<Option<StoredResponse>, StoreError> {
    Ok(db.find(query!(FIND { key_hash })).await?)
}

pub(crate) async fn finish(
    db: &Connection,
    key_hash: &[u8],
    status: i32,
    response: &[u8],
) -> Result<(), StoreError> {
    let query = query!(FINISH {
        key_hash,
        status,
        response
    });
    db.run(query).await?;
    Ok(())
}

pub(crate) async fn forget(db: &Connection, key_hash: &[u8]) -> Result<(), StoreError> {
    db.run(query!(FORGET { key_hash })).await?;
    Ok(())
}
