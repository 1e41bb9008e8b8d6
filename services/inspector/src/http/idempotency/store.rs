//! Stores the responses to creating requests for a day.

use hooks_core::db::{Connection, FromRow, StoreError};

hooks_core::statements! {
    /// Claims the key $1 for the request $2. A claim without a response after a minute belongs to a crashed process, so
    /// it is taken over. So are claims older than a day, which have expired.
    BEGIN =
        "insert into hooks_relay.idempotency_keys as kept (key_hash, request_hash) values ($1, $2)
         on conflict (key_hash) do update
         set request_hash = excluded.request_hash, status = null, response = null, created_at = now()
         where kept.status is null and kept.created_at < now() - interval '1 minute'
             or kept.created_at < now() - interval '1 day'";
    /// The request and response stored under the key $1.
    FIND = "select request_hash, status, response from hooks_relay.idempotency_keys where key_hash = $1";
    /// Stores the response to the request with the key $1.
    FINISH = "update hooks_relay.idempotency_keys set status = $2, response = $3 where key_hash = $1";
    /// Releases the key $1 after a failed request, which may be sent again.
    FORGET = "delete from hooks_relay.idempotency_keys where key_hash = $1 and status is null";
}

#[derive(Debug, FromRow)]
pub struct StoredResponse {
    pub request_hash: Vec<u8>,
    pub status: Option<i32>,
    pub response: Option<Vec<u8>>,
}

/// True for the first request with this key, and if the first one never finished.
pub async fn begin(
    db: &Connection,
    key_hash: &[u8],
    request_hash: &[u8],
) -> Result<bool, StoreError> {
    Ok(db.run(BEGIN, &[&key_hash, &request_hash]).await? == 1)
}

pub async fn find(db: &Connection, key_hash: &[u8]) -> Result<Option<StoredResponse>, StoreError> {
    Ok(db.find(FIND, &[&key_hash]).await?)
}

pub async fn finish(
    db: &Connection,
    key_hash: &[u8],
    status: i32,
    response: &[u8],
) -> Result<(), StoreError> {
    db.run(FINISH, &[&key_hash, &status, &response]).await?;
    Ok(())
}

pub async fn forget(db: &Connection, key_hash: &[u8]) -> Result<(), StoreError> {
    db.run(FORGET, &[&key_hash]).await?;
    Ok(())
}
