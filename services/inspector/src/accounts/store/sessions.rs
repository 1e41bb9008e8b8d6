//! Browser sessions.

use hooks_core::db::{Connection, FromRow, StoreError};
use std::net::IpAddr;
use std::time::Duration;
use time::OffsetDateTime;
use uuid::Uuid;

hooks_core::statements! {
    /// The session $1, unless it has expired or its user must sign in at the provider.
    FIND =
        "select user_id, secret_hash, extract(epoch from now() - last_used_at)::float8 as idle_seconds
         from hooks_relay.sessions where id = $1 and expires_at > now()
             and not exists (select from hooks_relay.unverified_users v where v.id = user_id)";
    /// Creates the session $1 of the user $2, valid for $4 seconds.
    CREATE =
        "insert into hooks_relay.sessions (id, user_id, secret_hash, expires_at, address, user_agent)
         values ($1, $2, $3, now() + make_interval(secs => $4), $5, $6)";
    /// Extends the session $1: it is now valid for $2 seconds from now. Does not wait for a synchronous standby.
    PROLONG =
        "update hooks_relay.sessions set last_used_at = now(), expires_at = now() + make_interval(secs => $2)
         where id = $1 and set_config('synchronous_commit', 'local', true) <> ''";
    /// Ends the session $1. If $2 is not null, only if it belongs to that user.
    DELETE = "delete from hooks_relay.sessions where id = $1 and ($2::uuid is null or user_id = $2)";
    /// Ends all sessions of the user $1 except $2.
    DELETE_BY_USER = "delete from hooks_relay.sessions where user_id = $1 and ($2::uuid is null or id <> $2)";
    /// The sessions of the user $1 that have not expired, last used first.
    LIST =
        "select id, created_at, last_used_at, expires_at, address, user_agent
         from hooks_relay.sessions where user_id = $1 and expires_at > now()
         order by last_used_at desc limit 200";
}

/// A session that has not expired.
#[derive(Debug, FromRow)]
pub struct Found {
    pub user_id: Uuid,
    pub secret_hash: Vec<u8>,
    pub idle_seconds: f64,
}

#[derive(Debug)]
pub struct NewSession<'a> {
    pub id: Uuid,
    pub user_id: Uuid,
    pub secret_hash: Vec<u8>,
    pub ttl: Duration,
    pub address: Option<IpAddr>,
    pub user_agent: &'a str,
}

/// A session as its user sees it.
#[derive(Debug, FromRow)]
pub struct Listed {
    pub id: Uuid,
    pub created_at: OffsetDateTime,
    pub last_used_at: OffsetDateTime,
    pub expires_at: OffsetDateTime,
    pub address: Option<IpAddr>,
    pub user_agent: String,
}

pub async fn find(db: &Connection, id: Uuid) -> Result<Option<Found>, StoreError> {
    Ok(db.find(FIND, &[&id]).await?)
}

pub async fn create(db: &Connection, new: &NewSession<'_>) -> Result<(), StoreError> {
    let ttl = new.ttl.as_secs_f64();
    db.run(
        CREATE,
        &[
            &new.id,
            &new.user_id,
            &new.secret_hash,
            &ttl,
            &new.address,
            &new.user_agent,
        ],
    )
    .await?;
    Ok(())
}

pub async fn prolong(db: &Connection, id: Uuid, ttl: Duration) -> Result<(), StoreError> {
    db.run(PROLONG, &[&id, &ttl.as_secs_f64()]).await?;
    Ok(())
}

/// Ends a session. With `owner`, only a session of that user. False if there was none.
pub async fn delete(db: &Connection, id: Uuid, owner: Option<Uuid>) -> Result<bool, StoreError> {
    Ok(db.run(DELETE, &[&id, &owner]).await? == 1)
}

/// Ends all sessions of a user except one. Returns their number.
pub async fn delete_by_user(
    db: &Connection,
    user_id: Uuid,
    but: Option<Uuid>,
) -> Result<u64, StoreError> {
    Ok(db.run(DELETE_BY_USER, &[&user_id, &but]).await?)
}

pub async fn list(db: &Connection, user_id: Uuid) -> Result<Vec<Listed>, StoreError> {
    Ok(db.list(LIST, &[&user_id]).await?)
}
