//! The list of deliveries, and retrying or cancelling selected ones.

use super::{failures, outcome};
use crate::event_log::store::events::ListPosition;
use crate::event_log::titles::Titles;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response, encode};
use crate::push::api::deliveries::page as read_page;
use crate::push::api::subscriptions::visible;
use crate::push::cause::Cause;
use crate::push::rights::may_change;
use crate::sources::visible_sources;
use crate::ui::fields::paging as paging_links;
use crate::ui::layout::{csrf, has_list, page, tabs};
use crate::ui::links::DELIVERY_LIST;
use crate::ui::list_controls::{STATES, choose, periods, select_all, select_all_label};
use crate::ui::words::{count, time_ago};
use hooks_core::api::Page;
use hooks_core::db::Connection;
use hooks_core::event::delivery::DeliveryState;
use hooks_inspector_api::push::{Delivery, DeliveryQuery, MAX_COUNTED, Subscription};
use hooks_push_api::SubscriptionState;
use maud::{Markup, html};
use std::cmp::Reverse;

const PAGE_SIZE: i64 = 50;
const FILTERS: [&str; 7] = [
    "subscription",
    "source",
    "state",
    "cause",
    "last",
    "from",
    "until",
];

/// One page of a list.
struct DeliveryList {
    /// Its filters and its cursor.
    query: Pairs,
    cause: Option<Cause>,
    rows: Vec<Delivery>,
    titles: Titles,
    next: Option<String>,
}

impl DeliveryList {
    async fn read(context: &RequestContext, query: Pairs) -> Result<Self, Error> {
        let cause: Option<Cause> = query.value("cause")?;
        let page_query = DeliveryQuery {
            limit: Some(PAGE_SIZE),
            ..query.deserialize()?
        };
        let Page {
            items: mut rows,
            next,
        } = read_page(context, page_query, cause).await?;

        // Deliveries of the same moment have no order, but events do.
        rows.sort_by_key(|delivery| Reverse((delivery.received_at, delivery.sequence)));
        let titles = titles(context, &*context.connection().await?, &rows).await?;

        Ok(Self {
            query,
            cause,
            rows,
            titles,
            next,
        })
    }
}

pub async fn list(context: RequestContext) -> Result<Response, Error> {
    let sources = visible_sources(
        &*context.connection().await?,
        &context.caller.visible_sources(),
    )
    .await?;
    let subscriptions = visible(&context, None).await?;
    let list = DeliveryList::read(&context, context.query.only(&DELIVERY_LIST)).await?;

    let empty_hint = if subscriptions.is_empty() {
        EmptyHint::AddSubscription
    } else {
        EmptyHint::AwaitEvents
    };
    let content = html! {
        (filters(&context, choices(&context, &subscriptions, &sources)))
        (bulk_actions(&context, &list, &subscriptions))
        (table(&context, &list, empty_hint))
    };
    Ok(page(&context, "Deliveries", content))
}

/// The Deliveries tab of a subscription. Takes its own connection.
pub async fn of_subscription(
    context: &RequestContext,
    subscription: &Subscription,
) -> Result<Markup, Error> {
    let query = context
        .query
        .only(&DELIVERY_LIST)
        .with("subscription", Some(subscription.id.as_str()));
    let list = DeliveryList::read(context, Pairs::parse(&query)).await?;

    Ok(html! {
        (filters(context, html! {}))
        (bulk_actions(context, &list, std::slice::from_ref(subscription)))
        (table(context, &list, EmptyHint::AwaitEvents))
    })
}

/// Renders the list beside an open delivery.
///
/// If the browser shows the list already, it gets only a hidden row, from which it updates the
/// result.
pub async fn beside(context: &RequestContext, open: &Delivery) -> Result<Markup, Error> {
    if has_list(context) {
        return Ok(
            html! { table id="own-row" hidden { tbody { tr id=(open.id) {
                td.result { (outcome::delivery_summary(open)) }
            } } } },
        );
    }

    let list = DeliveryList::read(context, context.query.only(&DELIVERY_LIST)).await?;
    Ok(html! {
        section id="beside" aria-label="List of deliveries" {
            (states(context))
            @if let Some(cause) = list.cause { p.bulk { (cause_filter(context, cause)) } }
            div.card id="beside-rows" {
                table.events { tbody {
                    @for row in &list.rows { tr id=(row.id) { (cells(&list, row, Some(open))) } }
                    @if list.rows.is_empty() {
                        tr { td.none { (empty_message(context, &list, EmptyHint::AwaitEvents)) } }
                    }
                } }
                (paging_links(context, list.next.as_deref()))
            }
        }
    })
}

/// The address of the list that these parameters describe.
pub fn list_path(query: &Pairs) -> String {
    let prefix = query
        .get("subscription")
        .map(|id| format!("/push/{}", encode(id)))
        .unwrap_or_default();

    let query = query.only(&DELIVERY_LIST).with("subscription", None);
    format!("{prefix}/deliveries?{query}")
        .trim_end_matches('?')
        .to_owned()
}

/// The titles of the deliveries' events.
pub async fn titles(
    context: &RequestContext,
    db: &Connection,
    rows: &[Delivery],
) -> Result<Titles, Error> {
    let events: Vec<ListPosition> = rows
        .iter()
        .map(|row| ListPosition {
            at: row.received_at.0,
            source: row.source.clone(),
            sequence: row.sequence,
        })
        .collect();

    Titles::read(db, &context.state.schemes, &events).await
}

/// A link to a delivery that names its event: `invoice.paid · stripe/12`.
pub fn link(row: &Delivery, titles: &Titles) -> Markup {
    html! { a href=(format!("/deliveries/{}", row.id)) { (event_name(row, titles)) } }
}

fn event_name(row: &Delivery, titles: &Titles) -> Markup {
    html! { @match titles.get(&row.source, row.sequence) {
        Some(title) => { (title.name) span.fact { " · " (row.source) "/" (row.sequence) } },
        None => { (row.source) "/" (row.sequence) },
    } }
}

/// The address of this page with one filter changed.
fn with_filter(context: &RequestContext, name: &str, value: Option<&str>) -> String {
    let query = context.query.only(&FILTERS).with(name, value);
    format!("{}?{query}", context.incoming.path)
}

fn states(context: &RequestContext) -> Markup {
    let states = STATES.map(|(state, name)| {
        let is_current = context.query.get("state") == state;
        (with_filter(context, "state", state), name, is_current)
    });

    tabs(
        "State",
        states
            .iter()
            .map(|(path, name, is_current)| (path.as_str(), *name, *is_current)),
    )
}

fn cause_filter(context: &RequestContext, cause: Cause) -> Markup {
    html! {
        span { "Cause: " strong { (cause.label()) } } " "
        a href=(with_filter(context, "cause", None)) { "Clear" }
    }
}

fn choices(context: &RequestContext, subscriptions: &[Subscription], sources: &[String]) -> Markup {
    let mut names = vec![("", "All subscriptions")];
    for subscription in subscriptions {
        names.push((subscription.id.as_str(), &subscription.settings.name));
    }

    let mut source_names = vec![("", "All sources")];
    for name in sources {
        source_names.push((name, name));
    }

    html! {
        (choose(context, "/deliveries", &FILTERS, "subscription", "Subscription", &names))
        (choose(context, "/deliveries", &FILTERS, "source", "Source", &source_names))
    }
}

fn filters(context: &RequestContext, choices: Markup) -> Markup {
    let active = FILTERS
        .iter()
        .filter(|name| context.query.has(name))
        .count();

    html! {
        button.filters type="button" popovertarget="filters" {
            "Filters" @if active > 0 { " (" (active) ")" }
        }
        div.filters id="filters" popover {
            (states(context)) (choices) (periods(context, &context.incoming.path, &FILTERS))
        }
    }
}

fn bulk_actions(
    context: &RequestContext,
    list: &DeliveryList,
    subscriptions: &[Subscription],
) -> Markup {
    let query = list.query.only(&FILTERS);
    let only_id = query.get("subscription");
    let only_source = query.get("source");
    let mut affected = subscriptions
        .iter()
        .filter(|subscription| only_id.is_none_or(|id| id == subscription.id.as_str()))
        .filter(|subscription| only_source.is_none_or(|name| name == subscription.source));

    let is_operator = context.caller.is_operator();
    let Some(cause) = list.cause else {
        let failed: i64 = affected.map(|subscription| subscription.failed).sum();
        let has_matches = !list.rows.is_empty() || list.next.is_some();
        return html! { @if is_operator && has_matches { (bulk_link(&query, failed)) } };
    };

    let is_partial =
        affected.any(|subscription| subscription.failed.max(subscription.open) >= MAX_COUNTED);
    let is_active = list
        .rows
        .iter()
        .any(|row| row.subscription_state == SubscriptionState::Active);

    html! {
        p.bulk {
            (cause_filter(context, cause))
            @if is_operator && is_active && cause.can_retry() {
                " " a.button href=(format!("/deliveries/retry?{query}")) {
                    "Retry all that match this filter"
                }
            }
        }
        @if is_partial { (failures::limit_note()) }
    }
}

/// Leads to a preview of the actions on everything that the filter matches.
fn bulk_link(query: &Pairs, failed: i64) -> Markup {
    let has_period = ["last", "from", "until"].iter().any(|name| query.has(name));
    // Without a period, the number is known.
    let total = if has_period {
        String::new()
    } else {
        format!(" {}", count(failed, MAX_COUNTED))
    };
    let retry_failed = format!("/deliveries/retry?{}", query.with("state", Some("failed")));

    // Deliveries cannot be cancelled by their cause.
    let can_cancel = !query.has("cause")
        && match query.get("state") {
            Some("failed") => failed > 0,
            state => state == Some("pending"),
        };

    html! { p.bulk { @match query.get("state") {
        None | Some("failed") if failed == 1 && !has_period => a.button href=(retry_failed) {
            "Retry the failed delivery"
        },
        Some("failed") if failed > 0 => a.button href=(format!("/deliveries/retry?{query}")) {
            "Retry all" (total) " that match this filter"
        },
        None if failed > 0 => a.button href=(retry_failed) {
            "Retry all" (total) " failed deliveries"
        },
        Some("pending") => {
            a.button href=(format!("/deliveries/retry?{query}")) {
                "Send all that match this filter now"
            }
        },
        _ => {},
    }
    @if can_cancel {
        " " a.button href=(format!("/deliveries/cancel?{query}")) {
            "Cancel all that match this filter"
        }
    } } }
}

/// Renders the cells of a row. `open` is the delivery that the page shows beside the list.
fn cells(list: &DeliveryList, row: &Delivery, open: Option<&Delivery>) -> Markup {
    let is_open = open.is_some_and(|open| open.id == row.id);
    let href = format!("/deliveries/{}?{}", row.id, list.query);

    html! {
        td.first { a href=(href.trim_end_matches('?')) aria-current=[is_open.then_some("page")] {
            (event_name(row, &list.titles))
        } }
        @if !list.query.has("subscription") { td.source { (row.subscription_name) } }
        td.result { (outcome::delivery_summary(row)) }
        td.num data-l="attempts" { (row.tries) }
        td.when { (time_ago(row.received_at)) }
    }
}

fn is_selectable(context: &RequestContext, row: &Delivery) -> bool {
    may_change(&context.caller, row)
        && matches!(row.state, DeliveryState::Failed | DeliveryState::Pending)
}

fn table(context: &RequestContext, list: &DeliveryList, empty_hint: EmptyHint) -> Markup {
    let rows = &list.rows;
    let subscription = list.query.get("subscription");
    let is_operator = context.caller.is_operator();
    let selectable_count = rows
        .iter()
        .filter(|row| is_selectable(context, row))
        .count();
    let resend_warning = rows
        .iter()
        .filter(|row| is_selectable(context, row))
        .find_map(Delivery::resend_warning);

    html! { form method="post" action="/deliveries/retry" {
        (csrf(&context.caller))
        @if let Some(id) = subscription { input type="hidden" name="subscription" value=(id); }

        div.card.scroll { table.rows.events {
            thead { tr {
                @if is_operator { (select_all()) }
                th { "Event" } @if subscription.is_none() { th { "Subscription" } }
                th { "Result" } th.num { "Attempts" } th { "Received" }
            } }
            tbody {
                @for row in rows { tr {
                    @if is_operator { td.pick { @if is_selectable(context, row) {
                        input type="checkbox" name="id" value=(row.id)
                            aria-label=(format!("Select {}/{}", row.source, row.sequence));
                    } } }
                    (cells(list, row, None))
                } }
                @if rows.is_empty() {
                    tr { td.none colspan="6" { (empty_message(context, list, empty_hint)) } }
                }
            }
        } }

        @if let Some(warning) = resend_warning { p.note.wait { (warning) } }
        div.below {
            @if selectable_count > 0 { div.buttons data-chosen="id" {
                button { "Retry selected" }
                button formaction="/deliveries/cancel" { "Cancel selected" }
                (select_all_label(selectable_count))
            } }
            (paging_links(context, list.next.as_deref()))
        }
    } }
}

/// What an empty list without filters suggests.
#[derive(Clone, Copy, PartialEq, Eq)]
enum EmptyHint {
    AddSubscription,
    AwaitEvents,
}

fn empty_message(context: &RequestContext, list: &DeliveryList, hint: EmptyHint) -> Markup {
    html! {
        @if list.next.is_some() { "No deliveries match in this period. Older ones may." }
        @else if FILTERS.iter().any(|name| context.query.has(name)) {
            "No deliveries match this filter. " a href=(context.incoming.path) { "Clear filters" }
        }
        @else if hint == EmptyHint::AddSubscription {
            "No deliveries yet. They appear when a source has a subscription. "
            @if context.caller.is_admin() { a href="/push?new" { "New subscription" } }
        } @else {
            "No deliveries yet. Each new event that matches a subscription appears here. "
            a href="/events" { "View events" }
        }
    }
}
