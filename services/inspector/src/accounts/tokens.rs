//! Creates and revokes tokens.

use super::store;
use super::store::tokens::TokenRecord;
use crate::http::RequestContext;
use crate::http::caller::Caller;
use crate::http::error::Error;
use hooks_core::ExposeSecret as _;
use hooks_core::db::notify_or_log;
use hooks_core::secrets::token::{
    self, ACCOUNT_SCOPE, ADMIN_SCOPE, CREDENTIALS_SCOPE, OPERATOR_SCOPE, is_reserved_scope,
};
use hooks_inspector_api::accounts::{CreatedToken, NewToken, User};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::{Role, TokenKind};
use hooks_inspector_domain::store::audit::{AuditEntry, record};
use hooks_postgres::{Connection, transaction};
use serde_json::json;
use uuid::Uuid;

/// The notification that makes the subscribe service check the tokens of its open streams.
const RIGHTS_CHANGED_HINT: &str = "!tokens";
const MAX_LIFETIME_SECONDS: i64 = token::MAX_LIFETIME.as_secs() as i64;

/// Whether a user has this scope and may grant it.
pub fn may_grant_scope(user: &User, scope: &str) -> bool {
    if user.is_admin() {
        return true;
    }

    match scope {
        ACCOUNT_SCOPE => true,
        OPERATOR_SCOPE if user.role == Role::Operator => true,
        _ => !is_reserved_scope(scope) && user.sources.iter().any(|source| source == scope),
    }
}

/// Whether the caller uses a token without the scope `admin`, whatever role its owner has.
fn lacks_admin_scope(caller: &Caller) -> bool {
    let token = caller.token.as_ref();
    token.is_some_and(|token| !token.has_scope(ADMIN_SCOPE))
}

/// Whether a scope gives more than the caller has in this request. Their token can have fewer
/// rights than their account.
fn exceeds_caller(caller: &Caller, scope: &str) -> bool {
    match scope {
        ADMIN_SCOPE | CREDENTIALS_SCOPE => lacks_admin_scope(caller),
        OPERATOR_SCOPE => !caller.is_operator(),
        ACCOUNT_SCOPE => !caller.acts_as_user(),
        source => !caller.visible_sources().covers(source),
    }
}

/// Creates a token without an owner. Only administrators may do this.
pub(crate) async fn create_system(
    context: &RequestContext,
    input: NewToken,
) -> Result<CreatedToken, Error> {
    let input = input.validated()?;
    let kind = input.kind.unwrap_or(TokenKind::Listener);
    create(context, &input, kind, None).await
}

/// Creates a token owned by the caller, with scopes that the caller has. A token without the scope
/// `admin` cannot create one that has `admin` or `credentials`.
pub(crate) async fn create_own(
    context: &RequestContext,
    input: NewToken,
) -> Result<CreatedToken, Error> {
    let user = context.user()?;
    let mut input = input.validated()?;
    let kind = input.kind.unwrap_or(TokenKind::Pat);

    // Seeing a source's events does not include publishing to it.
    if kind == TokenKind::Publish && (!user.is_admin() || lacks_admin_scope(&context.caller)) {
        return Err(Error::Forbidden(
            "only administrators can create publish tokens",
        ));
    }

    for scope in &input.scopes {
        if !may_grant_scope(user, scope) || exceeds_caller(&context.caller, scope) {
            return Err(Error::Forbidden(
                "you can only grant scopes that you have yourself",
            ));
        }
    }

    // `admin` may do everything, which includes acting as its owner. No other token gets a scope
    // that wasn't asked for, because `account` reads all of the owner's sources.
    let has_scope = |wanted: &str| input.scopes.iter().any(|scope| scope == wanted);
    if kind == TokenKind::Pat && has_scope(ADMIN_SCOPE) && !has_scope(ACCOUNT_SCOPE) {
        input.scopes.push(ACCOUNT_SCOPE.to_owned());
    }
    create(context, &input, kind, Some(user.id)).await
}

/// Stores a token with its audit entry. Permissions must already have been checked.
async fn create(
    context: &RequestContext,
    input: &NewToken,
    kind: TokenKind,
    owner_id: Option<Uuid>,
) -> Result<CreatedToken, Error> {
    let db = context.connection().await?;

    let text = token::mint();
    let lifetime_seconds = input
        .expires_in_seconds
        .map(|seconds| seconds.min(MAX_LIFETIME_SECONDS) as f64);
    let new = TokenRecord {
        id: Uuid::new_v4(),
        name: &input.name,
        kind,
        scopes: &input.scopes,
        secret_hash: token::hash(text.expose_secret()),
        owner_id,
        lifetime_seconds,
        created_by: context.caller.creator(),
        not_after: context.caller.expires_at(),
    };

    let row = transaction(&db, async {
        let row = store::tokens::create(&db, &new).await?;
        let details = json!({
            "name": row.name, "kind": row.kind, "scopes": row.scopes, "owner_user_id": owner_id,
        });
        let entry =
            AuditEntry::new(AuditAction::TokenCreate, format!("token:{}", row.id)).details(details);
        record(&db, &context.actor(), entry).await?;
        Ok::<_, Error>(row)
    })
    .await?;

    let unknown_sources = unknown_sources(context, &row.scopes);
    let credential_in_body = credential_in_body(context, row.sources_to_warn_of());
    Ok(CreatedToken {
        token: row,
        plaintext: text.expose_secret().to_owned(),
        unknown_sources,
        credential_in_body,
    })
}

/// Revokes a token and ends its open streams. If `owner` is given, the token must belong to that
/// user. Returns false if there was nothing to revoke.
pub(crate) async fn revoke(
    context: &RequestContext,
    id: Uuid,
    owner: Option<Uuid>,
) -> Result<bool, Error> {
    let db = context.connection().await?;
    let is_revoked = transaction(&db, async {
        let is_revoked = store::tokens::revoke(&db, id, owner).await?;
        if is_revoked {
            let entry = AuditEntry::new(AuditAction::TokenRevoke, format!("token:{id}"));
            record(&db, &context.actor(), entry).await?;
        }
        Ok::<_, Error>(is_revoked)
    })
    .await?;

    if is_revoked {
        notify_rights_changed(&db).await;
    }
    Ok(is_revoked)
}

/// Notifies the subscribe service that tokens may have lost rights. Call it after the commit.
pub(crate) async fn notify_rights_changed(db: &Connection) {
    notify_or_log(db, RIGHTS_CHANGED_HINT).await;
}

/// Rejects the scopes `operator` and `credentials` among the sources of a user, where they would
/// have no effect.
pub fn check_user_sources(sources: &[String]) -> Result<(), Error> {
    if sources.iter().any(|source| source == OPERATOR_SCOPE) {
        return Err(Error::invalid_field(
            "sources",
            "`operator` is not a source; set the role to `operator`",
        ));
    }

    if sources.iter().any(|source| source == CREDENTIALS_SCOPE) {
        return Err(Error::invalid_field(
            "sources",
            "`credentials` is not a source; to grant it, create a token with that scope as an \
             administrator",
        ));
    }
    Ok(())
}

/// Applies [`credential_in_body`] to a user's sources. Returns none for an administrator.
pub fn sources_with_credential_in_body(
    context: &RequestContext,
    role: Role,
    sources: &[String],
) -> Vec<String> {
    if role == Role::Admin {
        return Vec::new();
    }
    credential_in_body(context, sources)
}

/// Selects the sources whose credential is part of the body. These deserve a warning, because
/// anybody who can read their events can also send events to them.
fn credential_in_body(context: &RequestContext, sources: &[String]) -> Vec<String> {
    let schemes = &context.state.schemes;
    sources
        .iter()
        .filter(|source| context.state.knows_source(source))
        .filter(|source| schemes.locations(source).has_credential_in_body())
        .cloned()
        .collect()
}

/// Scopes that name unconfigured sources. They are allowed, because a source may be added later,
/// but they cause a warning.
pub fn unknown_sources(context: &RequestContext, scopes: &[String]) -> Vec<String> {
    scopes
        .iter()
        .filter(|scope| !is_reserved_scope(scope) && !context.state.knows_source(scope))
        .cloned()
        .collect()
}
