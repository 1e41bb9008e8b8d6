//! Finds deliveries by the name of their event or by their id.

use crate::args::event_name;
use crate::client::Inspector;
use crate::error::CommandError;
use crate::output::delivery::resume;
use crate::output::{hooksctl, printable, quoted, with_commands};
use anyhow::Result;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::Role;
use hooks_inspector_api::erasure::EventKey;
use hooks_inspector_api::events::{EventDetail, ExcludedSubscription, SearchQuery};
use hooks_inspector_api::push::{Delivery, Subscription};
use hooks_push_api::SubscriptionState;

/// The maximum number of filters to quote when explaining why an event has no delivery.
const MAX_QUOTED_FILTERS: usize = 5;
/// How many events with one id are read to see whether several sources have it.
const MAX_EVENTS: usize = 500;

/// What the name of an event or the id of a delivery refers to.
pub enum DeliveryLookup {
    /// At least one delivery.
    Deliveries(Vec<Delivery>),
    /// There is no delivery yet, because the subscription has not reached the event.
    Backlog(EventKey, Box<Subscription>),
}

/// Finds the delivery with this id (dlv_…), or the deliveries of an event, which is named like
/// demo/2 or by its id.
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

    let event = match event_name::parse(name) {
        Ok(event) => event,
        Err(_) => event_with_id(inspector, name).await?,
    };

    let is_selected = |id: &SubscriptionId, name: &str| {
        subscription.is_none_or(|wanted| wanted == name || wanted == id.as_str())
    };
    let EventDetail {
        mut deliveries,
        mut excluded,
        ..
    } = inspector
        .event_detail(&event.source, event.sequence)
        .await?;

    deliveries.retain(|one| is_selected(&one.subscription_id, &one.subscription_name));
    if !deliveries.is_empty() {
        return Ok(DeliveryLookup::Deliveries(deliveries));
    }

    // An event that might match needs attention more than one that doesn't.
    excluded.sort_by_key(|one| !one.unreadable);

    // Split the selected subscriptions into those whose filter excludes the event, and the others.
    excluded.retain(|one| is_selected(&one.subscription_id, &one.subscription_name));
    let mut others = inspector.subscriptions(Some(&event.source)).await?;
    others.retain(|one| {
        let is_excluded = excluded.iter().any(|other| other.subscription_id == one.id);
        is_selected(&one.id, &one.settings.name) && !is_excluded
    });

    if let Some(behind) = others.iter().find(|one| one.cursor < event.sequence) {
        return Ok(DeliveryLookup::Backlog(event, Box::new(behind.clone())));
    }

    let message = explain_missing(&event, subscription, &excluded, &others);
    Err(CommandError::not_found(message).into())
}

/// The newest event that has this id, from the relay or its provider.
async fn event_with_id(inspector: &Inspector, id: &str) -> Result<EventKey> {
    let query = SearchQuery {
        provider_id: Some(id.to_owned()),
        ..SearchQuery::default()
    };
    let mut events = Vec::new();
    if !id.is_empty() {
        (events, _) = inspector.search_events(&query)?.take(MAX_EVENTS).await?;
    }

    // The parameter also finds events of that type.
    events.retain(|event| event.event_id == id || event.provider_id == id);
    events.sort_by(|one, other| one.source.cmp(&other.source));
    events.dedup_by(|older, newest| older.source == newest.source);
    let newest = events.into_iter().map(|event| EventKey {
        source: event.source,
        sequence: event.sequence,
    });

    event_name::only_one(id, newest.collect())?.ok_or_else(|| {
        if id.starts_with("evt_") {
            let message = format!("no stored event has the id `{}`", printable(id));
            return CommandError::not_found(message).into();
        }

        let message = format!(
            "`{}` is not a delivery: write its event, such as demo/2, the id of a stored event, or \
             its own id (dlv_…)",
            printable(id)
        );
        CommandError::usage(message).into()
    })
}

/// Says why an event has no delivery, and suggests a `replay` command. If every subscription's
/// filter excludes the event, that command has `--ignore-filter`.
fn explain_missing(
    event: &EventKey,
    subscription: Option<&str>,
    excluded: &[ExcludedSubscription],
    others: &[Subscription],
) -> String {
    let mut message = match subscription {
        Some(name) => format!("{event} has no delivery to {}", printable(name)),
        None => format!("{event} has no deliveries"),
    };
    for one in excluded.iter().take(MAX_QUOTED_FILTERS) {
        let result = if one.unreadable {
            "cannot tell whether it matches, because"
        } else {
            "leaves it out:"
        };
        message += &format!(
            "\n  The filter of {} {result} {}",
            printable(&one.subscription_name),
            printable(&one.condition)
        );
    }

    let replay = |name: &str, options: &str| {
        let name = quoted(&printable(name));
        hooksctl!("replay {event} --subscription {name}{options}")
    };
    let (purpose, command) = match (others, excluded) {
        ([], []) => ("list subscriptions", hooksctl!("subscriptions list")),
        ([], [first, ..]) => (
            "deliver it anyway",
            replay(&first.subscription_name, " --ignore-filter").needs(Role::Admin),
        ),
        ([only], _) => (
            "deliver it",
            replay(&only.settings.name, "").needs(Role::Operator),
        ),
        _ => ("deliver it", replay("all", "").needs(Role::Operator)),
    };
    with_commands(&message, &[(purpose, &command)])
}

/// Says why a subscription has not reached the event yet, and which command helps.
pub fn explain_backlog(event: &EventKey, subscription: &Subscription) -> String {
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
