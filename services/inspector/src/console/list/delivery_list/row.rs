//! Renders one row of the Failures or Waiting tab.

use super::permissions::can_select;
use crate::console::deliveries::delivery::is_shown_by_event;
use crate::console::list::view::ListView;
use crate::console::parts::outcome::short_response;
use crate::console::parts::rows::{Row, RowResult, facts_of, row_id};
use crate::event_log::store::events::ListPosition;
use crate::event_log::titles::Titles;
use crate::events::undelivered::UndeliveredEntry;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::push::store::deliveries::{by_ids, ids_by_event};
use crate::push::subscriptions;
use crate::ui::links::event_path;
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::wording::{Tone, counted, time_until};
use hooks_core::event::delivery::DeliveryState;
use hooks_inspector_api::push::{Delivery, StateWord, Subscription, WaitsFor};
use hooks_push_api::SubscriptionState;
use maud::{Html, html};
use time::OffsetDateTime;

/// Renders the row of an entry. `open` is the event that is shown beside the list.
pub fn render(
    view: &ListView<'_>,
    entry: &UndeliveredEntry,
    deliveries: &[Delivery],
    titles: &Titles,
    open: Option<&ListPosition>,
) -> Html {
    let context = view.context;
    let event = &entry.event;
    let mut subscriptions = view.selected_subscription.iter().chain(&view.subscriptions);
    let Some(subscription) =
        subscriptions.find(|subscription| subscription.id == entry.subscription_id)
    else {
        return html! {};
    };
    let delivery = deliveries
        .iter()
        .find(|delivery| Some(&delivery.id) == entry.delivery_id.as_ref());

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
        checkbox: delivery
            .filter(|delivery| can_select(view, delivery))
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
        is_erased: false,
        recipient: view.selected_subscription.is_none().then_some(name),
        result: result(view.tab, subscription, delivery),
    };
    row.render(&context.state.schemes)
}

fn delivery_row_id(event: &ListPosition, subscription: &Subscription) -> String {
    format!("{}-{}", row_id(event), subscription.id)
}

/// The row of the delivery that is open beside the list. It has only the result, which is all that
/// a browser needs to update a list that it already shows.
pub(in crate::console::list) struct OpenRow {
    tab: Tab,
    subscription: Subscription,
    delivery: Delivery,
}

impl OpenRow {
    /// Reads the row on a connection of its own. Returns None if the event has no delivery yet.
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

    pub fn render(&self, context: &RequestContext) -> Html {
        let event = &ListPosition::of_delivery(&self.delivery);
        let row = Row {
            id: delivery_row_id(event, &self.subscription),
            event,
            checkbox: None,
            href: String::new(),
            tooltip: String::new(),
            is_open: false,
            name: String::new(),
            facts: &[],
            is_erased: false,
            recipient: None,
            result: result(self.tab, &self.subscription, Some(&self.delivery)),
        };
        row.render(&context.state.schemes)
    }
}

/// The result column of a row: the delivery's state, its last response, and what happens next.
fn result(listed_in: Tab, subscription: &Subscription, delivery: Option<&Delivery>) -> RowResult {
    // A row stays in its list for a while after its delivery has ended.
    let (tab, tone) = match (delivery.map(|delivery| delivery.state), listed_in) {
        (Some(DeliveryState::Delivered), _) => (Tab::Delivered, Tone::Good),
        (Some(DeliveryState::Cancelled), _) => (Tab::Cancelled, Tone::Idle),
        (Some(DeliveryState::Failed), _) | (_, Tab::Failures) => (Tab::Failures, Tone::Bad),
        _ => (Tab::Waiting, Tone::Busy),
    };
    let response = delivery
        .filter(|_| tab == Tab::Failures)
        .and_then(|delivery| {
            short_response(
                delivery.last_status,
                delivery.last_outcome,
                delivery.last_error_kind,
            )
        });

    let state = match (delivery.map(|delivery| delivery.state), tab) {
        (Some(DeliveryState::Failed), _) => "Given up",
        (_, Tab::Failures) => "Retrying",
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
fn next_step(subscription: &Subscription, delivery: Option<&Delivery>) -> Html {
    let is_active = subscription.state == SubscriptionState::Active;
    let Some(delivery) = delivery else {
        return html! {
            @if is_active { "not queued yet" } @else { (subscription.state) }
            @if subscription.settings.r#where.is_some() { ", if it matches" }
        };
    };

    html! { @match delivery.waits_for() {
        None => (StateWord::from(delivery.state)),
        Some(WaitsFor::Subscription) => (delivery.subscription_state),
        Some(WaitsFor::EarlierEvents) => "waits for its key",
        Some(WaitsFor::Retry(due)) if due.0 <= OffsetDateTime::now_utc() => "retrying",
        Some(WaitsFor::Retry(due)) => { "retry " (time_until(due.0)) },
        Some(WaitsFor::FirstAttempt(due) | WaitsFor::NewerEvents(due)) => { "due " (time_until(due.0)) },
    } }
}
