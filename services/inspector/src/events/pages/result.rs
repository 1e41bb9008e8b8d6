//! The result of an event: who has it, who does not and why, and a button that sends it again.

use super::detail_data::EventData;
use crate::http::{RequestContext, encode};
use crate::push::pages::outcome::{delivery_tone, line, line_with, resume_hint, tone};
use crate::push::pages::status::blocker;
use crate::push::status::Status;
use crate::ui::layout::{csrf, finding};
use crate::ui::links::{EVENT_FILTERS, event_path};
use crate::ui::phrases::counted;
use crate::ui::words::Tone;
use hooks_core::event::Event;
use hooks_core::event::delivery::{DeliveryState, SubscriptionId};
use hooks_filter::Exclusion;
use hooks_inspector_api::push::{DeliveryDetail, Subscription};
use hooks_inspector_api::sources::Listener;
use hooks_push_api::SubscriptionState;
use maud::{Markup, html};

/// How many lines are shown at first. The others are folded.
const MAX_LINES: usize = 4;
/// How many subscriptions whose filter excludes the event are named. The others are counted.
const MAX_FILTERED: usize = 20;

pub fn show(context: &RequestContext, data: &EventData) -> Markup {
    let mut lines = subscription_lines(context, data);
    if lines.is_empty() {
        lines = lines_without_deliveries(context, data);
    }
    lines.extend(exclusion_lines(data));

    let folded_lines = lines.split_off(lines.len().min(MAX_LINES));
    html! {
        ul.findings { @for line in &lines { (line) } }
        @if !folded_lines.is_empty() { details {
            summary { (folded_lines.len()) " more" }
            ul.findings { @for line in &folded_lines { (line) } }
        } }
    }
}

/// One line for each subscription that has or will have a delivery, the most urgent first.
fn subscription_lines(context: &RequestContext, data: &EventData) -> Vec<Markup> {
    let mut deliveries: Vec<&DeliveryDetail> = data.deliveries.iter().collect();
    deliveries.sort_by_key(|detail| match delivery_tone(&detail.delivery) {
        Tone::Bad => 0,
        Tone::Busy => 1,
        Tone::Idle => 2,
        _ => 3,
    });
    // The retry in the first line is the main button of the page.
    let mut lines: Vec<Markup> = deliveries
        .iter()
        .enumerate()
        .map(|(index, detail)| delivery_line(context, data, detail, index == 0))
        .collect();

    // Subscriptions without a delivery follow the failed and unfinished deliveries.
    let urgent_count = deliveries
        .iter()
        .filter(|detail| matches!(tone(detail.delivery.state), Tone::Bad | Tone::Busy))
        .count();
    let finished_lines = lines.split_off(urgent_count);
    for (subscription, status) in &data.pending_subscriptions {
        lines.push(pending_line(context, data, subscription, status));
    }
    for subscription in &data.skipping_subscriptions {
        lines.push(skipped_line(context, data, subscription));
    }
    lines.extend(finished_lines);
    lines
}

/// The line of a delivery. If a user has cancelled it, the line offers a replay.
fn delivery_line(
    context: &RequestContext,
    data: &EventData,
    detail: &DeliveryDetail,
    is_first: bool,
) -> Markup {
    let delivery = &detail.delivery;
    let is_automatic = delivery.cancelled_by_script || delivery.replaced_by.is_some();
    if delivery.state == DeliveryState::Cancelled && !is_automatic && !delivery.is_delivered() {
        let button = offer_replay(context, data, &delivery.subscription_id);
        return line_with(detail, button);
    }
    line(context, detail, is_first)
}

fn pending_line(
    context: &RequestContext,
    data: &EventData,
    subscription: &Subscription,
    status: &Status,
) -> Markup {
    let words = html! {
        strong { "Pending for " (subscription_link(subscription)) "." } " " (status.message)
        (blocker(subscription, &status.activity))
    };
    finding(Tone::Busy, words, send_now(context, data, subscription))
}

fn subscription_link(subscription: &Subscription) -> Markup {
    html! { a href=(format!("/push/{}", subscription.id)) { (subscription.settings.name) } }
}

/// The lines of an event that no subscription gets: its listeners, and why nothing is pushed.
fn lines_without_deliveries(context: &RequestContext, data: &EventData) -> Vec<Markup> {
    let mut lines: Vec<Markup> = data
        .listeners
        .iter()
        .map(|listener| listener_line(listener, &data.event))
        .collect();

    if lines.is_empty() && data.had_listener {
        let words = html! {
            strong { "A listener was connected at that time." }
            " It has disconnected. The relay does not record which events it received."
        };
        lines.push(finding(Tone::Idle, words, html! {}));
    }

    if data.exclusions.is_empty() {
        lines.push(no_receivers(context, data));
    }
    lines
}

/// The button that sends an event before its subscription reaches it, unless the subscription keeps
/// the order. An inactive subscription gets a hint to resume it instead.
fn send_now(context: &RequestContext, data: &EventData, subscription: &Subscription) -> Markup {
    let is_active = subscription.state == SubscriptionState::Active;

    html! {
        @if context.caller.is_operator() && !is_active { (resume_hint(context)) }
        @else if context.caller.is_admin() && !subscription.settings.keeps_order() {
            (replay_button(context, data, &subscription.id, "Send now"))
        }
    }
}

fn skipped_line(context: &RequestContext, data: &EventData, subscription: &Subscription) -> Markup {
    let words = html! {
        strong { "Not sent to " (subscription_link(subscription)) "." }
        " It was cancelled with the backlog."
    };
    finding(
        Tone::Idle,
        words,
        offer_replay(context, data, &subscription.id),
    )
}

/// The button that sends a cancelled event after all, if the subscription would still accept it.
fn offer_replay(context: &RequestContext, data: &EventData, id: &SubscriptionId) -> Markup {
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

    // The plan warns that this can send older state last.
    if subscription.settings.latest_only.is_some() {
        let event = format!("{}/{}", encode(&data.event.source), data.event.sequence);
        let plan = format!("/events/replay?id={event}&recipient={id}");
        return html! { a.button href=(plan) { "Replay…" } };
    }
    replay_button(context, data, id, "Replay")
}

fn replay_button(
    context: &RequestContext,
    data: &EventData,
    id: &SubscriptionId,
    label: &str,
) -> Markup {
    let here = event_path(&data.event.source, data.event.sequence, "");
    let query = context.query.only(&EVENT_FILTERS);

    html! { form.inline method="post" action=(format!("{here}/replay?{query}")) {
        (csrf(&context.caller))
        input type="hidden" name="to" value="subscription";
        input type="hidden" name="subscription" value=(id);
        button { (label) }
    } }
}

/// Whether a connected listener has received the event. Whether its application accepted the event
/// is not known.
fn listener_line(listener: &Listener, event: &Event) -> Markup {
    let name = listener.token_name.as_deref().unwrap_or("A listener");
    let events_behind = listener.events_until(event.sequence);

    let words = html! { @match events_behind {
        ..=0 if listener.since.0 > event.received_at => {
            strong { (name) " has passed this event." }
            " It connected later, and received the event unless it started at a newer one."
        },
        ..=0 => strong { "Sent to " (listener.token_name.as_deref().unwrap_or("a listener")) "." },
        1 => strong { (name) " receives it next." },
        _ => strong { (name) " is " (events_behind) " events behind." },
    } };
    let tone = if events_behind > 0 {
        Tone::Busy
    } else {
        Tone::Idle
    };
    finding(tone, words, html! {})
}

/// The subscriptions whose filter excludes the event.
fn exclusion_lines(data: &EventData) -> Vec<Markup> {
    let mut lines = Vec::new();
    for (subscription, exclusion) in data.exclusions.iter().take(MAX_FILTERED) {
        lines.push(exclusion_line(subscription, exclusion));
    }

    let unnamed_count = data.exclusions.len() - lines.len();
    if unnamed_count > 0 {
        let others = counted(unnamed_count as i64, "other subscription");
        let words = html! { "Does not match the current filters of " (others) "." };
        lines.push(finding(Tone::Idle, words, html! {}));
    }
    lines
}

fn exclusion_line(subscription: &Subscription, exclusion: &Exclusion) -> Markup {
    let words = html! {
        strong { "Does not match the current filter of " (subscription_link(subscription)) "." }
        @if let Some(reason) = exclusion.unreadable {
            " The filter cannot read the body: " (reason) "."
        } @else {
            " Excluded by " code { (exclusion) }
        }
    };
    finding(Tone::Idle, words, html! {})
}

fn no_receivers(context: &RequestContext, data: &EventData) -> Markup {
    let source = &data.event.source;
    let has_filter = data
        .subscriptions
        .iter()
        .any(|subscription| subscription.settings.r#where.is_some());

    let words = html! {
        @if data.subscriptions.is_empty() { strong { "No subscription for this source." } }
        @else if has_filter {
            strong { "No subscription matched when it arrived." } " Replay it to send it now."
        }
        @else { strong { "No subscription existed when it arrived." } " Replay it to send it now." }
        @if data.subscriptions.is_empty() && data.listeners.is_empty() && !data.had_listener {
            " The event is stored, and listeners can read it. To get events while you develop: "
            code { "hooksctl forward " (source) " --to http://localhost:3000/webhooks" }
        }
    };

    let actions = html! { @if context.caller.is_admin() && data.subscriptions.is_empty() {
        a.button href=(format!("/push?new=1&source={}", encode(source))) { "New subscription" }
    } };
    finding(Tone::Idle, words, actions)
}
