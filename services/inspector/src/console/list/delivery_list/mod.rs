//! The tabs Failures and Waiting, in which each row is one event for one subscription.

mod paging;
mod permissions;
mod row;
mod toolbar;

pub(super) use paging::{read_failures, read_waiting};
pub(super) use row::OpenRow;

use super::causes::Causes;
use super::count::NewestUndelivered;
use super::empty;
use super::page::{ListPage, PAGE_ROWS};
use super::query_bar::hidden_fields;
use super::tabs::ListSummary;
use super::view::ListView;
use crate::console::deliveries::retried::{RETRIED, path_with_outcome};
use crate::event_log::store::events::ListPosition;
use crate::events::undelivered::UndeliveredEntries;
use crate::ui::icons::icon;
use crate::ui::list_address::{Param, Tab};
use hooks_inspector_api::push::Delivery;
use maud::{Html, html};
use permissions::can_select;
use toolbar::Toolbar;

/// One page of deliveries.
pub(super) struct DeliveryList {
    pub page: ListPage,
    entries: UndeliveredEntries,
    /// The deliveries of the entries. An event that its subscription hasn't reached has no delivery
    /// yet.
    deliveries: Vec<Delivery>,
}

/// Renders the form with the rows.
pub(super) fn render(
    view: &ListView<'_>,
    list: &DeliveryList,
    newest: &NewestUndelivered,
    causes: &Causes,
    summary: &ListSummary,
    open: Option<&ListPosition>,
) -> Html {
    let DeliveryList {
        page,
        entries,
        deliveries,
    } = list;
    let items = &entries.items;
    let next = page.next.as_deref();
    let toolbar = match view.tab {
        Tab::Failures => Toolbar::of_failures(view, newest, causes),
        _ => Toolbar::of_waiting(view, newest),
    };

    let has_selectable = deliveries.iter().any(|delivery| can_select(view, delivery));

    // `autocomplete` is off, because after Back a browser would restore the ticks by their
    // position, although the rows may have moved.
    html! {
        form.listing.picking id="deliveries" autocomplete="off" method="get"
            action="/deliveries/retry"
        {
            (hidden_fields(&view.address))
            @if !items.is_empty() || next.is_some() { (toolbar.render(view, has_selectable)) }
            div.rows id="rows" {
                ol { @for entry in items { (row::render(view, entry, deliveries, &page.titles, open)) } }
                @if items.is_empty() { @match view.tab {
                    Tab::Failures => (empty::failures_message(view, summary, next)),
                    _ => (empty::message(view, next)),
                } }
                @if items.len() < PAGE_ROWS { (empty::searched_back_to(entries.end.as_ref())) }
                @if view.tab != Tab::Failures { (link_to_retries(view, newest)) }
                @if items.is_empty() { (empty::search_advice(view, page)) }
                @else { p.hint.advice {
                    "To export or replay events, see "
                    a.link href=(view.tab_path(Tab::Undelivered)) { "all undelivered events" } "."
                } }
                (refresh_link(view))
            }
        }
    }
}

/// Retries are part of the backlog too, so the Waiting tab says where retries are listed.
fn link_to_retries(view: &ListView<'_>, newest: &NewestUndelivered) -> Html {
    let has_retries = newest.failed.items.iter().any(|entry| entry.is_retrying);

    html! { @if has_retries { p.hint.advice {
        "Deliveries that are retrying are listed under "
        a.link href=(view.tab_path(Tab::Failures)) { "Failures" } "."
    } } }
}

/// `counts.js` shows this link when the list changes while its rows must stay in place.
fn refresh_link(view: &ListView<'_>) -> Html {
    let list = view.requested.without(&[Param::Recipient]);
    let path = path_with_outcome(&list, view.context.query.get(RETRIED));
    html! {
        a.button.primary.outdated id="live-more" href=(path) hidden {
            (icon("retry")) "This list has changed. Refresh it"
        }
    }
}
