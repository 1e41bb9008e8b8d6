//! Applies a filter to the newest events of a source.

use crate::http::error::Error;
use crate::http::{Json, Query, RequestContext};
use crate::push::filter::{self, DEFAULT_EVENTS};
use crate::sources::store::sources::heads;
use hooks_filter::Filter;
use hooks_inspector_api::push::{FilterPreview, FilterPreviewQuery};

/// Shows what a filter does with the newest events.
///
/// Only for administrators, because well-chosen filters could reveal the credentials in headers,
/// which are hidden from everybody else.
pub(crate) async fn preview(
    context: RequestContext,
    Query(query): Query<FilterPreviewQuery>,
) -> Result<Json<FilterPreview>, Error> {
    let source = context.param("source");
    let source_heads = heads(&*context.connection().await?).await?;
    if !source_heads.iter().any(|head| head.source == source) {
        return Err(Error::NotFound("source"));
    }

    let text = query
        .filter
        .as_deref()
        .ok_or(Error::invalid("where: is required"))?;
    let filter = Filter::read(text).map_err(|errors| Error::invalid(errors.to_string()))?;

    let last = query.last.unwrap_or(DEFAULT_EVENTS);
    let dry_run = filter::try_filter(&context, source, filter, last).await?;
    Ok(Json(dry_run.preview))
}
