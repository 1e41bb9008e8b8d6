//! The tabs Failures and Waiting, whose rows are one event for one subscription.

use super::causes::Causes;
use super::count::{Count, Undelivered};
use super::empty;
use super::event_list::select_all;
use super::page::{ListPage, PAGE_ROWS};
use super::tabs::Summary;
use super::view::View;
use crate::console::deliveries::delivery::is_shown_by_event;
use crate::console::deliveries::retried::{RETRIED, path_with_outcome};
use crate::console::parts::outcome::short_response;
use crate::console::parts::rows::{Row, RowResult, facts_of, row_id};
use crate::event_log::store::events::ListPosition;
use crate::event_log::titles::Titles;
use crate::events::EventFilter;
use crate::events::api::{cursor_key, parse_cursor_key};
use crate::events::undelivered::{Entries, Entry, FailedCursor, Part};
use crate::http::error::Error;
use crate::http::{RequestContext, paging};
use crate::push::rights::may_change;
use crate::push::store::deliveries::{by_ids, ids_by_event};
use crate::push::subscriptions;
use crate::ui::confirm;
use crate::ui::icons::icon;
use crate::ui::layout::csrf_token;
use crate::ui::links::event_path;
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::wording::counted;
use crate::ui::wording::{Tone, time_until};
use hooks_core::db::Connection;
use hooks_core::event::delivery::{DeliveryState, SubscriptionId};
use hooks_inspector_api::push::{Delivery, Subscription};
use hooks_push_api::SubscriptionState;
use maud::{Markup, html};
use time::OffsetDateTime;

/// One page of deliveries.
pub(super) struct DeliveryList {
    pub page: ListPage,
    entries: Entries,
    /// The deliveries of the entries. Events of a backlog have none yet.
    deliveries: Vec<Delivery>,
}

/// Reads the requested page of the tab Failures.
pub(super) async fn failed(
    view: &View<'_>,
    db: &Connection,
    newest: &Undelivered,
    causes: &Causes,
) -> Result<DeliveryList, Error> {
    let cursor = FailedCursor::parse(view.requested.get(Param::Cursor))?;
    let (mut entries, mut next_part) = if cursor.part == Part::default() {
        (newest.failed.clone(), newest.next_part.clone())
    } else {
        view.scope(&view.filter).failed(db, &cursor.part).await?
    };

    if causes.chosen().is_some() {
        entries = causes.narrow(&newest.failed);
        // Only the first part has its causes read.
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

/// Reads the requested page of the tab Waiting.
pub(super) async fn pending(
    view: &View<'_>,
    db: &Connection,
    newest: &Undelivered,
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

/// Reads what the rows of these entries show.
async fn read_rows(
    view: &View<'_>,
    db: &Connection,
    entries: Entries,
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

/// What the line above the rows says while none is ticked, and its buttons for all of them.
struct Head {
    words: Markup,
    buttons: Markup,
    /// A remark below the rows.
    remark: Markup,
}

/// Whether the bulk statements can select what the tab lists. They know no events.
fn can_act_on_all(view: &View<'_>) -> bool {
    view.context.caller.is_operator() && !view.has_search()
}

fn failed_head(view: &View<'_>, newest: &Undelivered, causes: &Causes) -> Head {
    let entries = causes.narrow(&newest.failed);
    let count = newest.count_failed(&entries);
    let retrying = entries
        .items
        .iter()
        .filter(|entry| entry.is_retrying)
        .count() as i64;
    let given_up = count.number - retrying;
    let part = |number| Count { number, ..count };

    let words = html! { b {
        @if view.has_search() || count.number == 0 { "Failures" } @else {
            @if retrying > 0 { (part(retrying)) " retrying" }
            @if retrying > 0 && given_up > 0 { ", " }
            @if given_up > 0 { (part(given_up)) " given up" }
        }
    } };

    // A retry leaves out what waits for an inactive subscription, and what the caller may not
    // change. Only the confirmation knows that number.
    let is_inactive = |id: &SubscriptionId| {
        let mut subscriptions = view.chosen.iter().chain(&view.subscriptions);
        subscriptions.any(|one| one.id == *id && one.state != SubscriptionState::Active)
    };
    let waits = |entry: &Entry| entry.is_retrying && is_inactive(&entry.subscription_id);
    let can_retry = !count.is_exact() || !entries.items.iter().all(waits);
    let takes_all =
        view.context.caller.is_admin() && count.is_exact() && !entries.items.iter().any(waits);

    let retry_all = html! {
        (icon("retry")) "Retry all" @if takes_all && entries.items.len() > 1 { " " (count) }
    };
    let buttons = html! { @if can_act_on_all(view) && !count.is_zero() {
        // Deliveries cannot be cancelled by their cause.
        @if causes.chosen().is_none() {
            (confirm::link(&view.address.at("/deliveries/cancel"), "Cancel all", "button"))
        }
        @if can_retry && causes.chosen().is_none_or(|chosen| chosen.group.cause.can_retry()) {
            (confirm::link(&view.address.at("/deliveries/retry"), retry_all, "button"))
        }
    } };
    Head {
        words,
        buttons,
        remark: html! {},
    }
}

fn pending_head(view: &View<'_>, newest: &Undelivered) -> Head {
    let count = Count::of(&newest.untried);
    let is_lagging = view.scope(&view.filter).lagging().next().is_some();

    let words = html! {
        @if view.has_search() || count.is_zero() { b { "Waiting" } } @else {
            b { (count) " waiting" }
            @if is_lagging { span.wide { " · and more that are not queued yet" } }
        }
    };
    let buttons = html! { @if can_act_on_all(view) && !count.is_zero() {
        (confirm::link(&view.address.at("/deliveries/cancel"), "Cancel queued", "button"))
    } };

    // These are part of the backlog too.
    let has_retries = newest.failed.items.iter().any(|entry| entry.is_retrying);
    let remark = html! { @if has_retries { p.hint.advice {
        "Deliveries that are retrying are listed under "
        a.link href=(view.tab_path(Tab::Failed)) { "Failures" } "."
    } } };
    Head {
        words,
        buttons,
        remark,
    }
}

/// Renders the form with the rows.
pub(super) fn render(
    view: &View<'_>,
    list: &DeliveryList,
    newest: &Undelivered,
    causes: &Causes,
    summary: &Summary,
    open: Option<&ListPosition>,
) -> Markup {
    let DeliveryList {
        page,
        entries,
        deliveries,
    } = list;
    let items = &entries.items;
    let next = page.next.as_deref();
    let head = match view.tab {
        Tab::Failed => failed_head(view, newest, causes),
        _ => pending_head(view, newest),
    };

    let has_selectable = deliveries
        .iter()
        .any(|delivery| is_selectable(view, delivery));

    // With `autocomplete`, Back would restore the ticks by position, although the rows have moved.
    html! {
        form.listing.picking id="deliveries" autocomplete="off" method="get"
            action="/deliveries/retry"
        {
            @for param in Param::FILTERS { @if let Some(value) = view.address.get(param) {
                input type="hidden" name=(param.name()) value=(value);
            } }
            @if !items.is_empty() || next.is_some() { (head_line(view, &head, has_selectable)) }
            div.rows id="rows" {
                ol { @for entry in items { (row(view, entry, deliveries, &page.titles, open)) } }
                @if items.is_empty() { @match view.tab {
                    Tab::Failed => (empty::failures_message(view, summary, next)),
                    _ => (empty::message(view, next)),
                } }
                @if items.len() < PAGE_ROWS { (empty::searched_back_to(entries.end.as_ref())) }
                (head.remark)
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

/// `counts.js` shows this link when the list changes while its rows must stay in place.
fn refresh_link(view: &View<'_>) -> Markup {
    let list = view.requested.without(&[Param::Recipient]);
    let path = path_with_outcome(&list, view.context.query.get(RETRIED));
    html! {
        a.button.primary.outdated id="live-more" href=(path) hidden {
            (icon("retry")) "This list has changed. Refresh it"
        }
    }
}

fn head_line(view: &View<'_>, head: &Head, has_selectable: bool) -> Markup {
    html! { div.rows-head.bulk {
        @if has_selectable { (select_all("")) }
        span.cut.unless-ticked id="total" { (head.words) }
        span.line.end.unless-ticked {
            (head.buttons)
            @if has_selectable && view.has_search() {
                span.hint { "Tick rows to retry or cancel them" }
            }
        }

        @if has_selectable {
            b.if-ticked data-ticked-count {}
            span.line.end.if-ticked {
                // As a field, the CSRF token would get into the address of the retry's confirmation.
                button formmethod="post" formaction=(view.address.at("/deliveries/cancel"))
                    name="csrf_token" value=(csrf_token(&view.context.caller)) { "Cancel selected" }
                button id="retry-selected" data-dialog { (icon("retry")) "Retry selected…" }
            }
        }
    } }
}

fn is_selectable(view: &View<'_>, delivery: &Delivery) -> bool {
    may_change(&view.context.caller, delivery)
        && matches!(
            delivery.state,
            DeliveryState::Failed | DeliveryState::Pending
        )
}

fn row(
    view: &View<'_>,
    entry: &Entry,
    deliveries: &[Delivery],
    titles: &Titles,
    open: Option<&ListPosition>,
) -> Markup {
    let context = view.context;
    let event = &entry.event;
    let mut subscriptions = view.chosen.iter().chain(&view.subscriptions);
    let Some(subscription) = subscriptions.find(|one| one.id == entry.subscription_id) else {
        return html! {};
    };
    let delivery = deliveries
        .iter()
        .find(|one| Some(&one.id) == entry.delivery_id.as_ref());

    let address = view.requested.with(Param::Recipient, &subscription.id);
    let href = match delivery {
        Some(delivery) if !is_shown_by_event(delivery, titles) => {
            address.at(&format!("/deliveries/{}", delivery.id))
        }
        _ => event_path(&event.source, event.sequence, &address.query().to_string()),
    };

    let name = &subscription.settings.name;
    let label = format!("{}/{} for {name}", event.source, event.sequence);
    let title = titles.get(&event.source, event.sequence);
    let is_recipient = view
        .requested
        .get(Param::Recipient)
        .is_none_or(|id| id == subscription.id.as_str());

    let row = Row {
        id: delivery_row_id(event, subscription),
        event,
        tick: delivery
            .filter(|delivery| is_selectable(view, delivery))
            .map(|delivery| (delivery.id.to_string(), label.clone())),
        href,
        tooltip: format!(
            "{label}, {}",
            counted(delivery.map_or(0, Delivery::history_length), "attempt")
        ),
        is_open: open == Some(event) && is_recipient,
        name: match title {
            Some(title) => title.name.clone(),
            None => format!("{}/{}, no longer stored", event.source, event.sequence),
        },
        facts: facts_of(title),
        recipient: view.chosen.is_none().then_some(name),
        result: result(view.tab, subscription, delivery),
    };
    row.render(&context.state.schemes)
}

fn delivery_row_id(event: &ListPosition, subscription: &Subscription) -> String {
    format!("{}-{}", row_id(event), subscription.id)
}

/// The row of the open delivery, with nothing but its result.
pub(super) struct OwnRow {
    tab: Tab,
    subscription: Subscription,
    delivery: Delivery,
}

impl OwnRow {
    /// An event of the backlog has no row. Takes its own connection.
    pub async fn read(
        context: &RequestContext,
        tab: Tab,
        event: &ListPosition,
    ) -> Result<Option<Self>, Error> {
        let db = context.connection().await?;
        let ids = ids_by_event(&db, &event.source, event.sequence).await?;
        let deliveries = by_ids(&db, &ids).await?;

        let address = ListAddress::of(&context.query);
        let recipient = address.get(Param::Recipient);
        let is_open = |delivery: &Delivery| recipient == Some(delivery.subscription_id.as_str());
        let Some(delivery) = deliveries.into_iter().find(is_open) else {
            return Ok(None);
        };
        let subscription = subscriptions::show(&db, &delivery.subscription_id).await?;

        Ok(Some(Self {
            tab,
            subscription,
            delivery,
        }))
    }

    pub fn render(&self, context: &RequestContext) -> Markup {
        let event = &ListPosition::of_delivery(&self.delivery);
        let row = Row {
            id: delivery_row_id(event, &self.subscription),
            event,
            tick: None,
            href: String::new(),
            tooltip: String::new(),
            is_open: false,
            name: String::new(),
            facts: &[],
            recipient: None,
            result: result(self.tab, &self.subscription, Some(&self.delivery)),
        };
        row.render(&context.state.schemes)
    }
}

/// The whole tab has one colour, so its rows say their state in plain words.
fn result(listed_in: Tab, subscription: &Subscription, delivery: Option<&Delivery>) -> RowResult {
    // A row stays in its list for a while after its delivery has ended.
    let (tab, tone) = match (delivery.map(|delivery| delivery.state), listed_in) {
        (Some(DeliveryState::Delivered), _) => (Tab::Delivered, Tone::Good),
        (Some(DeliveryState::Cancelled), _) => (Tab::Cancelled, Tone::Idle),
        (Some(DeliveryState::Failed), _) | (_, Tab::Failed) => (Tab::Failed, Tone::Bad),
        _ => (Tab::Pending, Tone::Busy),
    };
    let response = delivery
        .filter(|_| tab == Tab::Failed)
        .and_then(|delivery| {
            short_response(
                delivery.last_status,
                delivery.last_outcome,
                delivery.last_error_kind,
            )
        });

    let state = match (delivery.map(|delivery| delivery.state), tab) {
        (Some(DeliveryState::Failed), _) => "Given up",
        (_, Tab::Failed) => "Retrying",
        _ => tab.name(),
    };

    RowResult {
        icon: (tone.icon(), tone.class()),
        state: state.to_owned(),
        words: Some(html! {
            @if let Some(response) = &response { span.cut { (response) } }
            span { @if response.is_some() { " · " } (next_step(subscription, delivery)) }
        }),
        class: "",
    }
}

/// What happens next to a delivery, or to an event of the backlog.
fn next_step(subscription: &Subscription, delivery: Option<&Delivery>) -> Markup {
    let is_active = subscription.state == SubscriptionState::Active;
    let Some(delivery) = delivery else {
        return html! {
            @if is_active { "not queued yet" } @else { (subscription.state) }
            @if subscription.settings.r#where.is_some() { ", if it matches" }
        };
    };

    html! { @match (delivery.state, delivery.next_attempt_at) {
        (DeliveryState::Failed, _) => "given up",
        (DeliveryState::Processing, _) => "sending",
        // It has ended since the list was read.
        (DeliveryState::Delivered | DeliveryState::Cancelled, _) => (delivery.state),
        _ if !is_active => (subscription.state),
        (_, None) => "waits for its key",
        (_, Some(due)) if delivery.history_length() > 0 && due.0 <= OffsetDateTime::now_utc() => "retrying",
        (_, Some(due)) if delivery.history_length() > 0 => { "retry " (time_until(due.0)) },
        (_, Some(due)) => { "due " (time_until(due.0)) },
    } }
}
