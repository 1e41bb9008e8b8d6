//! Invites, which create an account or connect one to single sign-on.

use hooks_core::Timestamp;
use hooks_inspector_api::Role;
use hooks_inspector_api::accounts::Invite;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use time::OffsetDateTime;
use uuid::Uuid;

hooks_postgres::statements! {
    /// The state of the invite whose code has the hash `$code_hash`.
    FIND =
        "select id, role, scopes, consumed_at is not null as consumed, connects_user,
             hooks_relay.invite_has_ended(invites) as expired
         from hooks_relay.invites where code_hash = $code_hash";

    CLAIM = include_str!("invites_claim.sql");

    /// Marks an invite as used by a user. Unused *bootstrap* invites, which are for the first
    /// administrator, end at the same time.
    CONSUME =
        "update hooks_relay.invites
         set consumed_at = now(), consumed_by = case when id = $id then $user_id::uuid end
         where id = $id or bootstrap and consumed_at is null";

    /// Ends the unused invites for the first administrator.
    END_BOOTSTRAP =
        "update hooks_relay.invites set consumed_at = now()
         where bootstrap and consumed_at is null";

    /// Ends the unused invites that the user `$user` created, so that the invites don't become
    /// valid again if the user regains their rights.
    END_BY_CREATOR = "update hooks_relay.invites set expires_at = now()
         where created_by = $user and consumed_at is null and expires_at > now()";

    /// Ends the unused invites (*connect links*) that would connect `$user` to single sign-on.
    END_CONNECT_LINKS = "update hooks_relay.invites set expires_at = now()
         where connects_user = $user and consumed_at is null and expires_at > now()";

    /// Creates an invite. It expires after its lifetime, but no later than `$not_after`.
    CREATE =
        "insert into hooks_relay.invites
             (id, code_hash, role, scopes, created_by, expires_at, created_by_token, connects_user)
         values ($id, $code_hash, $role, $scopes, $created_by,
             least(now() + make_interval(secs => $lifetime_seconds), $not_after), $created_by_token,
             $connects_user)
         returning created_at, expires_at";

    /// A page of invites, newest first. If `$consumed` is null, it includes used and unused
    /// invites.
    LIST =
        "select id, role, scopes, bootstrap, created_by, created_at, expires_at, consumed_at,
             consumed_by
         from hooks_relay.invites
         where ($consumed::bool is null or $consumed = (consumed_at is not null))
             and ($before_at::timestamptz is null
                 or (created_at, id) < ($before_at, $before_id::uuid))
         order by created_at desc, id desc limit $limit";

    REVOKE = include_str!("invites_revoke.sql");
}

/// The state of an invite.
#[derive(Debug, FromRow)]
pub struct InviteState {
    pub id: Uuid,
    pub role: Role,
    pub scopes: Vec<String>,
    pub consumed: bool,
    pub expired: bool,
    /// For a connect link, the existing user whom it connects to single sign-on.
    pub connects_user: Option<Uuid>,
}

/// Reads the invite without locking it.
pub(crate) async fn find(
    db: &Connection,
    code_hash: &[u8],
) -> Result<Option<InviteState>, StoreError> {
    Ok(db.find(query!(FIND { code_hash })).await?)
}

/// Reads the invite, and locks it until the end of the transaction.
pub(crate) async fn lock(db: &Connection, id: Uuid) -> Result<Option<InviteState>, StoreError> {
    Ok(db.find(query!(CLAIM { id })).await?)
}

/// Marks an invite as used by a user. Unused bootstrap invites end at the same time.
pub(crate) async fn consume(db: &Connection, id: Uuid, user_id: Uuid) -> Result<(), StoreError> {
    db.run(query!(CONSUME { id, user_id })).await?;
    Ok(())
}

/// Ends the unused invites for the first administrator, because there is one now.
pub(crate) async fn end_bootstrap(db: &Connection) -> Result<(), StoreError> {
    db.run(query!(END_BOOTSTRAP)).await?;
    Ok(())
}

/// Ends the unused links that connect a user to single sign-on.
pub(crate) async fn end_connect_links(db: &Connection, user: Uuid) -> Result<(), StoreError> {
    db.run(query!(END_CONNECT_LINKS { user })).await?;
    Ok(())
}

/// Ends the unused invites that a user created.
pub(crate) async fn end_by_creator(db: &Connection, user: Uuid) -> Result<(), StoreError> {
    db.run(query!(END_BY_CREATOR { user })).await?;
    Ok(())
}

/// An invite to store.
#[derive(Debug)]
pub struct InviteRecord<'a> {
    pub id: Uuid,
    pub code_hash: Vec<u8>,
    pub role: Role,
    pub scopes: &'a [String],
    pub created_by: Option<Uuid>,
    pub lifetime_seconds: f64,
    /// The token that creates the invite, if that token has no owner.
    pub created_by_token: Option<Uuid>,
    /// The expiry of the token that creates the invite. The invite expires no later.
    pub not_after: Option<OffsetDateTime>,
    pub connects_user: Option<Uuid>,
}

/// When an invite was created, and when it expires.
#[derive(Debug, FromRow)]
pub struct Validity {
    pub created_at: Timestamp,
    pub expires_at: Timestamp,
}

/// Creates an invite.
pub(crate) async fn create(
    db: &Connection,
    new: &InviteRecord<'_>,
) -> Result<Validity, StoreError> {
    let query = query!(CREATE {
        id: new.id,
        code_hash: new.code_hash,
        role: new.role,
        scopes: new.scopes,
        created_by: new.created_by,
        lifetime_seconds: new.lifetime_seconds,
        created_by_token: new.created_by_token,
        not_after: new.not_after,
        connects_user: new.connects_user
    });
    Ok(db.one(query).await?)
}

/// Lists the invites that are older than `before`, newest first.
pub(crate) async fn list(
    db: &Connection,
    consumed: Option<bool>,
    before: Option<(OffsetDateTime, Uuid)>,
    limit: i64,
) -> Result<Vec<Invite>, StoreError> {
    let (before_at, before_id) = before.unzip();
    let query = query!(LIST {
        consumed,
        before_at,
        before_id,
        limit
    });
    Ok(db.list(query).await?)
}

/// The result of a revocation.
#[derive(Debug, PartialEq, Eq)]
pub enum Revocation {
    Done(Uuid),
    Consumed,
    NotFound,
}

/// Revokes an invite by its id or by the hash of its code.
pub(crate) async fn revoke(
    db: &Connection,
    id: Option<Uuid>,
    code_hash: &[u8],
) -> Result<Revocation, StoreError> {
    let Some(row) = db.row(query!(REVOKE { id, code_hash })).await? else {
        return Ok(Revocation::NotFound);
    };

    if row.try_get("consumed")? {
        return Ok(Revocation::Consumed);
    }
    Ok(Revocation::Done(row.try_get("id")?))
}
