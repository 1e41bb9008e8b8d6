//! Browser sessions.

use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::net::IpAddr;
use std::time::Duration;
use time::OffsetDateTime;
use uuid::Uuid;

hooks_postgres::statements! {
    /// The session `$id`, unless it has expired or its user must sign in at the provider.
    FIND =
        "select user_id, secret_hash,
             extract(epoch from now() - last_used_at)::float8 as idle_seconds
         from hooks_relay.sessions where id = $id and expires_at > now()
             and not exists (
                 select from hooks_relay.unverified_users where unverified_users.id = user_id)";

    /// Creates a session.
    CREATE =
        "insert into hooks_relay.sessions
             (id, user_id, secret_hash, expires_at, address, user_agent)
         values ($id, $user_id, $secret_hash, now() + make_interval(secs => $ttl_seconds), $address,
             $user_agent)";

    /// Extends a session, counting from now. Does not wait for a synchronous standby.
    PROLONG =
        "update hooks_relay.sessions
         set last_used_at = now(), expires_at = now() + make_interval(secs => $ttl_seconds)
         where id = $id and set_config('synchronous_commit', 'local', true) <> ''";

    /// Ends a session. If `$owner` is not null, only if it belongs to that user.
    DELETE =
        "delete from hooks_relay.sessions
         where id = $id and ($owner::uuid is null or user_id = $owner)";

    /// Ends all sessions of a user, except at most one.
    DELETE_BY_USER =
        "delete from hooks_relay.sessions
         where user_id = $user_id and ($except_id::uuid is null or id <> $except_id)";

    /// The sessions of the user `$user_id` that have not expired, last used first.
    LIST =
        "select id, last_used_at, address, user_agent
         from hooks_relay.sessions where user_id = $user_id and expires_at > now()
         order by last_used_at desc limit 200";
}

/// A session that has not expired.
#[derive(Debug, FromRow)]
pub struct ActiveSession {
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
pub struct SessionRow {
    pub id: Uuid,
    pub last_used_at: OffsetDateTime,
    pub address: Option<IpAddr>,
    pub user_agent: String,
}

pub(crate) async fn find(db: &Connection, id: Uuid) -> Result<Option<ActiveSession>, StoreError> {
    Ok(db.find(query!(FIND { id })).await?)
}

pub(crate) async fn create(db: &Connection, new: &NewSession<'_>) -> Result<(), StoreError> {
    let ttl_seconds = new.ttl.as_secs_f64();
    let query = query!(CREATE {
        id: new.id,
        user_id: new.user_id,
        secret_hash: new.secret_hash,
        ttl_seconds,
        address: new.address,
        user_agent: new.user_agent
    });
    db.run(query).await?;
    Ok(())
}

pub(crate) async fn prolong(db: &Connection, id: Uuid, ttl: Duration) -> Result<(), StoreError> {
    let ttl_seconds = ttl.as_secs_f64();
    db.run(query!(PROLONG { id, ttl_seconds })).await?;
    Ok(())
}

/// Ends a session. If `owner` is given, the session must belong to that user. Returns false if
/// there was no such session.
pub(crate) async fn delete(
    db: &Connection,
    id: Uuid,
    owner: Option<Uuid>,
) -> Result<bool, StoreError> {
    Ok(db.run(query!(DELETE { id, owner })).await? == 1)
}

/// Ends all sessions of a user. Returns their number.
pub(crate) async fn delete_all(db: &Connection, user_id: Uuid) -> Result<u64, StoreError> {
    delete_by_user(db, user_id, None).await
}

/// Ends all sessions of a user except one. Returns their number.
pub(crate) async fn delete_by_user(
    db: &Connection,
    user_id: Uuid,
    except_id: Option<Uuid>,
) -> Result<u64, StoreError> {
    let query = query!(DELETE_BY_USER { user_id, except_id });
    Ok(db.run(query).await?)
}

pub(crate) async fn list(db: &Connection, user_id: Uuid) -> Result<Vec<SessionRow>, StoreError> {
    Ok(db.list(query!(LIST { user_id })).await?)
}
