//! Finds deliveries by the name of their event or by their id.

use crate::args::event_name::EventName;
use crate::client::Inspector;
use crate::error::CommandError;
use crate::output::delivery::resume;
use crate::output::{hooksctl, printable, quoted, with_commands};
use anyhow::Result;
use hooks_inspector_api::Role;
use hooks_inspector_api::push::{Delivery, Subscription};
use hooks_push_api::SubscriptionState;

/// What the name of an event or the id of a delivery refers to.
pub enum DeliveryLookup {
    /// At least one delivery.
    Deliveries(Vec<Delivery>),
    /// The subscription has not reached the event yet, and sends it later.
    Backlog(EventName, Box<Subscription>),
}

/// Finds the delivery with this id (dlv_…), or the deliveries of an event such as demo/2.
///
/// `subscription` is a name or an id. If it is given, the event's other deliveries are left out.
pub(crate) async fn find(
    inspector: &Inspector,
    name: &str,
    subscription: Option<&str>,
) -> Result<DeliveryLookup> {
    if name.starts_with("dlv_") {
        let detail = inspector.delivery(&name.into()).await?;
        return Ok(DeliveryLookup::Deliveries(vec![detail.delivery]));
    }

    let event: EventName = name.parse().map_err(|_| {
        CommandError::usage(format!(
            "`{name}` is not a delivery: write its event, such as demo/2, or its id (dlv_…)"
        ))
    })?;

    let mut deliveries = inspector
        .event_detail(&event.source, event.sequence)
        .await?
        .deliveries;
    if let Some(subscription) = subscription {
        deliveries.retain(|delivery| {
            delivery.subscription_name == subscription
                || delivery.subscription_id.as_str() == subscription
        });
    }
    if !deliveries.is_empty() {
        return Ok(DeliveryLookup::Deliveries(deliveries));
    }

    for candidate in inspector.subscriptions(Some(&event.source)).await? {
        let is_selected = match subscription {
            Some(name) => candidate.settings.name == name || candidate.id.as_str() == name,
            None => true,
        };
        if is_selected && candidate.cursor < event.sequence {
            return Ok(DeliveryLookup::Backlog(event, Box::new(candidate)));
        }
    }

    Err(CommandError::not_found(explain_missing(&event, subscription)).into())
}

fn explain_missing(event: &EventName, subscription: Option<&str>) -> String {
    let deliver = hooksctl!(
        "replay {event} --subscription {}",
        quoted(subscription.unwrap_or("NAME"))
    )
    .needs(Role::Operator);

    match subscription {
        Some(name) => with_commands(
            &format!("{event} has no delivery to {}", printable(name)),
            &[("deliver it", &deliver)],
        ),
        None => with_commands(
            &format!("{event} has no deliveries"),
            &[
                ("list subscriptions", &hooksctl!("subscriptions list")),
                ("deliver it", &deliver),
            ],
        ),
    }
}

/// Says why a subscription has not reached the event yet, and which command helps.
pub fn explain_backlog(event: &EventName, subscription: &Subscription) -> String {
    let name = printable(&subscription.settings.name);
    let state = subscription.state;
    if state != SubscriptionState::Active {
        let message = format!("{event} is waiting for {name}, which is {state}");
        return with_commands(&message, &[("resume it", &resume(subscription))]);
    }

    let is_next = subscription.open == 0 && subscription.cursor + 1 == event.sequence;
    if is_next {
        let message = format!("{event} is waiting for {name}: no push-worker has taken it yet");
        return with_commands(&message, &[("check the relay", &hooksctl!("status"))]);
    }

    let message = format!("{event} is waiting for {name}: earlier events come first");
    let show = hooksctl!("subscriptions show {}", quoted(&name));
    with_commands(&message, &[("see what it waits for", &show)])
}
