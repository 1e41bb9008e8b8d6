//! The caller's own account.

use super::tokens::page;
use crate::accounts::store::sessions::SessionRow;
use crate::accounts::{store, tokens, users};
use crate::http::error::Error;
use crate::http::{Created, Json, NoContent, Query, RequestContext};
use hooks_core::Timestamp;
use hooks_core::api::Page;
use hooks_core::secrets::token::{ACCOUNT_SCOPE, ADMIN_SCOPE, OPERATOR_SCOPE};
use hooks_inspector_api::Role;
use hooks_inspector_api::accounts::{
    ChangePasswordRequest, CreatedToken, Me, NewToken, OwnTokenQuery, Session, Token, TokenOwner,
    TokenQuery, UpdateMeRequest, User,
};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::store::audit::{AuditEntry, record};

fn view(user: &User) -> Me {
    let mut scopes = user.sources.clone();
    scopes.push(ACCOUNT_SCOPE.to_owned());
    if user.is_admin() {
        scopes.push(ADMIN_SCOPE.to_owned());
    }
    if user.role == Role::Operator {
        scopes.push(OPERATOR_SCOPE.to_owned());
    }

    Me {
        user_id: user.id,
        email: user.email.clone(),
        name: user.name.clone(),
        role: user.role,
        sources: user.sources.clone(),
        held_scopes: scopes,
        created_at: user.created_at,
    }
}

pub(crate) async fn show(context: RequestContext) -> Result<Json<Me>, Error> {
    Ok(Json(view(context.user()?)))
}

pub(crate) async fn rename(
    context: RequestContext,
    Json(input): Json<UpdateMeRequest>,
) -> Result<Json<Me>, Error> {
    if input.name.trim().is_empty() {
        return Err(Error::invalid("name: is required"));
    }

    let user = users::rename_self(&context, &input.name).await?;
    Ok(Json(view(&user)))
}

pub(crate) async fn password(
    context: RequestContext,
    Json(input): Json<ChangePasswordRequest>,
) -> Result<NoContent, Error> {
    users::change_own_password(&context, &input.current_password, &input.new_password).await?;
    Ok(NoContent)
}

pub(crate) async fn tokens(
    context: RequestContext,
    Query(query): Query<OwnTokenQuery>,
) -> Result<Json<Page<Token>>, Error> {
    let OwnTokenQuery {
        include_revoked,
        kind,
        limit,
        cursor,
    } = query;
    let owner = Some(TokenOwner::User(context.user()?.id));
    let query = TokenQuery {
        include_revoked,
        kind,
        owner,
        limit,
        cursor,
    };

    Ok(Json(page(&context, query).await?))
}

pub(crate) async fn create_token(
    context: RequestContext,
    Json(input): Json<NewToken>,
) -> Result<Created<CreatedToken>, Error> {
    Ok(Created(tokens::create_own(&context, input).await?))
}

/// Revokes one of the caller's tokens. Revoking a token twice succeeds.
pub(crate) async fn revoke_token(context: RequestContext) -> Result<NoContent, Error> {
    let owner = context.user()?.id;
    let id = match (context.param("id"), &context.caller.token) {
        ("self", Some(token)) => token.id,
        ("self", None) => {
            return Err(Error::invalid(
                "`self` requires a bearer token; use the token's id instead",
            ));
        }
        _ => context.uuid("id", "token")?,
    };

    if tokens::revoke(&context, id, Some(owner)).await? {
        return Ok(NoContent);
    }

    // The token was revoked before, belongs to somebody else, or does not exist.
    let db = context.connection().await?;
    match store::tokens::get(&db, id).await? {
        Some(token) if token.owner_user_id == Some(owner) => Ok(NoContent),
        _ => Err(Error::NotFound("token")),
    }
}

pub(crate) async fn sessions(context: RequestContext) -> Result<Json<Page<Session>>, Error> {
    let db = context.connection().await?;
    let rows = store::sessions::list(&db, context.user()?.id).await?;

    let items = rows
        .into_iter()
        .map(|row| session_view(&context, row))
        .collect();
    Ok(Json(Page { items, next: None }))
}

fn session_view(context: &RequestContext, row: SessionRow) -> Session {
    Session {
        id: row.id,
        created_at: Timestamp(row.created_at),
        last_used_at: Timestamp(row.last_used_at),
        expires_at: Timestamp(row.expires_at),
        address: row.address.map(|address| address.to_string()),
        user_agent: row.user_agent,
        current: context.caller.session_id() == Some(row.id),
    }
}

pub(crate) async fn end_session(context: RequestContext) -> Result<NoContent, Error> {
    let id = context.uuid("id", "session")?;
    let owner = context.user()?.id;

    let db = context.connection().await?;
    if !store::sessions::delete(&db, id, Some(owner)).await? {
        return Err(Error::NotFound("session"));
    }

    let entry = AuditEntry::new(AuditAction::SessionDelete, format!("session:{id}"));
    record(&db, &context.actor(), entry).await?;
    Ok(NoContent)
}
