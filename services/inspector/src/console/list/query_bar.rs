//! The bar above the list: the search box, the filters, and the buttons that act on all matching
//! events. Each filter is a *chip*, a small button that opens a menu.

use super::count::{NewestUndelivered, Received};
use super::page::ListPage;
use super::view::ListView;
use crate::console::parts::group_name::NamedGroup;
use crate::console::parts::source_tile::source_tile;
use crate::events::search::{Search, completion};
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::ui::fields::{text, timestamp_field};
use crate::ui::icons::{icon, styled_icon};
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::wording::{dated_time, grouped, short_time};
use hooks_inspector_api::push::Subscription;
use hooks_inspector_api::quantity::noun;
use hooks_postgres::Connection;
use maud::{Html, ToHtml, html};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

/// The maximum number of subscriptions in the Subscription menu. Choosing a source narrows the
/// menu.
const MAX_SUBSCRIPTIONS: usize = 200;
/// The maximum number of event types in the Type menu. Users can enter any other type.
const MAX_TYPES: usize = 12;

/// The choices of the Period menu: the value of the parameter `last`, and its label.
const PERIODS: [(&str, &str); 4] = [
    ("15m", "Last 15 minutes"),
    ("1h", "Last hour"),
    ("24h", "Last 24 hours"),
    ("7d", "Last 7 days"),
];

/// What the menus of the filters offer.
pub(super) struct FilterMenus {
    /// How many events each source received in the chosen period, where that is known.
    received: Option<Received>,
    types: Vec<String>,
}

impl FilterMenus {
    pub async fn read(
        view: &ListView<'_>,
        db: &Connection,
        page: &ListPage,
        received: Option<Received>,
    ) -> Result<Self, Error> {
        let types = common_types(view, db, page).await?;
        Ok(Self { received, types })
    }
}

/// Renders the bar above events or deliveries. `cause` is the group of failures that the list is
/// limited to.
pub(super) fn show(
    view: &ListView<'_>,
    menus: &FilterMenus,
    undelivered: &NewestUndelivered,
    cause: Option<&NamedGroup>,
    page: &ListPage,
) -> Html {
    let chips = html! {
        (source_chip(view, ListAddress::PATH, menus.received.as_ref()))
        (type_chip(view, &menus.types))
        (subscription_chip(view, undelivered))
        @if let Some(cause) = cause {
            div.chip.set {
                p.cut title=(cause.label()) { span { "Cause" } " " (cause.label()) }
                (remove_link("Cause", &view.path_with(Param::Cause, None)))
            }
        }
        (period_chip(view))
    };

    // The tabs Failures and Waiting get no stream of new events. They stay current by polling,
    // which would cost too much during a search.
    let stays_current = view.tab.lists_events() || !view.has_search();
    let buttons = html! {
        @if stays_current {
            button.large id="live-state" type="button" aria-pressed="true" data-script hidden {
                span.pulse {} span { "Live" }
            }
        }
        (actions(view, page, "button large wide"))
    };
    bar(&view.address, chips, buttons)
}

/// The bar above the rejected requests, which can only be filtered by source.
pub(super) fn for_rejected(view: &ListView<'_>) -> Html {
    bar(
        &view.address,
        source_chip(view, "/rejected", None),
        html! {},
    )
}

/// The bar for an invalid filter. It keeps what the user typed, so that they can correct it.
pub(super) fn for_invalid_filter(context: &RequestContext) -> Html {
    let clear = html! { a.button.large href=(ListAddress::PATH) { "Clear filters" } };
    bar(&ListAddress::filters_of(&context.query), html! {}, clear)
}

/// Renders the search box, the chips and the buttons. `search.js` adds completions to the box.
fn bar(address: &ListAddress, chips: Html, buttons: Html) -> Html {
    html! { div.query id="query" {
        div.search {
            (icon("search"))
            form method="get" action=(ListAddress::PATH) role="search" {
                input type="search" name=(Param::Search.name())
                    value=(address.get(Param::Search).unwrap_or_default())
                    aria-label="Search events"
                    placeholder="Search for a word or an id, or a field: data.object.currency=eur";
                (hidden_fields(&address.without(&[Param::Search])))
            }
            div.chips { (chips) }
        }
        (buttons)
    } }
}

/// The links that export or replay the listed events. Both actions select events, so they aren't
/// offered in the tabs whose rows are deliveries.
pub(super) fn actions(view: &ListView<'_>, page: &ListPage, class: &str) -> Html {
    let is_filtered = view.address.is_filtered();
    let is_empty = page.times.is_empty() && page.is_whole_list();

    // The tab Cancelled also lists events that `debounce` or a script skipped on purpose. "Replay
    // all" would leave those out, so it isn't offered if the list may have any.
    let skips_events = |subscription: &Subscription| {
        subscription.settings.debounce.is_some() || subscription.settings.transform.is_some()
    };
    let may_list_skipped = view.tab == Tab::Cancelled
        && view
            .scope(&view.filter)
            .subscriptions
            .iter()
            .any(skips_events);

    html! { @if view.tab.lists_events() {
        @if view.context.caller.is_operator() && is_filtered && !is_empty && !may_list_skipped {
            a class=(class) href=(view.address.at("/events/replay")) data-dialog {
                (icon("retry")) "Replay all…"
            }
        }
        a class=(class) href=(view.address.at("/events/export")) download
            title="Download the events that match, as JSON lines"
        {
            (icon("download")) "Export"
        }
    } }
}

/// A link with which administrators can create a subscription whose filter is the current search.
pub(super) fn subscribe_link(view: &ListView<'_>) -> Html {
    let text = view.address.get(Param::Search).unwrap_or_default();
    let is_filter = Search::parse(text).is_ok_and(|search| search.is_filter());
    let source = view.address.only(&[Param::Source]);
    let query = source.query().with("where", Some(text));

    html! { @if is_filter && view.context.caller.is_admin() {
        a.link href={ "/subscriptions/new?" (query) } { "Use as subscription filter" }
    } }
}

/// The filters of `address` as hidden fields, so that submitting a form keeps them.
pub(super) fn hidden_fields(address: &ListAddress) -> Html {
    html! { @for param in Param::FILTERS {
        @if let Some(value) = address.get(param) {
            input type="hidden" name=(param.name()) value=(value);
        }
    } }
}

/// Renders a filter with its menu. If the filter is set, the chip shows its `value` and a link to
/// `cleared`, the address of the list without this filter.
fn chip(label: &str, value: Option<impl ToHtml>, cleared: &str, menu: Html) -> Html {
    html! { @match value {
        Some(value) => div.chip.set {
            details.menu.right name="filter" { summary { span { (label) } " " (value) } div { (menu) } }
            (remove_link(label, cleared))
        },
        None => details.menu.right name="filter" {
            summary.chip { (label) (styled_icon("down", "small")) }
            div { (menu) }
        },
    } }
}

fn remove_link(label: &str, href: &str) -> Html {
    html! { a href=(href) aria-label={ "Remove the filter " (label) } { (styled_icon("x", "small")) } }
}

/// One entry of a chip's menu.
fn choice(href: &str, is_chosen: bool, content: Html) -> Html {
    html! { a href=(href) aria-current=[is_chosen.then_some("true")] { (content) } }
}

fn source_chip(view: &ListView<'_>, path: &str, received: Option<&Received>) -> Html {
    let chosen = view.address.get(Param::Source);
    let link = |source| view.address.with_optional(Param::Source, source).at(path);

    let menu = html! { @for head in &view.heads {
        @let name = head.source.as_str();
        (choice(&link(Some(name)), chosen == Some(name), html! {
            (source_tile(&view.context.state.schemes, name))
            span.cut { (name) }
            @if let Some(received) = received { " " span.end.hint.num { (received.of_source(name)) } }
        }))
    } };
    chip("Source", chosen, &link(None), menu)
}

/// The most frequent types among the newest events of the chosen source, or else of the page.
async fn common_types(
    view: &ListView<'_>,
    db: &Connection,
    page: &ListPage,
) -> Result<Vec<String>, Error> {
    let subscribed_source = view
        .selected_subscription
        .as_ref()
        .map(|chosen| &chosen.source);
    let source = view.filter.source.as_ref().or(subscribed_source);
    let types: Vec<String> = match source.filter(|source| view.visible.covers(source)) {
        Some(source) => {
            let events = completion::recent(db, std::slice::from_ref(source)).await?;
            events
                .into_iter()
                .filter_map(|event| event.event_type)
                .collect()
        }
        None => page.titles.types().map(str::to_owned).collect(),
    };

    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for name in types {
        *counts.entry(name).or_default() += 1;
    }

    let mut names: Vec<String> = counts.keys().cloned().collect();
    names.sort_by_key(|name| Reverse(counts[name]));
    names.truncate(MAX_TYPES);
    names.sort();
    Ok(names)
}

fn type_chip(view: &ListView<'_>, types: &[String]) -> Html {
    let chosen = view.address.get(Param::Type);

    let menu = html! {
        @for name in types {
            (choice(&view.path_with(Param::Type, Some(name)), chosen == Some(name), html! { span.cut { (name) } }))
        }
        @if !types.is_empty() { hr; }
        form method="get" action=(ListAddress::PATH) {
            (hidden_fields(&view.address.without(&[Param::Type])))
            (text(view.context, Param::Type.name(), "Type or pattern", "invoice.*"))
            button { "Show" }
        }
    };
    chip("Type", chosen, &view.path_with(Param::Type, None), menu)
}

/// The chip that chooses among the listed sources' subscriptions. Empty if there are none.
fn subscription_chip(view: &ListView<'_>, undelivered: &NewestUndelivered) -> Html {
    let chosen_source = view.filter.source.as_ref();
    let offered: Vec<_> = view
        .subscriptions
        .iter()
        .filter(|subscription| view.visible.covers(&subscription.source))
        .filter(|subscription| chosen_source.is_none_or(|name| *name == subscription.source))
        .collect();
    if offered.is_empty() && view.selected_subscription.is_none() {
        return html! {};
    }

    let mut failed_counts = HashMap::new();
    if !view.has_search() {
        for entry in &undelivered.failed.items {
            *failed_counts.entry(&entry.subscription_id).or_insert(0) += 1;
        }
    }
    let more = if undelivered.next_part.is_some() {
        "+"
    } else {
        ""
    };

    let others = view.address.without(&[Param::Cause]);
    let link = |id| others.with_optional(Param::Subscription, id).path();
    let menu = html! {
        @for subscription in offered.iter().take(MAX_SUBSCRIPTIONS) {
            @let id = &subscription.id;
            (choice(&link(Some(id)), view.filter.subscription.as_ref() == Some(id), html! {
                span.cut { (subscription.settings.name) }
                @if let Some(count) = failed_counts.get(id) {
                    " " span.end.hint.num { (grouped(*count)) (more) " " (noun(*count, "failure")) }
                }
            }))
        }
        @if offered.len() > MAX_SUBSCRIPTIONS {
            p.hint { "Only the first " (MAX_SUBSCRIPTIONS) " are listed. Choose a source to see others." }
        }
        @if let Some(chosen) = &view.selected_subscription {
            hr;
            a href={ "/subscriptions/" (chosen.id) } { span.cut { "Open " (chosen.settings.name) } }
        }
    };

    let name = view
        .selected_subscription
        .as_ref()
        .map(|chosen| &chosen.settings.name);
    chip("Subscription", name, &link(None), menu)
}

fn period_chip(view: &ListView<'_>) -> Html {
    let last = view.address.get(Param::Last);
    let preset = PERIODS.iter().find(|(value, _)| last == Some(value));
    let value = match (preset, view.filter.from, view.filter.until) {
        (_, None, None) => None,
        (Some((_, name)), _, None) => Some(html! { (name) }),
        (_, Some(from), None) => Some(html! { (short_time(from)) " to now" }),
        (_, None, Some(until)) => Some(html! { "before " (short_time(until)) }),
        (_, Some(from), Some(until)) => {
            Some(html! { (dated_time(from)) " to " (dated_time(until)) })
        }
    };

    let menu = html! {
        @for (value, name) in PERIODS {
            (choice(&view.path_with_period(&[(Param::Last, value)]), last == Some(value), html! { (name) }))
        }
        (choice(&view.path_with_period(&[]), !view.has_period(), html! { "All stored events" }))
        hr;
        form method="get" action=(ListAddress::PATH) {
            (hidden_fields(&view.address.without(&Param::PERIOD)))
            (timestamp_field(view.context, Param::From.name(), "From"))
            (timestamp_field(view.context, Param::Until.name(), "To"))
            button { "Show" }
        }
    };
    chip("Period", value, &view.path_with_period(&[]), menu)
}
