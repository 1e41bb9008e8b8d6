//! Rejected requests of a source, with an explanation. Only administrators may see them, because a
//! request that failed verification can contain anything.

use crate::http::error::Error;
use crate::http::{Json, RequestContext};
use crate::sources::store;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hooks_core::api::Page;
use hooks_inspector_api::sources::{RejectedRequest, RejectedRequestDetail};

pub(crate) async fn list(context: RequestContext) -> Result<Json<Page<RejectedRequest>>, Error> {
    let db = context.connection().await?;
    let rejected = store::rejected::list(&db, Some(context.param("source")), None, None).await?;
    Ok(Json(rejected.into()))
}

/// Shows one rejected request; `latest` is the newest.
pub(crate) async fn show(context: RequestContext) -> Result<Json<RejectedRequestDetail>, Error> {
    let id = match context.param("id") {
        "latest" => None,
        text => Some(
            text.parse()
                .map_err(|_| Error::NotFound("rejected request"))?,
        ),
    };
    let source = context.param("source");

    let db = context.connection().await?;
    let Some((rejected, request)) = store::rejected::show(&db, source, id).await? else {
        return Err(why_missing(&context, source));
    };

    let schemes = &context.state.schemes;
    Ok(Json(RejectedRequestDetail {
        rejected,
        target: schemes.shown_target(source, &request.target),
        headers: schemes.shown_headers(source, &request.target, &request.headers),
        scheme_headers: schemes.locations(source).scheme_headers,
        remote_addr: request.remote_addr,
        body_base64: STANDARD.encode(&request.body),
    }))
}

/// The error for a rejected request that was not found.
fn why_missing(context: &RequestContext, source: &str) -> Error {
    if !context.state.knows_source(source) {
        Error::NotFound("source")
    } else if context.state.keeps_rejected(source) {
        Error::NotFound("rejected request")
    } else {
        Error::RejectedNotRecorded
    }
}
