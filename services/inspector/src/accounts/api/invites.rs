//! Lists, creates and revokes invites.

use crate::accounts::{invites, store};
use crate::http::error::Error;
use crate::http::{Created, Json, NoContent, Query, RequestContext, paging};
use hooks_core::api::Page;
use hooks_inspector_api::accounts::{CreatedInvite, Invite, InviteQuery, NewInvite};

pub(crate) async fn create(
    context: RequestContext,
    Json(input): Json<NewInvite>,
) -> Result<Created<CreatedInvite>, Error> {
    Ok(Created(invites::create(&context, input).await?))
}

pub(crate) async fn list(
    context: RequestContext,
    Query(query): Query<InviteQuery>,
) -> Result<Json<Page<Invite>>, Error> {
    let limit = query.limit.unwrap_or(paging::DEFAULT_LIMIT);
    let before = paging::parse_age(paging::decode(query.cursor.as_deref())?)?;

    let db = context.connection().await?;
    let rows = store::invites::list(&db, query.consumed, before, limit + 1).await?;

    let page = paging::page(&context, rows, limit, |row| {
        paging::by_age(row.created_at, row.id)
    });
    Ok(Json(page))
}

pub(crate) async fn revoke(context: RequestContext) -> Result<NoContent, Error> {
    invites::revoke(&context, context.param("code")).await?;
    Ok(NoContent)
}
