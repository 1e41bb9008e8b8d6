//! Reads one page of the Failures or Waiting tab, and works out where the next page begins.
//!
//! The newest entries of both tabs have already been read for the tabs' counts, so the first page
//! reuses them.

use super::DeliveryList;
use crate::console::list::causes::Causes;
use crate::console::list::count::NewestUndelivered;
use crate::console::list::empty;
use crate::console::list::page::{ListPage, PAGE_ROWS};
use crate::console::list::view::ListView;
use crate::event_log::titles::Titles;
use crate::events::EventFilter;
use crate::events::api::{cursor_key, parse_cursor_key};
use crate::events::undelivered::{FailedCursor, FailuresPart, UndeliveredEntries};
use crate::http::error::Error;
use crate::http::paging;
use crate::push::store::deliveries::by_ids;
use crate::ui::list_address::Param;
use hooks_postgres::Connection;

/// Reads the requested page of the Failures tab.
pub(in crate::console::list) async fn read_failures(
    view: &ListView<'_>,
    db: &Connection,
    newest: &NewestUndelivered,
    causes: &Causes,
) -> Result<DeliveryList, Error> {
    let cursor = FailedCursor::parse(view.requested.get(Param::Cursor))?;
    let (mut entries, mut next_part) = if cursor.part == FailuresPart::default() {
        (newest.failed.clone(), newest.next_part.clone())
    } else {
        view.scope(&view.filter).failed(db, &cursor.part).await?
    };

    if causes.chosen().is_some() {
        entries = causes.narrow(&newest.failed);
        // Causes are only known for the newest failures, so a list for one cause ends with those
        // failures.
        next_part = None;
    }

    if let Some(below) = &cursor.below {
        entries.items.retain(|entry| below.is_before(&entry.event));
    }
    let entries = entries.search(db, &view.filter).await?.first(PAGE_ROWS);

    let next = match &entries.end {
        Some(end) => Some(FailedCursor {
            below: Some(end.clone()),
            ..cursor
        }),
        None => next_part.map(|part| FailedCursor { part, below: None }),
    };
    read_rows(view, db, entries, next.map(|next| next.encode())).await
}

/// Reads the requested page of the Waiting tab.
pub(in crate::console::list) async fn read_waiting(
    view: &ListView<'_>,
    db: &Connection,
    newest: &NewestUndelivered,
) -> Result<DeliveryList, Error> {
    let below = parse_cursor_key(paging::decode(view.requested.get(Param::Cursor))?)?;
    let filter = EventFilter {
        below,
        ..view.filter.clone()
    };
    let scope = view.scope(&filter);

    let untried = match filter.below {
        Some(_) => scope.untried(db).await?,
        None => newest.untried.clone(),
    };
    let backlog = scope.backlog(db, PAGE_ROWS).await?;
    let entries = untried
        .search(db, &filter)
        .await?
        .merge(backlog)
        .first(PAGE_ROWS);

    let next = entries
        .end
        .as_ref()
        .map(|end| paging::encode(&cursor_key(end)));
    read_rows(view, db, entries, next).await
}

/// Reads the deliveries and event titles that the rows of these entries show.
async fn read_rows(
    view: &ListView<'_>,
    db: &Connection,
    entries: UndeliveredEntries,
    next_cursor: Option<String>,
) -> Result<DeliveryList, Error> {
    let items = &entries.items;
    let ids: Vec<_> = items
        .iter()
        .filter_map(|entry| entry.delivery_id.clone())
        .collect();
    let deliveries = by_ids(db, &ids).await?;

    let mut events: Vec<_> = items.iter().map(|entry| entry.event.clone()).collect();
    events.dedup();
    let titles = Titles::read(db, &view.context.state.schemes, &events).await?;

    let page = ListPage {
        titles,
        times: items.iter().map(|entry| entry.event.at).collect(),
        is_first: view.is_first_page(),
        next: next_cursor.map(|cursor| view.path_with(Param::Cursor, Some(&cursor))),
        hints: empty::hints(view, db, items.is_empty()).await?,
    };
    Ok(DeliveryList {
        page,
        entries,
        deliveries,
    })
}
