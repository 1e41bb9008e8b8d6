//! The browsers that have signed in to an account.

use hooks_postgres::{Connection, StoreError, query};
use std::time::Duration;
use uuid::Uuid;

hooks_postgres::statements! {
    /// Returns a row if the browser has recently signed in as this user.
    FIND =
        "select signed_in_at from hooks_relay.known_browsers
         where user_id = $user_id and secret_hash = $secret_hash
             and signed_in_at > now() - make_interval(secs => $within_seconds)";

    /// Records that the browser has signed in as this user.
    RECORD =
        "insert into hooks_relay.known_browsers (user_id, secret_hash)
         values ($user_id, $secret_hash)
         on conflict (user_id, secret_hash) do update set signed_in_at = now()";

    /// Forgets the browsers of a user, except the `$limit` that signed in most recently.
    KEEP_NEWEST =
        "delete from hooks_relay.known_browsers
         where user_id = $user_id and secret_hash in (
             select secret_hash from hooks_relay.known_browsers where user_id = $user_id
             order by signed_in_at desc offset $limit)";

    /// Forgets the browsers of a user, except one.
    KEEP_ONE =
        "delete from hooks_relay.known_browsers
         where user_id = $user_id and secret_hash is distinct from $secret_hash";
}

/// Whether the browser has signed in as this user within that time.
pub(crate) async fn exists(
    db: &Connection,
    user_id: Uuid,
    hash: &[u8],
    within: Duration,
) -> Result<bool, StoreError> {
    let within_seconds = within.as_secs_f64();
    let query = query!(FIND {
        user_id,
        secret_hash: hash,
        within_seconds
    });
    let row = db.row(query).await?;
    Ok(row.is_some())
}

/// Records a sign-in, and keeps at most `limit` browsers of this user.
pub(crate) async fn record(
    db: &Connection,
    user_id: Uuid,
    hash: &[u8],
    limit: i64,
) -> Result<(), StoreError> {
    let query = query!(RECORD {
        user_id,
        secret_hash: hash
    });
    db.run(query).await?;
    db.run(query!(KEEP_NEWEST { user_id, limit })).await?;
    Ok(())
}

/// Forgets the browsers of a user, except the one with this hash.
pub(crate) async fn keep_one(
    db: &Connection,
    user_id: Uuid,
    hash: Option<&[u8]>,
) -> Result<(), StoreError> {
    let query = query!(KEEP_ONE {
        user_id,
        secret_hash: hash
    });
    db.run(query).await?;
    Ok(())
}
