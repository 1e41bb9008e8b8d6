//! Says why a search may have found nothing, from recent events of the searched sources.

use super::completion::{recent, samples};
use crate::event_log::hint_samples::{encoding_advice, sample};
use crate::event_log::schemes::Schemes;
use crate::http::error::Error;
use hooks_core::api::SearchHint;
use hooks_core::event::decode_headers;
use hooks_filter::{EventSearch, Hint, RecentEvents};
use hooks_postgres::Connection;
use std::sync::Arc;

/// The hints for a search that has found nothing in these sources.
pub(crate) async fn read(
    db: &Connection,
    sources: &[String],
    schemes: Arc<Schemes>,
    search: EventSearch,
) -> Result<Vec<SearchHint>, Error> {
    let rows = recent(db, sources).await?;
    let hits = samples(db, &rows).await?;

    let mut events = match sources {
        [source] => RecentEvents::new(encoding_advice(&schemes, source)),
        _ => RecentEvents::default(),
    };
    for row in &rows {
        events.add_type(row.event_type.as_deref());
    }

    // Parsing the bodies takes a while, which must not delay other requests.
    let task = tokio::task::spawn_blocking(move || {
        for hit in &hits {
            let headers = decode_headers(&hit.headers);
            let parts = hit.filter_input(&headers);
            events.add_sample(sample(&schemes, &hit.row.source, &parts));
        }
        search.hints(&events)
    });
    let hints = task.await.map_err(|_| Error::Internal)?.into_iter();
    Ok(hints
        .map(|Hint { text, search }| SearchHint {
            message: text,
            search,
        })
        .collect())
}
