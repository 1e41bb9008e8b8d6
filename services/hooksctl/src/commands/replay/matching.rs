//! Applies a filter to an event of the inspector, which has no filters for the events that it
//! replays.

use crate::client::Inspector;
use crate::error::{Exit, ExitExt as _};
use anyhow::Result;
use hooks_filter::{Document, EventParts, Filter};

/// Whether an event matches the filter. One that does not exist or was erased never does.
pub(crate) async fn matches(
    inspector: &Inspector,
    source: &str,
    sequence: i64,
    filter: &Filter,
) -> Result<bool> {
    let event = match inspector.event_detail(source, sequence).await {
        Err(error) if error.is_exit(Exit::NotFound) => return Ok(false),
        event => event?,
    };
    if event.erased_at.is_some() {
        return Ok(false);
    }

    let body = inspector.event_body(&event).await?;
    let headers = event
        .headers
        .into_iter()
        .map(|header| (header.name.into(), header.value.into()));
    let document = Document::event(&EventParts {
        event_type: event.event_type.as_deref(),
        method: &event.method,
        target: event.path.as_bytes(),
        headers: &headers.collect::<Vec<_>>(),
        body,
    });

    Ok(filter.matches(&document))
}
