//! Says why a search may have found nothing, from recent events of the searched sources.

use super::completion::{recent, samples};
use crate::event_log::hint_samples::{encoding_advice, sample};
use crate::event_log::schemes::Schemes;
use crate::events::EventFilter;
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use hooks_core::api::SearchHint;
use hooks_core::event::decode_headers;
use hooks_filter::{EventSearch, Hint, RecentEvents};
use hooks_postgres::Connection;
use std::sync::Arc;

/// Says why the search may have found nothing. Without a search, there are no hints.
pub(crate) async fn for_filter(
    filter: &EventFilter,
    db: &Connection,
    visible: &VisibleSources,
) -> Result<Vec<SearchHint>, Error> {
    let search = filter.search.query().clone();
    if search.is_empty() {
        return Ok(Vec::new());
    }

    let sources = filter.sources(db, visible).await?.into_iter();
    let (searched, left_out): (Vec<_>, Vec<_>) =
        sources.partition(|source| filter.may_search(source));

    let mut hints = Vec::new();
    if !left_out.is_empty() {
        let message = format!(
            "The events of {} were not searched. They have their credential in the body, so \
                 conditions on it require an administrator or the scope `credentials`.",
            left_out.join(", ")
        );
        hints.push(SearchHint {
            message,
            search: None,
        });
    }
    if left_out.is_empty() || !searched.is_empty() {
        hints.extend(read(db, &searched, filter.schemes.clone(), search).await?);
    }
    Ok(hints)
}

/// The hints for a search that has found nothing in these sources.
async fn read(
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
