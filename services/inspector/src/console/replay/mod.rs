//! The two pages of a replay (docs/design/delivery.md#bulk-replay). The *plan* counts what each
//! subscription would get and asks who should receive the events. The second page then shows the
//! progress.

pub(super) mod plan;
pub mod progress;
pub(super) mod selection;
pub(super) mod targets;

use crate::http::error::Error;
use crate::http::{RequestContext, Response, paging};

/// The address of both pages.
const PATH: &str = "/events/replay";

/// Shows the plan, or how far a replay has got.
pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    match paging::decode(context.query.get("progress"))? {
        Some(progress) => progress::show(&context, &progress).await,
        None => plan::for_list(&context).await,
    }
}
