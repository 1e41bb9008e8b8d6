//! Tokens, for administrators.

use crate::accounts::store::ANY_OWNER;
use crate::accounts::store::tokens::TokenFilter;
use crate::accounts::{store, tokens};
use crate::http::error::Error;
use crate::http::{Created, Json, NoContent, Query, RequestContext, paging};
use hooks_core::api::Page;
use hooks_inspector_api::accounts::{CreatedToken, NewToken, Token, TokenQuery};

/// A page of the matching tokens, newest first.
pub(crate) async fn page(
    context: &RequestContext,
    query: TokenQuery,
) -> Result<Page<Token>, Error> {
    let limit = query.limit.unwrap_or(paging::DEFAULT_LIMIT);
    let filter = TokenFilter {
        owner: query.owner,
        kind: query.kind,
        include_ended: query.include_revoked,
        before: paging::parse_age(paging::decode(query.cursor.as_deref())?)?,
        limit: limit + 1,
    };

    let rows = store::tokens::list(&*context.connection().await?, &filter).await?;
    Ok(paging::page(context, rows, limit, |row| {
        paging::by_age(row.created_at, row.id)
    }))
}

pub(crate) async fn list(
    context: RequestContext,
    Query(query): Query<TokenQuery>,
) -> Result<Json<Page<Token>>, Error> {
    Ok(Json(page(&context, query).await?))
}

pub(crate) async fn create(
    context: RequestContext,
    Json(input): Json<NewToken>,
) -> Result<Created<CreatedToken>, Error> {
    Ok(Created(tokens::create_system(&context, input).await?))
}

pub(crate) async fn show(context: RequestContext) -> Result<Json<Token>, Error> {
    let id = context.uuid("id", "token")?;

    let db = context.connection().await?;
    let token = store::tokens::get(&db, id).await?;
    token.map(Json).ok_or(Error::NotFound("token"))
}

pub(crate) async fn revoke(context: RequestContext) -> Result<NoContent, Error> {
    let id = context.uuid("id", "token")?;

    if !tokens::revoke(&context, id, ANY_OWNER).await? {
        return Err(Error::NotFound("token"));
    }
    Ok(NoContent)
}
