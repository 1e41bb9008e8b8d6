//! Bearer tokens. Only the hash of a token's text is stored.

use hooks_inspector_api::TokenKind;
use hooks_inspector_api::accounts::{Token, TokenOwner};
use hooks_postgres::{Connection, FromRow, StoreError, query};
use time::OffsetDateTime;
use uuid::Uuid;

hooks_postgres::statements! {
    /// The token whose text has the hash `$secret_hash`, and why it has ended, if it has.
    FIND =
        "select id, name, kind, scopes, owner_id, created_by, created_at, expires_at, revoked_at,
             last_used_at, hooks_relay.effective_scopes(id) as effective_scopes,
             case when revoked_at is not null then 'revoked'
                  when expires_at <= now() then 'expired' end as end_reason
         from hooks_relay.tokens
         where secret_hash = $secret_hash";

    /// Records that the token `$id` is used. Writes at most once per minute, and does not wait for
    /// a synchronous standby.
    NOTE_USE =
        "update hooks_relay.tokens set last_used_at = now()
         where id = $id and (last_used_at is null or last_used_at < now() - interval '1 minute')
             and set_config('synchronous_commit', 'local', true) <> ''";

    /// Creates a token. It expires after `$lifetime_seconds` or at `$not_after`, whichever comes
    /// first. Both can be null.
    CREATE =
        "insert into hooks_relay.tokens
             (id, name, kind, scopes, secret_hash, owner_id, expires_at, created_by)
         values ($id, $name, $kind, $scopes, $secret_hash, $owner_id,
             least(now() + make_interval(secs => $lifetime_seconds), $not_after), $created_by)
         returning id, name, kind, scopes, owner_id, created_by, created_at, expires_at, revoked_at,
             last_used_at, hooks_relay.effective_scopes(id) as effective_scopes";

    /// What the token `$id` may do now. No row if it has ended.
    RIGHTS =
        "select is_admin, is_operator, reads, reads_credentials, client_id
         from hooks_relay.token_rights where id = $id";

    /// The valid tokens without an owner that the user `$user` created.
    CREATED_BY =
        "select id, name, kind, scopes, owner_id, created_by, created_at, expires_at, revoked_at,
             last_used_at, hooks_relay.effective_scopes(id) as effective_scopes
         from hooks_relay.tokens
         where created_by = $user and owner_id is null
             and id in (select id from hooks_relay.token_rights)
         order by created_at, id";

    LIST = include_str!("tokens_list.sql");

    /// The token `$id`, even if it has ended.
    GET =
        "select id, name, kind, scopes, owner_id, created_by, created_at, expires_at, revoked_at,
             last_used_at, hooks_relay.effective_scopes(id) as effective_scopes
         from hooks_relay.tokens where id = $id";

    /// Revokes a token. If `$owner` is not null, only if it belongs to that user.
    REVOKE =
        "update hooks_relay.tokens set revoked_at = now()
         where id = $id and revoked_at is null and ($owner::uuid is null or owner_id = $owner)";

    /// Revokes all tokens of the user `$owner`.
    REVOKE_BY_OWNER =
        "update hooks_relay.tokens set revoked_at = now()
         where owner_id = $owner and revoked_at is null";
}

/// A token to store.
#[derive(Debug)]
pub struct TokenRecord<'a> {
    pub id: Uuid,
    pub name: &'a str,
    pub kind: TokenKind,
    pub scopes: &'a [String],
    pub secret_hash: Vec<u8>,
    pub owner_id: Option<Uuid>,
    /// How long the token is valid. None if it lasts until it is revoked.
    pub lifetime_seconds: Option<f64>,
    pub created_by: Option<Uuid>,
    /// The expiry of the token that creates this token. The new token expires no later.
    pub not_after: Option<OffsetDateTime>,
}

/// What a token may do now (`token_rights` in the schema).
#[derive(Debug, Clone, FromRow)]
pub struct TokenRights {
    pub is_admin: bool,
    /// Whether it has an operator's rights, which every administrator has too.
    pub is_operator: bool,
    /// The sources that it may read. None means all.
    pub reads: Option<Vec<String>>,
    /// Whether it may get the bodies that have a source's credential.
    pub reads_credentials: bool,
    /// The id under which its requests count against quotas: its own, or its owner's.
    pub client_id: Uuid,
}

/// What a token may do now. None if it is revoked or expired, or if its owner is deactivated or
/// must sign in at the provider.
pub(crate) async fn rights(db: &Connection, id: Uuid) -> Result<Option<TokenRights>, StoreError> {
    Ok(db.find(query!(RIGHTS { id })).await?)
}

/// The valid tokens without an owner that a user created.
pub(crate) async fn created_by(db: &Connection, user: Uuid) -> Result<Vec<Token>, StoreError> {
    Ok(db.list(query!(CREATED_BY { user })).await?)
}

/// A token that may have ended.
#[derive(Debug, FromRow)]
pub struct StoredToken {
    #[from_row(flatten)]
    pub token: Token,
    /// `revoked` or `expired`, if it has ended.
    pub end_reason: Option<String>,
}

/// The token whose text has this hash.
pub(crate) async fn find(
    db: &Connection,
    secret_hash: &[u8],
) -> Result<Option<StoredToken>, StoreError> {
    Ok(db.find(query!(FIND { secret_hash })).await?)
}

/// Records that the token is used, at most once per minute.
pub(crate) async fn note_use(db: &Connection, id: Uuid) -> Result<(), StoreError> {
    db.run(query!(NOTE_USE { id })).await?;
    Ok(())
}

pub(crate) async fn create(db: &Connection, new: &TokenRecord<'_>) -> Result<Token, StoreError> {
    let query = query!(CREATE {
        id: new.id,
        name: new.name,
        kind: new.kind,
        scopes: new.scopes,
        secret_hash: new.secret_hash,
        owner_id: new.owner_id,
        lifetime_seconds: new.lifetime_seconds,
        created_by: new.created_by,
        not_after: new.not_after
    });
    Ok(db.one(query).await?)
}

/// Which tokens to list. They are listed newest first.
#[derive(Debug)]
pub struct TokenFilter {
    /// The owner of the tokens. None means any.
    pub owner: Option<TokenOwner>,
    pub kind: Option<TokenKind>,
    pub include_ended: bool,
    /// Only tokens that sort before this creation time and id.
    pub before: Option<(OffsetDateTime, Uuid)>,
    pub limit: i64,
}

pub(crate) async fn list(db: &Connection, filter: &TokenFilter) -> Result<Vec<Token>, StoreError> {
    let only_ownerless = matches!(filter.owner, Some(TokenOwner::System));
    let owner = match filter.owner {
        Some(TokenOwner::User(id)) => Some(id),
        Some(TokenOwner::System) | None => None,
    };
    let (before_at, before_id) = filter.before.unzip();

    let query = query!(LIST {
        only_ownerless,
        owner,
        kind: filter.kind,
        include_ended: filter.include_ended,
        before_at,
        before_id,
        limit: filter.limit
    });
    Ok(db.list(query).await?)
}

pub(crate) async fn get(db: &Connection, id: Uuid) -> Result<Option<Token>, StoreError> {
    Ok(db.find(query!(GET { id })).await?)
}

/// Revokes a token. If `owner` is given, the token must belong to that user. Returns false if there
/// was nothing to revoke.
pub(crate) async fn revoke(
    db: &Connection,
    id: Uuid,
    owner: Option<Uuid>,
) -> Result<bool, StoreError> {
    Ok(db.run(query!(REVOKE { id, owner })).await? == 1)
}

/// Revokes all tokens of a user. Returns their number.
pub(crate) async fn revoke_by_owner(db: &Connection, owner: Uuid) -> Result<u64, StoreError> {
    Ok(db.run(query!(REVOKE_BY_OWNER { owner })).await?)
}
