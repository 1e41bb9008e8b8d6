//! The routes that create, change and delete managed sources.

use crate::http::error::Error;
use crate::http::{Created, Json, PartialJson, RequestContext};
use crate::sources::managed;
use hooks_inspector_api::sources::{ChangedSource, NewSource, NewSourceSecret, SourceChange};

pub(crate) async fn create(
    context: RequestContext,
    PartialJson(members, _): PartialJson<NewSource>,
) -> Result<Created<ChangedSource>, Error> {
    let source = NewSource::parse(members)?;
    Ok(Created(managed::create(&context, source).await?))
}

pub(crate) async fn update(
    context: RequestContext,
    PartialJson(members, _): PartialJson<SourceChange>,
) -> Result<Json<ChangedSource>, Error> {
    if members.is_empty() {
        return Err(Error::invalid(
            "the body has no setting: send at least one, such as `retention`",
        ));
    }

    let name = context.param("name");
    let change = SourceChange::parse(members)?;
    Ok(Json(managed::update(&context, name, change).await?))
}

pub(crate) async fn set_secret(
    context: RequestContext,
    PartialJson(members, _): PartialJson<NewSourceSecret>,
) -> Result<Json<ChangedSource>, Error> {
    let name = context.param("name");
    let secret = NewSourceSecret::parse(members)?;
    Ok(Json(managed::set_secret(&context, name, secret).await?))
}

pub(crate) async fn delete(context: RequestContext) -> Result<Json<ChangedSource>, Error> {
    let name = context.param("name");
    Ok(Json(managed::delete(&context, name).await?))
}
