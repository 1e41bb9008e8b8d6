//! Asks a source's provider for missed events.

use super::sources::describe;
use crate::http::error::Error;
use crate::http::{Json, OptionalJson, RequestContext};
use hooks_ingest_api::recovery::{RecoveryRequest, RequestedRecovery};
use hooks_inspector_api::ErrorCode;
use hooks_inspector_api::sources::SourceStatus;
use hooks_inspector_domain::store::{recovery, restore};

pub(crate) async fn request(
    context: RequestContext,
    OptionalJson(request): OptionalJson<RecoveryRequest>,
) -> Result<Json<RequestedRecovery>, Error> {
    let source = describe(&context, context.param("name")).await?;
    let name = &source.name;

    if source.status != SourceStatus::Active {
        return Err(no_recovery(
            name,
            "accepts no events now: its page says why",
        ));
    }
    if !context.state.has_recovery(name) {
        return Err(no_recovery(
            name,
            "has no `recover`: an administrator must set it first",
        ));
    }

    let db = context.connection().await?;
    if let Some(reason) = restore::state(&db).await?.reason_against_recovery() {
        return Err(no_recovery(name, reason));
    }

    match recovery::request(&db, &context.actor(), name, request).await? {
        Some(recovery) => Ok(Json(recovery)),
        None => Err(no_recovery(
            name,
            "has no `recover` in ingest: start or reload ingest",
        )),
    }
}

fn no_recovery(source: &str, reason: &str) -> Error {
    Error::conflict(ErrorCode::NoRecovery, format!("`{source}` {reason}"))
}
