//! Finds events with the inspector, which has a search index and knows summaries and deliveries.

use super::ListArgs;
use super::rows::{ListedEvent, Remainder};
use crate::args::Global;
use crate::args::search::Selection;
use crate::error::CommandError;
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::events::{EventSummary, SearchQuery};
use std::collections::HashMap;
use std::time::Duration;

/// The events that the inspector's index has found.
pub struct IndexMatches {
    pub events: Vec<EventSummary>,
    pub remainder: Remainder,
}

/// Searches the inspector's index.
///
/// Returns `None` if subscribe has to scan instead: the inspector lacks an option, rejects a
/// listener's token, does not show the source, or cannot be reached.
pub(crate) async fn search_index(
    global: &Global,
    args: &ListArgs,
    selection: &Selection,
) -> Option<IndexMatches> {
    if args.asc || !args.prefers_inspector(global) {
        return None;
    }

    let Selection { source, text, .. } = selection;
    // The JSON is the same from both services.
    if global.json && source.is_some() && text.is_none() {
        return None;
    }

    let unfiltered_query = SearchQuery {
        source: source.clone(),
        ..SearchQuery::default()
    };
    let query = args.inspector_query(global, selection).ok()?;

    let inspector = global.inspector().ok()?;
    let mut pages = inspector.search_events(&query).ok()?;
    let mut events = Vec::new();
    while events.len() < args.limit()
        && let Some(mut page) = pages.next().await.ok()?
    {
        page.retain(|event| is_listed(event, &query));
        events.extend(page);
    }

    if events.is_empty() {
        // The inspector also returns an empty list for a source that is misspelt or that the token
        // may not see.
        let any_event = inspector
            .search_events(&unfiltered_query)
            .ok()?
            .find(|_| true)
            .await;
        if !matches!(any_event, Ok(Some(_))) {
            return None;
        }
    }

    let remainder = if events.len() > args.limit() || pages.has_next() {
        Remainder::More
    } else {
        Remainder::Nothing
    };
    events.truncate(args.limit());
    Some(IndexMatches { events, remainder })
}

/// Finds events by their subscription or state. The inspector lists the newest first, so `--asc`
/// reads the whole period.
pub(crate) async fn search_by_delivery(
    global: &Global,
    args: &ListArgs,
    selection: &Selection,
) -> Result<IndexMatches> {
    if global.may_name_other_relays() {
        let message = "--subscription and --state need the inspector: add --inspector URL";
        return Err(CommandError::usage(message).into());
    }

    let inspector = global.inspector()?;
    let mut query = args.inspector_query(global, selection)?;
    if let Some(name) = &args.subscription {
        query.subscription = Some(inspector.subscription_id(name).await?);
    }

    let mut pages = inspector.search_events(&query)?;
    let mut events = Vec::new();
    let mut has_more = false;
    while (args.asc || events.len() < args.limit())
        && let Some(page) = pages.next().await?
    {
        events.extend(page.into_iter().filter(|event| is_listed(event, &query)));
        has_more |= args.keep_first(&mut events, |event| (event.received_at, event.sequence));
    }

    if events.is_empty()
        && let Some(source) = &selection.source
    {
        // A misspelt source must be an error, and not look as if nothing had failed.
        inspector.source(source).await?;
    }

    let remainder = if has_more || pages.has_next() {
        Remainder::More
    } else {
        Remainder::Nothing
    };
    Ok(IndexMatches { events, remainder })
}

/// Reads `rows`, which are oldest first, from the inspector. `None` unless it shows all of them.
pub(crate) async fn look_up(
    global: &Global,
    mut query: SearchQuery,
    rows: &[ListedEvent],
) -> Option<Vec<EventSummary>> {
    let newest = rows.last()?.event.received_at;
    query.from = Some(rows.first()?.event.received_at);
    // The end of a period is exclusive.
    query.until = Some(Timestamp(newest.0 + Duration::from_millis(1)));

    let inspector = global.inspector().ok()?;
    let mut pages = inspector.search_events(&query).ok()?;
    let mut by_id = HashMap::new();
    while let Some(page) = pages.next().await.ok()? {
        for event in page {
            by_id.insert(event.event_id.clone(), event);
        }
    }

    rows.iter()
        .map(|row| by_id.remove(&row.event.event_id))
        .collect()
}

/// Whether to print an event: not an erased one, and the relay's own only on request.
fn is_listed(event: &EventSummary, query: &SearchQuery) -> bool {
    let has_one_source = query.source.is_some() || query.subscription.is_some();
    event.erased_at.is_none() && (has_one_source || event.source != SYSTEM_SOURCE)
}
