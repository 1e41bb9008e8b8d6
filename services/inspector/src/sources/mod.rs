//! Sources with their listeners, rejected requests and rates.

pub mod api;
pub mod forwarders;
pub mod managed;
pub mod series;
pub mod store;

use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use hooks_postgres::Connection;

/// The names of the sources in the event log that the caller may see.
pub(crate) async fn visible_sources(
    db: &Connection,
    visible: &VisibleSources,
) -> Result<Vec<String>, Error> {
    let heads = store::sources::heads(db).await?;
    Ok(heads
        .into_iter()
        .map(|head| head.source)
        .filter(|name| visible.covers(name))
        .collect())
}
