//! Finds events with the subscribe service, which scans each source.

use super::ListArgs;
use super::rows::{ListedEvent, Remainder};
use crate::args::period::PeriodBounds;
use crate::args::search::EventSelection;
use crate::client::Endpoint;
use crate::output::Screen;
use anyhow::Result;
use hooks_subscribe_api::{ListQuery, Order};

/// Calls `on_page` with the matching events of the selected source, or of all sources.
pub(crate) async fn list_selection(
    endpoint: &Endpoint,
    args: &ListArgs,
    selection: &EventSelection,
    on_page: impl FnMut(Vec<ListedEvent>) -> Result<()>,
) -> Result<Remainder> {
    let search = &selection.subscribe_query();
    match &selection.source {
        Some(source) => list_source(endpoint, args, source, search, on_page).await,
        None => list_all(endpoint, args, search, on_page).await,
    }
}

/// Merges the lists of all sources.
async fn list_all(
    endpoint: &Endpoint,
    args: &ListArgs,
    search: &ListQuery,
    print: impl FnOnce(Vec<ListedEvent>) -> Result<()>,
) -> Result<Remainder> {
    let mut rows = Vec::new();
    let mut remainder = Remainder::Nothing;

    for source in endpoint.searched_sources().await? {
        let source_remainder = list_source(endpoint, args, &source, search, |page| {
            rows.extend(page);
            Ok(())
        })
        .await?;
        remainder = remainder.max(source_remainder);

        let has_more =
            args.keep_first(&mut rows, |row| (row.event.received_at, row.event.sequence));
        if has_more {
            remainder = Remainder::More;
        }
    }

    print(rows)?;
    Ok(remainder)
}

/// Calls `on_page` with each page of a source's events that match the options.
async fn list_source(
    endpoint: &Endpoint,
    args: &ListArgs,
    source: &str,
    search: &ListQuery,
    mut on_page: impl FnMut(Vec<ListedEvent>) -> Result<()>,
) -> Result<Remainder> {
    let PeriodBounds { from, until } = args.period.bounds()?;
    let query = ListQuery {
        after: args.after,
        before: args.before,
        from,
        until,
        provider_id: args.provider_id.clone(),
        event_type: args.event_type.clone(),
        order: args.asc.then_some(Order::OldestFirst),
        limit: i64::try_from(args.limit).ok(),
        ..search.clone()
    };

    let mut missing = args.limit();
    let mut remainder = Remainder::Nothing;
    let mut status: Option<Screen> = None;
    let mut pages = endpoint.event_pages(source, &query)?;
    while let Some(page) = pages.next().await? {
        drop(status.take());
        let count = page.len();
        let rows = page.into_iter().take(missing).map(|event| ListedEvent {
            source: source.to_owned(),
            event,
        });
        on_page(rows.collect())?;

        if count >= missing {
            if count > missing || pages.has_next() {
                remainder = Remainder::More;
            }
            break;
        }
        missing -= count;

        let position = |next: ListQuery| if args.asc { next.after } else { next.before };
        if let Some(number) = pages.next_query().and_then(position) {
            status = Some(Screen::showing(format!("searched to {source}/{number}")));
        }
    }

    drop(status);
    crate::output::note_unjudged(&pages.unjudged);
    Ok(remainder)
}
