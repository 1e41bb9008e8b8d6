//! Runs a script on the newest events of a subscription.

use super::subscriptions::find;
use crate::http::error::Error;
use crate::http::{Json, OptionalJson, RequestContext};
use crate::push::script_preview;
use hooks_inspector_api::push::{ScriptPreview, ScriptPreviewRequest};

/// Shows what a script does with the newest events.
///
/// Only for administrators, because all scripts share the same child processes.
pub(crate) async fn script(
    context: RequestContext,
    OptionalJson(request): OptionalJson<ScriptPreviewRequest>,
) -> Result<Json<ScriptPreview>, Error> {
    let subscription = find(&context).await?;
    let preview = script_preview::preview(&context, &subscription, request).await?;
    Ok(Json(preview))
}
