//! The workspace: the only list of events, with room for one event beside it.
//!
//! Failed and Pending list one row for each event and subscription, and the other tabs list events.

mod causes;
mod count;
mod delivery_list;
mod empty;
mod event_list;
pub mod export;
pub(super) mod filter;
mod histogram;
pub mod live;
mod page;
mod phrase;
mod query_bar;
pub mod rejected;
mod tabs;
mod view;

use self::count::Undelivered;
use self::filter::parse_filter;
use self::page::{ListPage, PAGE_ROWS};
use self::view::View;
use crate::event_log::store::events::ListPosition;
use crate::events::EventFilter;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::sources::store::sources::heads;
use crate::ui::icons::styled_icon;
use crate::ui::layout::{full_page, notice};
use crate::ui::links::{event_path, parse_event_number};
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::words::{grouped, prose};
use maud::{Markup, html};

/// The event that is open beside the list.
#[derive(Debug)]
pub struct OpenEvent {
    pub position: ListPosition,
    pub title: String,
    pub pane: Markup,
}

pub async fn show(context: RequestContext) -> Result<Response, Error> {
    if let Some(path) = named_event(&context).await? {
        return Ok(Response::see_other(path));
    }
    if let Some(path) = phrase::better_search(&context).await? {
        return Ok(Response::see_other(path));
    }
    page(&context, None).await
}

/// The page of the event that the search names.
async fn named_event(context: &RequestContext) -> Result<Option<String>, Error> {
    let address = ListAddress::of(&context.query);
    let text = address.get(Param::Search).unwrap_or_default();
    let Some((source, sequence)) = parse_event_number(text) else {
        return Ok(None);
    };

    let heads = heads(&*context.reader().await?).await?;
    let exists = heads
        .iter()
        .any(|head| head.source == source && (1..=head.sequence).contains(&sequence));
    let is_visible = context.caller.visible_sources().covers(source);
    Ok((exists && is_visible).then(|| event_path(source, sequence, "")))
}

/// Renders the workspace, with or without an event.
pub async fn page(context: &RequestContext, open: Option<OpenEvent>) -> Result<Response, Error> {
    let position = open.as_ref().map(|open| &open.position);
    let list = match position {
        Some(position) if browser_has_list(context) => own_row(context, position).await?,
        _ => bar_and_list(context, position).await?,
    };

    let title = match &open {
        Some(open) => format!("{} · Events", open.title),
        None => "Events".to_owned(),
    };
    let main = html! { main.workspace.alone[open.is_none()] id="main" {
        h1.sr { "Events" }
        (list)
        @if let Some(open) = &open { (open.pane) }
    } };
    Ok(full_page(context, &title, main))
}

/// Whether the browser shows the list already. `workspace.js` then sends the header.
fn browser_has_list(context: &RequestContext) -> bool {
    context.incoming.is_background() || context.incoming.header("x-hooks-without-list").is_some()
}

/// A hidden list with the open row, from which the browser updates that row's result.
async fn own_row(context: &RequestContext, event: &ListPosition) -> Result<Markup, Error> {
    let address = ListAddress::of(&context.query);
    let (tab, filter) = match (address.tab(), parse_filter(context, &address, 1)) {
        (Some(tab), Ok(filter)) => (tab, filter),
        _ => (Tab::All, EventFilter::default()),
    };

    let row = if tab.lists_events() {
        event_list::own_row(context, &filter, event).await?
    } else {
        delivery_list::own_row(context, tab, event).await?
    };
    Ok(html! { ol id="own-row" hidden { (row) } })
}

/// Renders the search and the list. If a filter is invalid, the list says why instead.
async fn bar_and_list(
    context: &RequestContext,
    open: Option<&ListPosition>,
) -> Result<Markup, Error> {
    let address = ListAddress::filters_of(&context.query);
    // People act on these tabs, so they must not show an older state.
    let db = if address.lists_deliveries() {
        context.connection().await?
    } else {
        context.reader().await?
    };

    if let Err(error) = parse_filter(context, &address, PAGE_ROWS) {
        let view = View::read(context, &db, ListAddress::default()).await?;
        return Ok(html! {
            (query_bar::for_invalid_filter(context))
            section.list id="list" aria-label="Events" {
                (tabs::without_counts(&view))
                p.note.bad role="alert" { (prose(&error.to_string())) }
            }
        });
    }

    let view = View::read(context, &db, address).await?;
    let undelivered = Undelivered::read(&view, &db).await?;
    let causes = causes::Causes::read(&view, &db).await?;
    let page = match view.tab {
        Tab::Failed => delivery_list::failed(&view, &db, &undelivered, &causes, open).await?,
        Tab::Pending => delivery_list::pending(&view, &db, &undelivered, open).await?,
        _ => event_list::page(&view, &db, open).await?,
    };

    let summary = tabs::summary(&view, &db, &undelivered, &page).await?;
    let why = causes.card(&view, &db, &undelivered).await?;
    let bar = query_bar::show(&view, &db, &undelivered, &page).await?;

    Ok(html! {
        (bar)
        section.list id="list" aria-label="Events" {
            @if open.is_none() { (notice(context)) }
            (phrase::notice(&view))
            (summary.markup)
            (why)
            (page.listing)
            (foot(&view, &page, summary.total))
        }
    })
}

fn foot(view: &View<'_>, page: &ListPage, total: Option<count::Count>) -> Markup {
    let shown = grouped(page.times.len() as i64);

    html! { div.foot {
        span.keys data-script hidden { kbd { "J" } kbd { "K" } "Move" }
        span.keys data-script hidden { kbd { "X" } "Select" }
        @if view.tab == Tab::Failed && view.context.caller.is_operator() {
            span.keys data-script hidden { kbd { "T" } "Retry" }
        } @else {
            button.keys type="button" data-shortcuts data-script hidden { kbd { "?" } "All keys" }
        }
        (query_bar::actions(view, page, "link only-narrow"))

        span.end.num {
            @if let Some(total) = total && !page.times.is_empty() { (shown) " of " (total) }
        }
        @if !page.is_first { a.link href=(view.path()) { "Newest" } }
        @if let Some(next) = &page.next {
            a.link id="older" href=(next) rel="next" { "Older" (styled_icon("right", "small")) }
        } @else if page.is_first && view.tab == Tab::All {
            // `older-link.js` shows it once new events have pushed rows off this page.
            a.link id="older" href=(view.path()) hidden { "Older" (styled_icon("right", "small")) }
        }
    } }
}
