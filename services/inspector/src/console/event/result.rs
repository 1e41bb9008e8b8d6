//! The result of an event: who has it, who does not and why, and a button that sends it again.

use super::detail_data::EventData;
use super::event_tab::EventTab;
use super::forwarder;
use crate::console::parts::guide::forward_command;
use crate::console::parts::outcome::{ResultCard, buttons, card, resume_hint};
use crate::console::subscriptions::status::blocker;
use crate::http::{RequestContext, encode};
use crate::push::status::StatusDetails;
use crate::ui::confirm;
use crate::ui::icons::styled_icon;
use crate::ui::layout::csrf;
use crate::ui::links::{event_path, new_subscription_path};
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::wording::counted;
use crate::ui::wording::{Tone, prose, took};
use hooks_core::event::Event;
use hooks_core::event::delivery::{DeliveryState, SubscriptionId};
use hooks_filter::{Exclusion, UnreadableBody};
use hooks_inspector_api::push::{DeliveryDetail, DeliveryResult, Subscription};
use hooks_inspector_api::sources::Listener;
use hooks_push_api::SubscriptionState;
use maud::{Html, html};

/// The maximum number of cards that are shown at first. The others are collapsed.
const MAX_CARDS: usize = 2;
/// The maximum number of successful deliveries that get their own label. The rest appear as "3
/// more".
const MAX_CHIPS: usize = 5;
/// The maximum number of cards for subscriptions whose filter excludes the event. One more card
/// counts the rest.
const MAX_FILTERED: usize = 20;

/// Renders a card for each result that needs an explanation, and a chip (a small label) for each
/// plain success.
pub fn show(context: &RequestContext, data: &EventData) -> Html {
    // A success with an expired signature gets a card too, because the handler may have ignored the
    // event.
    let (delivered, needs_card): (Vec<_>, Vec<_>) = data.deliveries.iter().partition(|detail| {
        matches!(
            detail.result(),
            DeliveryResult::Delivered | DeliveryResult::ReplayCancelled
        )
    });

    let mut cards = subscription_cards(context, data, &needs_card);
    let has_recipients = !cards.is_empty() || !delivered.is_empty();
    if !has_recipients {
        cards = cards_without_deliveries(context, data);
    }
    let folded_cards = cards.split_off(cards.len().min(MAX_CARDS));

    html! {
        (forwarder::results(context, data))
        @for card in &cards { (card) }
        @if !folded_cards.is_empty() { details {
            summary { (folded_cards.len()) " more" }
            @for card in &folded_cards { (card) }
        } }
        (chips(context, data, &delivered, has_recipients))
    }
}

fn chips(
    context: &RequestContext,
    data: &EventData,
    delivered: &[&DeliveryDetail],
    has_recipients: bool,
) -> Html {
    let path = EventTab::Deliveries.path(context, data);
    let (named, others) = delivered.split_at(delivered.len().min(MAX_CHIPS));
    // Without recipients, each exclusion gets its own card, so no chip has to count them.
    let excluded = if has_recipients {
        data.exclusions.len()
    } else {
        0
    };

    html! { @if !delivered.is_empty() || excluded > 0 { ul.results aria-label="Results" {
        @for detail in named { li { a href=(path) {
            (styled_icon("check", "good"))
            span.sr { "Delivered to " }
            span.cut { (detail.delivery.subscription_name) } " "
            span.quiet { (success_note(detail)) }
        } } }
        @if !others.is_empty() {
            li { a href=(path) { (styled_icon("check", "good")) (others.len()) " more" } }
        }
        @if excluded > 0 {
            li { a href=(path) {
                (styled_icon("idle", "quiet")) "Filtered out "
                span.quiet { "by " (counted(excluded as i64, "subscription")) }
            } }
        }
    } } }
}

/// The note in a success's chip: the request's duration, or the number of attempts if there were
/// several.
fn success_note(detail: &DeliveryDetail) -> String {
    let delivery = &detail.delivery;
    if delivery.delivered_before_cancel {
        return "replay cancelled".to_owned();
    }
    if delivery.history_length() > 1 {
        return counted(delivery.history_length(), "attempt");
    }
    detail
        .last_attempt()
        .map(|attempt| took(attempt.duration_ms))
        .unwrap_or_default()
}

/// One card for each subscription without a plain success. The subscription by which the event list
/// is filtered comes first, and the others follow by urgency.
fn subscription_cards(
    context: &RequestContext,
    data: &EventData,
    needs_card: &[&DeliveryDetail],
) -> Vec<ResultCard> {
    let list = ListAddress::of(&context.query);
    let recipient = list.get(Param::Recipient).or(list.get(Param::Subscription));
    let rank = |id: &SubscriptionId, urgency: u8| (recipient != Some(id.as_str()), urgency);

    let mut cards = Vec::new();
    for detail in needs_card {
        let urgency = match detail.result() {
            DeliveryResult::Failed => 0,
            DeliveryResult::Cancelled | DeliveryResult::Replaced(_) => 4,
            _ => 1,
        };
        cards.push((
            rank(&detail.delivery.subscription_id, urgency),
            MissingReason::Delivery(detail),
        ));
    }
    for (subscription, status) in &data.pending_subscriptions {
        cards.push((
            rank(&subscription.id, 2),
            MissingReason::Backlog(subscription, status),
        ));
    }
    for subscription in &data.skipping_subscriptions {
        cards.push((
            rank(&subscription.id, 3),
            MissingReason::Skipped(subscription),
        ));
    }
    for (subscription, reason) in &data.unreadable_for {
        cards.push((
            rank(&subscription.id, 1),
            MissingReason::Unreadable(subscription, *reason),
        ));
    }
    cards.sort_by_key(|(rank, _)| *rank);

    let cards = cards
        .into_iter()
        .enumerate()
        .map(|(index, (_, reason))| match reason {
            // The retry in the first card is the main button of the page.
            MissingReason::Delivery(detail) => delivery_card(context, data, detail, index == 0),
            MissingReason::Backlog(subscription, status) => {
                pending_card(context, subscription, status)
            }
            MissingReason::Skipped(subscription) => skipped_card(context, data, subscription),
            MissingReason::Unreadable(subscription, reason) => {
                unreadable_card(context, data, subscription, reason)
            }
        });
    cards.collect()
}

/// Why a subscription lacks an event.
enum MissingReason<'a> {
    Delivery(&'a DeliveryDetail),
    Backlog(&'a Subscription, &'a StatusDetails),
    Skipped(&'a Subscription),
    Unreadable(&'a Subscription, UnreadableBody),
}

/// The card of a delivery. If a user has cancelled it, the card offers a replay.
fn delivery_card(
    context: &RequestContext,
    data: &EventData,
    detail: &DeliveryDetail,
    is_first: bool,
) -> ResultCard {
    let delivery = &detail.delivery;
    let is_automatic = delivery.cancelled_by_script || delivery.replaced_by.is_some();

    let buttons = if delivery.state == DeliveryState::Cancelled && !is_automatic {
        offer_replay(context, data, &delivery.subscription_id)
    } else {
        buttons(context, detail, is_first)
    };
    card(detail).with_buttons(buttons)
}

fn pending_card(
    context: &RequestContext,
    subscription: &Subscription,
    status: &StatusDetails,
) -> ResultCard {
    let is_active = subscription.state == SubscriptionState::Active;
    let hint = html! { @if context.caller.is_operator() && !is_active { (resume_hint(context)) } };

    let title = html! { "Waiting for " (subscription_link(subscription)) };
    let text = html! { (prose(&status.message)) (blocker(subscription, &status.activity)) };
    ResultCard::new(Tone::Busy, title, text).with_buttons(hint)
}

fn subscription_link(subscription: &Subscription) -> Html {
    html! {
        a href=(format!("/subscriptions/{}", subscription.id)) { (subscription.settings.name) }
    }
}

/// The cards of an event that no subscription gets: its listeners, and why nothing is pushed.
fn cards_without_deliveries(context: &RequestContext, data: &EventData) -> Vec<ResultCard> {
    // If the caller has a forward result, cards for other listeners would only distract from it.
    // The timeline still shows those listeners.
    let mut cards = Vec::new();
    if !data.forward_results.has_own() {
        let listeners = data.listeners_without_report();
        cards.extend(listeners.map(|listener| listener_card(listener, &data.event)));
    }

    if data.listeners.is_empty() && data.forward_results.results.is_empty() && data.had_listener {
        let title = html! { "A listener was connected at that time" };
        let text =
            html! { "It has disconnected. The relay does not record which events it received." };
        cards.push(ResultCard::new(Tone::Idle, title, text));
    }

    // Don't suggest a subscription to a developer who only forwards events to their laptop.
    let is_only_forwarded = data.subscriptions.is_empty() && data.forward_results.has_own();
    if data.exclusions.is_empty() && !is_only_forwarded {
        cards.push(no_receivers(context, data));
    }
    cards.extend(exclusion_cards(data));
    cards
}

fn skipped_card(
    context: &RequestContext,
    data: &EventData,
    subscription: &Subscription,
) -> ResultCard {
    let title = html! { "Not sent to " (subscription_link(subscription)) };
    let text = html! { "It was cancelled with the backlog." };
    ResultCard::new(Tone::Idle, title, text).with_buttons(offer_replay(
        context,
        data,
        &subscription.id,
    ))
}

fn unreadable_card(
    context: &RequestContext,
    data: &EventData,
    subscription: &Subscription,
    reason: UnreadableBody,
) -> ResultCard {
    let title = html! { "Not sent to " (subscription_link(subscription)) };
    let text = html! {
        "Its filter cannot read the body: " (reason) ". "
        "If this receiver may have the event, an administrator can replay it and ignore the filter."
    };

    let button =
        html! { @if context.caller.is_admin() { (replay_plan_link(data, &subscription.id)) } };
    ResultCard::new(Tone::Warning, title, text).with_buttons(button)
}

/// The button for the page that asks before the event is replayed to a subscription.
fn replay_plan_link(data: &EventData, id: &SubscriptionId) -> Html {
    let event = format!("{}/{}", encode(&data.event.source), data.event.sequence);
    let plan = format!("/events/replay?id={event}&{}={id}", Param::Recipient.name());
    confirm::link(&plan, "Replay", "button")
}

/// The button that sends a cancelled event after all, if the subscription would still accept it.
fn offer_replay(context: &RequestContext, data: &EventData, id: &SubscriptionId) -> Html {
    let subscription = data
        .subscriptions
        .iter()
        .find(|subscription| subscription.id == *id);
    let Some(subscription) = subscription else {
        return html! {};
    };
    if !context.caller.is_operator() || data.excluding_ids.contains(id) {
        return html! {};
    }

    // With `debounce`, a replay can deliver older state after newer state, so the button leads to
    // the confirmation page, which warns about that.
    if subscription.settings.debounce.is_some() {
        return replay_plan_link(data, id);
    }

    let here = event_path(&data.event.source, data.event.sequence, "");
    let list = ListAddress::of(&context.query);

    html! { form.inline method="post" action=(format!("{here}/replay?{}", list.query())) {
        (csrf(&context.caller))
        input type="hidden" name="to" value=(id);
        button { "Replay" }
    } }
}

/// Says whether a connected listener has received the event. The relay doesn't know whether the
/// listener's application accepted it.
fn listener_card(listener: &Listener, event: &Event) -> ResultCard {
    let name = forwarder::listener_name(listener).unwrap_or("A listener");

    match listener.events_until(event.sequence) {
        ..=0 if listener.since.0 > event.received_at => ResultCard::new(
            Tone::Idle,
            html! { (name) " has passed this event" },
            html! { "It connected later, and received the event unless it started at a newer one." },
        ),
        ..=0 => {
            let name = forwarder::listener_name(listener).unwrap_or("a listener");
            ResultCard::new(Tone::Idle, html! { "Sent to " (name) }, html! {})
        }
        1 => ResultCard::new(Tone::Busy, html! { (name) " receives it next" }, html! {}),
        behind => ResultCard::new(
            Tone::Busy,
            html! { (name) " is " (behind) " events behind" },
            html! {},
        ),
    }
}

/// Renders the subscriptions whose filter excludes the event, for the Deliveries tab. Empty if the
/// event has no recipients, because [`show`] then renders these cards itself.
pub fn exclusions(data: &EventData) -> Html {
    let has_recipients = !data.deliveries.is_empty()
        || !data.pending_subscriptions.is_empty()
        || !data.skipping_subscriptions.is_empty()
        || !data.unreadable_for.is_empty();

    html! { @if has_recipients { div.excluded { @for card in exclusion_cards(data) { (card) } } } }
}

fn exclusion_cards(data: &EventData) -> Vec<ResultCard> {
    let mut cards = Vec::new();
    for (subscription, exclusion) in data.exclusions.iter().take(MAX_FILTERED) {
        cards.push(exclusion_card(subscription, exclusion));
    }

    let unnamed_count = data.exclusions.len() - cards.len();
    if unnamed_count > 0 {
        let others = counted(unnamed_count as i64, "other subscription");
        let title = html! { "Does not match the current filters of " (others) };
        cards.push(ResultCard::new(Tone::Idle, title, html! {}));
    }
    cards
}

fn exclusion_card(subscription: &Subscription, exclusion: &Exclusion) -> ResultCard {
    let title = html! { "Does not match the current filter of " (subscription_link(subscription)) };
    let text = html! {
        @if let Some(reason) = exclusion.unreadable {
            "The filter cannot read the body: " (reason) "."
        } @else {
            "Excluded by " code { (exclusion) }
        }
    };
    ResultCard::new(Tone::Idle, title, text)
}

fn no_receivers(context: &RequestContext, data: &EventData) -> ResultCard {
    let source = &data.event.source;
    let has_filter = data
        .subscriptions
        .iter()
        .any(|subscription| subscription.settings.r#where.is_some());

    if !data.subscriptions.is_empty() {
        let verb = if has_filter { "matched" } else { "existed" };
        let title = html! { "No subscription " (verb) " when it arrived" };
        return ResultCard::new(Tone::Idle, title, html! { "Replay it to send it now." });
    }

    let text = html! { @if data.listeners.is_empty() && data.forward_results.results.is_empty() && !data.had_listener {
        "The event is stored, and listeners can read it. To get events while you develop: "
        code { (forward_command(source)) }
    } };
    let button = html! { @if context.caller.is_admin() {
        a.button href=(new_subscription_path(source)) { "New subscription" }
    } };
    ResultCard::new(
        Tone::Idle,
        html! { "No subscription for this source" },
        text,
    )
    .with_buttons(button)
}
