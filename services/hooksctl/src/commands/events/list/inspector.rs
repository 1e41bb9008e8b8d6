//! Finds events with the inspector.

use super::ListArgs;
use super::rows::Remainder;
use crate::args::Global;
use crate::args::period::PeriodBounds;
use crate::args::search::EventSelection;
use crate::client::Inspector;
use crate::output::Screen;
use crate::output::fields::time;
use anyhow::Result;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::events::{EventSummary, SearchQuery};
use hooks_subscribe_api::{ListQuery, Order};

/// Returns the matching events within the limit, in the order of the list.
pub(crate) async fn search(
    global: &Global,
    inspector: &Inspector,
    args: &ListArgs,
    selection: &EventSelection,
) -> Result<(Vec<EventSummary>, Remainder)> {
    let PeriodBounds { from, until } = args.period.bounds()?;
    let mut query = SearchQuery {
        event_type: args.event_type.clone(),
        provider_id: args.provider_id.clone(),
        state: args.state,
        summaries: if global.json { None } else { Some(true) },
        from,
        until,
        after: args.after.map(|after| after.max(0)),
        before: args.before.map(|before| before.max(0)),
        order: args.asc.then_some(Order::OldestFirst),
        // One more event shows whether the limit has cut off the list.
        limit: Some(args.limit.min(ListQuery::MAX_LIMIT as u64 - 1) as i64 + 1),
        ..selection.inspector_query()
    };
    if let Some(name) = &args.subscription {
        query.subscription = Some(inspector.subscription_id(name).await?);
    }

    let mut events = read(inspector, &query, args.limit()).await?;
    if events.is_empty()
        && let Some(source) = &selection.source
        && source != SYSTEM_SOURCE
    {
        // A misspelt source must be an error, and not look as if nothing had happened.
        inspector.source(source).await?;
    }

    let has_more = args.keep_first(&mut events, |event| (event.received_at, event.sequence));
    let remainder = if has_more {
        Remainder::More
    } else {
        Remainder::Nothing
    };
    Ok((events, remainder))
}

/// Reads events until there are more than `limit`, and shows how far the search has got.
async fn read(
    inspector: &Inspector,
    query: &SearchQuery,
    limit: usize,
) -> Result<Vec<EventSummary>> {
    let mut pages = inspector.search_events(query)?;
    let mut events = Vec::new();
    let mut status: Option<Screen> = None;
    while events.len() <= limit
        && let Some(page) = pages.next().await?
    {
        events.extend(page.into_iter().filter(|event| is_listed(event, query)));
        if let Some(at) = pages.searched_to.filter(|_| events.len() <= limit) {
            let screen = status.get_or_insert_with(|| Screen::with_status(false));
            screen.status(format!("searched to {}: found {}", time(at), events.len()));
        }
    }

    drop(status);
    crate::output::note_unjudged(&pages.unjudged);
    Ok(events)
}

/// Whether to print an event. Erased events are never listed, and the relay's system events are
/// listed only if the user has named their source or a subscription.
fn is_listed(event: &EventSummary, query: &SearchQuery) -> bool {
    let has_one_source = query.source.is_some() || query.subscription.is_some();
    event.erased_at.is_none() && (has_one_source || event.source != SYSTEM_SOURCE)
}
