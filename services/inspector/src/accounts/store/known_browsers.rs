//! The browsers that have signed in to an account.

use hooks_core::db::{Connection, StoreError};
use std::time::Duration;
use uuid::Uuid;

hooks_core::statements! {
    /// Returns a row if the browser $2 has signed in as the user $1 within $3 seconds.
    FIND =
        "select signed_in_at from hooks_relay.known_browsers
         where user_id = $1 and secret_hash = $2 and signed_in_at > now() - make_interval(secs => $3)";
    /// Records that the browser $2 has signed in as the user $1.
    RECORD =
        "insert into hooks_relay.known_browsers (user_id, secret_hash) values ($1, $2)
         on conflict (user_id, secret_hash) do update set signed_in_at = now()";
    /// Forgets the browsers of the user $1, except the $2 that signed in last.
    KEEP_NEWEST =
        "delete from hooks_relay.known_browsers
         where user_id = $1 and secret_hash in (
             select secret_hash from hooks_relay.known_browsers where user_id = $1 order by signed_in_at desc offset $2)";
    /// Forgets the browsers of the user $1, except $2.
    KEEP_ONE = "delete from hooks_relay.known_browsers where user_id = $1 and secret_hash is distinct from $2";
}

pub async fn exists(
    db: &Connection,
    user_id: Uuid,
    hash: &[u8],
    within: Duration,
) -> Result<bool, StoreError> {
    Ok(db
        .row(FIND, &[&user_id, &hash, &within.as_secs_f64()])
        .await?
        .is_some())
}

/// Records a sign-in, and keeps at most `limit` browsers of this user.
pub async fn record(
    db: &Connection,
    user_id: Uuid,
    hash: &[u8],
    limit: i64,
) -> Result<(), StoreError> {
    db.run(RECORD, &[&user_id, &hash]).await?;
    db.run(KEEP_NEWEST, &[&user_id, &limit]).await?;
    Ok(())
}

pub async fn keep_one(
    db: &Connection,
    user_id: Uuid,
    hash: Option<&[u8]>,
) -> Result<(), StoreError> {
    db.run(KEEP_ONE, &[&user_id, &hash]).await?;
    Ok(())
}
