//! The API routes that plan and perform erasures. Planning uses POST although it only reads,
//! because the searched text is personal data, and proxies log URLs.

use crate::http::error::Error;
use crate::http::{Json, RequestContext};
use hooks_inspector_api::erasure::{ErasurePlan, ErasureQuery, ErasureResult, NewErasure};

pub(crate) async fn plan(
    context: RequestContext,
    Json(query): Json<ErasureQuery>,
) -> Result<Json<ErasurePlan>, Error> {
    Ok(Json(super::plan::plan(&context, query).await?))
}

pub(crate) async fn erase(
    context: RequestContext,
    Json(new): Json<NewErasure>,
) -> Result<Json<ErasureResult>, Error> {
    let db = context.connection().await?;
    Ok(Json(super::erase(&db, &context.actor(), &new).await?))
}
