//! Users, for administrators.

use crate::accounts::{invites, store, users};
use crate::http::error::Error;
use crate::http::{Created, Json, NoContent, Query, RequestContext, paging};
use hooks_core::api::Page;
use hooks_inspector_api::accounts::{
    CreatedInvite, DeactivateUserRequest, DeactivateUserResponse, OidcStatus, ResetPasswordRequest,
    UpdateUserRequest, UpdatedUser, User, UserQuery,
};

pub(crate) async fn list(
    context: RequestContext,
    Query(query): Query<UserQuery>,
) -> Result<Json<Page<User>>, Error> {
    let limit = query.limit.unwrap_or(paging::DEFAULT_LIMIT);
    let after: String = paging::decode(query.cursor.as_deref())?.unwrap_or_default();
    // PostgreSQL rejects text with NUL.
    if after.contains('\0') {
        return Err(paging::invalid_cursor());
    }

    let db = context.connection().await?;
    let rows = store::users::list(&db, query.role, &after, limit + 1).await?;

    let page = paging::page(&context, rows, limit, |row| row.email.to_lowercase());
    Ok(Json(page))
}

pub(crate) async fn show(context: RequestContext) -> Result<Json<User>, Error> {
    let id = context.uuid("id", "user")?;
    let db = context.connection().await?;
    Ok(Json(users::require(&db, id).await?))
}

pub(crate) async fn update(
    context: RequestContext,
    Json(input): Json<UpdateUserRequest>,
) -> Result<Json<UpdatedUser>, Error> {
    let id = context.uuid("id", "user")?;
    if input.name.is_none() && input.role.is_none() && input.sources.is_none() {
        return Err(Error::invalid("the body has no members to update"));
    }

    Ok(Json(users::update(&context, id, input).await?))
}

pub(crate) async fn deactivate(
    context: RequestContext,
    Json(input): Json<DeactivateUserRequest>,
) -> Result<Json<DeactivateUserResponse>, Error> {
    let id = context.uuid("id", "user")?;
    Ok(Json(users::deactivate(&context, id, &input.confirm).await?))
}

pub(crate) async fn reactivate(context: RequestContext) -> Result<NoContent, Error> {
    users::reactivate(&context, context.uuid("id", "user")?).await?;
    Ok(NoContent)
}

pub(crate) async fn reset_password(
    context: RequestContext,
    Json(input): Json<ResetPasswordRequest>,
) -> Result<NoContent, Error> {
    users::reset_password(&context, context.uuid("id", "user")?, &input.new_password).await?;
    Ok(NoContent)
}

pub(crate) async fn connect_link(context: RequestContext) -> Result<Created<CreatedInvite>, Error> {
    let id = context.uuid("id", "user")?;
    Ok(Created(invites::create_connect_link(&context, id).await?))
}

/// Tests the provider of single sign-on, and lists the users and tokens that need attention.
pub(crate) async fn oidc_status(context: RequestContext) -> Result<Json<OidcStatus>, Error> {
    let settings = context.state.config.inspector.oidc.as_ref();
    let failure = match settings {
        Some(settings) => context.state.oidc.check(settings).await.err(),
        None => None,
    };

    let issuer = settings.map(|settings| settings.issuer.clone());
    let db = context.connection().await?;
    Ok(Json(OidcStatus {
        unconnected_users: store::oidc::unconnected_emails(&db, issuer.as_deref()).await?,
        last_failure: store::oidc::last_failure(&db).await?,
        stopping_tokens: store::oidc::stopping_tokens(&db).await?,
        required: context.state.config.inspector.requires_oidc(),
        issuer,
        problem: failure.map(|failure| failure.with_explanation()),
    }))
}
