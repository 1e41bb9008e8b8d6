//! What the list says when it has no rows, or fewer than the reader may expect.

use super::page::ListPage;
use super::query_bar::subscribe_link;
use super::tabs::ListSummary;
use super::view::ListView;
use crate::console::deliveries::retried::refresh_link;
use crate::console::parts::guide::test_command;
use crate::event_log::hint_samples::encoding_advice;
use crate::event_log::store::events::ListPosition;
use crate::events::search::hints::for_filter;
use crate::http::error::Error;
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::wording::{prose, sentence_case, time_ago};
use hooks_core::api::{SearchHint, Unjudged};
use hooks_core::config::SYSTEM_SOURCE;
use hooks_postgres::Connection;
use hooks_push_api::SubscriptionState;
use maud::{Html, html};

/// Explains why the list is empty, and what to do next. `next` is the address of the next page.
pub(super) fn message(view: &ListView<'_>, next: Option<&str>) -> Html {
    let address = &view.address;
    let mut provider_heads = view
        .heads
        .iter()
        .filter(|head| head.source != SYSTEM_SOURCE);
    let chosen_empty_source = provider_heads.clone().find(|head| {
        head.sequence == 0 && address.get(Param::Source) == Some(head.source.as_str())
    });
    let example = chosen_empty_source
        .or(provider_heads.next())
        .map_or("SOURCE", |head| head.source.as_str());

    let other_filters = address.without(&[Param::Tab, Param::Subscription]);
    let is_filtered = other_filters.is_filtered() && chosen_empty_source.is_none();

    html! { div.empty id="no-rows" {
        @if let Some(next) = next {
            h2 { "No events match in this period" }
            p { "Older ones may. " a id="search-on" href=(next) { "Continue the search" } }
        } @else if is_filtered {
            h2 { "No events match" }
            p { a href=(ListAddress::PATH) { "Clear filters" } }
            @if view.tab == Tab::Failures { (forwarder_note(view)) }
        } @else if view.tab == Tab::All {
            h2 { "No events yet" }
            @match &view.selected_subscription {
                Some(chosen) => p { "Each new event for " (chosen.settings.name) " appears here." },
                None if view.heads.is_empty() && !view.context.caller.is_admin() => p {
                    "You don’t have access to any source yet. Ask an administrator."
                },
                None => p { "Send a test event: " code { (test_command(view.context, example)) } },
            }
        } @else {
            (empty_tab(view))
        }
    } }
}

/// Like [`message`], for the Failures tab. That tab is also empty while retried deliveries are
/// still being sent, which must not look as if they had succeeded.
pub(super) fn failures_message(
    view: &ListView<'_>,
    summary: &ListSummary,
    next: Option<&str>,
) -> Html {
    let count = summary.without_result();
    if count.is_zero() || next.is_some() {
        return message(view, next);
    }

    let mut subscriptions = view.scope(&view.filter).subscriptions.iter();
    let is_sending =
        subscriptions.any(|one| one.state == SubscriptionState::Active && one.open > 0);
    let is_one = count.number == 1 && !count.may_be_more;

    html! { div.empty id="no-rows" data-awaited[is_sending && !view.has_search()] {
        h2 {
            (sentence_case(&count.text()))
            @if is_one { " delivery has" } @else { " deliveries have" } " no result yet"
        }
        @if summary.retry_outcome.is_some() {
            p { "Any that fail again will appear here." }
        } @else {
            p {
                "Any that fail will move here from "
                a href=(view.tab_path(Tab::Waiting)) { "Waiting" } "."
                (refresh_link(view.context, &view.address))
            }
        }
    } }
}

fn empty_tab(view: &ListView<'_>) -> Html {
    if view.subscriptions.is_empty() && view.selected_subscription.is_none() {
        return html! {
            h2 { "No deliveries yet" }
            p {
                "They appear when a source has a subscription. "
                @if view.context.caller.is_admin() {
                    a href="/subscriptions/new" { "New subscription" }
                }
            }
            @if view.tab == Tab::Failures { (forwarder_note(view)) }
        };
    }

    let chosen = view.selected_subscription.as_ref();
    let name = chosen.map(|one| &one.settings.name);

    html! { @match view.tab {
        Tab::Failures => {
            @if let Some(name) = name {
                h2 { (name) " has no failures" }
                p { "None of its deliveries is retrying or was given up." }
            } @else {
                h2 { "No subscription has failures" }
                p { "No delivery is retrying or was given up." }
            }
            (forwarder_note(view))
        },
        Tab::Waiting => {
            h2 { "Nothing is waiting" @if let Some(name) = name { " for " (name) } }
            p { "Events appear here when a subscription is paused or falls behind." }
        },
        _ => {
            h2 { "No events in this tab" }
            p { a href=(view.tab_path(Tab::All)) { "Show all events" } }
        },
    } }
}

/// Says where to find failed forward results. They aren't deliveries, so the Failures tab doesn't
/// list them.
fn forwarder_note(view: &ListView<'_>) -> Html {
    html! { p {
        "Failures on your laptop aren’t listed here. To see one, open its event in "
        a href=(view.tab_path(Tab::All)) { "All" } "."
    } }
}

/// Says how far back a search got, if it stopped before the page was full.
pub(super) fn searched_back_to(end: Option<&ListPosition>) -> Html {
    html! { @if let Some(end) = end { p.hint.advice id="searched-to" { "Searched back to " (time_ago(end.at)) "." } } }
}

/// Names the events on which the search can't decide.
pub(super) fn unjudged(events: &Unjudged) -> Html {
    html! { @if !events.is_empty() { p.note id="unjudged" {
        "Left out, because the search cannot read the body: "
        @for (index, name) in events.names().iter().enumerate() {
            @if index > 0 { ", " }
            a href={ "/events/" (name) } { (name) }
        }
        @if events.is_full() { ", and maybe more" }
        "."
    } } }
}

/// Reads hints on why a search found nothing. Returns none unless `is_empty` is true.
pub(super) async fn hints(
    view: &ListView<'_>,
    db: &Connection,
    is_empty: bool,
) -> Result<Vec<SearchHint>, Error> {
    let search = view.filter.search.query();
    if search.is_empty() || !is_empty {
        return Ok(Vec::new());
    }

    let mut hints = for_filter(&view.filter, db, &view.visible).await?;
    // Don't suggest the words as a phrase, because `phrase.rs` has already tried that search.
    hints.retain(|hint| hint.search.is_none() || hint.search != search.as_phrase());
    Ok(hints)
}

/// Says why a search has found nothing, or less than the user may expect.
pub(super) fn search_advice(view: &ListView<'_>, page: &ListPage) -> Html {
    let search = view.filter.search.query();
    if search.is_empty() {
        return html! {};
    }
    let is_empty = page.times.is_empty();

    html! {
        @for hint in &page.hints { p.note {
            (prose(&hint.message))
            @if let Some(search) = &hint.search {
                " " a href=(view.path_with(Param::Search, Some(search))) { "Try this search" }
            }
        } }
        @if is_empty { (general_advice(view)) }
        p.hint.advice { (subscribe_link(view)) }
    }
}

fn general_advice(view: &ListView<'_>) -> Html {
    let schemes = &view.context.state.schemes;
    let heads = view.listed_heads();
    let advice_on_encoding = heads
        .iter()
        .find_map(|head| encoding_advice(schemes, &head.source));
    // With a single source, the search hints already include the advice about encoded values.
    let has_several_sources = view.selected_subscription.is_none() && heads.len() > 1;

    html! { p.hint.advice {
        "A search finds whole words, and an address or id is one word. To compare a field, use " code { "FIELD=VALUE" } " or "
        code { "headers.NAME=VALUE" } ", and for a part of one, " code { "FIELD*=TEXT" }
        "."
        @if view.context.caller.is_admin() {
            " To find a text anywhere, run " code { "hooksctl events list --containing TEXT" } "."
        }
        @if has_several_sources && let Some(advice) = advice_on_encoding { " " (prose(advice)) }
    } }
}
