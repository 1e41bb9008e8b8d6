//! The caller's own account.

use crate::accounts::{store, tokens, users};
use crate::http::error::Error;
use crate::http::{Created, Json, NoContent, RequestContext};
use hooks_core::secrets::token::{ACCOUNT_SCOPE, ADMIN_SCOPE, OPERATOR_SCOPE};
use hooks_inspector_api::Role;
use hooks_inspector_api::accounts::{CreatedToken, Me, NewToken, UpdateMeRequest, User};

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
