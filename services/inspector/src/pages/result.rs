//! The result of an event: who has it, who does not and why, and a button that sends it again.

use super::fields::button;
use super::layout::{csrf, finding};
use super::links::{EVENT_FILTERS, path_of};
use super::outcome::{response, tone};
use super::standing::blocker;
use super::story::Story;
use super::words::{Tone, took};
use crate::http::{Call, encode};
use crate::ops::push::deliveries::Detail;
use crate::ops::push::subscriptions::Subscription;
use crate::phrases::counted;
use crate::store::listeners::Listener;
use maud::{Markup, html};

/// More lines are folded.
const MAX_LINES: usize = 4;
/// Subscriptions that are named because their filter excludes the event.
const MAX_FILTERED: usize = 20;

pub fn show(call: &Call, story: &Story) -> Markup {
    let mut deliveries: Vec<&Detail> = story.deliveries.iter().collect();
    deliveries.sort_by_key(|detail| match tone(&detail.delivery.state) {
        Tone::Bad => 0,
        Tone::Busy => 1,
        Tone::Idle => 3,
        _ => 4,
    });
    let mut lines: Vec<Markup> =
        deliveries.iter().enumerate().map(|(at, detail)| line(call, detail, at == 0)).collect();
    let open = deliveries
        .iter()
        .filter(|detail| matches!(tone(&detail.delivery.state), Tone::Bad | Tone::Busy))
        .count();
    for (one, (standing, why)) in story.ahead.iter().rev() {
        let name = html! { a href=(format!("/push/{}", one.id)) { (one.settings.name) } };
        lines.insert(
            open,
            finding(
                Tone::Busy,
                html! { strong { "Pending for " (name) "." } " " (why) (blocker(one, standing)) },
                send_now(call, story, one),
            ),
        );
    }
    if lines.is_empty() {
        lines.extend(story.targeted_listeners().map(|one| listener(one, story.event.sequence)));
        if story.filtered.is_empty() {
            lines.push(nobody(call, story));
        }
    }
    lines.extend(filtered(story));
    let folded = lines.split_off(lines.len().min(MAX_LINES));
    html! {
        ul.findings { @for line in &lines { (line) } }
        @if !folded.is_empty() { details {
            summary { (folded.len()) " more" }
            ul.findings { @for line in &folded { (line) } }
        } }
    }
}

/// Sends an event that its subscription has not reached yet. Subscriptions that keep the order do not allow it.
fn send_now(call: &Call, story: &Story, one: &Subscription) -> Markup {
    let is_active = one.state == "active";
    let here = path_of(&story.event.source, story.event.sequence, "");
    let query = call.query.only(&EVENT_FILTERS);
    html! { @if call.who.is_admin() && !is_active { (paused()) } @else if call.who.is_admin() && !one.settings.ordered {
        form.inline method="post" action=(format!("{here}/replay?{query}")) {
            (csrf(&call.who))
            input type="hidden" name="to" value="subscription";
            input type="hidden" name="subscription" value=(one.id);
            input type="hidden" name="now" value="1";
            button { "Send now" }
        }
    } }
}

/// One delivery in words, with its buttons.
pub fn line(call: &Call, detail: &Detail, is_first: bool) -> Markup {
    let one = &detail.delivery;
    let name = html! { a href=(format!("/push/{}", one.subscription_id)) { (one.subscription_name) } };
    let said = response(one.last_status, one.last_outcome.as_deref(), one.last_error.as_deref());
    // The other reasons say it themselves.
    let said = said.filter(|_| one.failure.as_deref().is_none_or(|why| why == "exhausted"));
    let words = html! { @match one.state.as_str() {
        "delivered" => {
            strong { "Delivered to " (name) }
            @if let Some(last) = detail.attempt_history.iter().rfind(|attempt| attempt.outcome == "succeeded") {
                " in " (took(last.duration_ms))
            }
            "."
        }
        "cancelled" => { strong { "Not sent to " (name) "." } " " (detail.why) }
        "processing" => { strong { "Sending to " (name) "." } @if detail.why != "Sending." { " " (detail.why) } }
        state => {
            @if state == "failed" { strong { "Not delivered to " (name) "." } }
            @else if one.attempts > 0 && one.subscription_state == "active" { strong { "Retrying " (name) "." } }
            @else { strong { "Pending for " (name) "." } }
            @if let Some(said) = said { " It " (said) "." }
            " " (detail.why)
            @if let Some(id) = &detail.surroundings.blocked_by { " " a href=(format!("/deliveries/{id}")) { "See the delivery that blocks it" } "." }
            @if state == "failed" && one.subscription_state != "active" { " The subscription is " (one.subscription_state) "." }
        }
    } };
    finding(tone(&one.state), words, buttons(call, detail, is_first))
}

/// Replaces the button if the subscription is not active.
fn paused() -> Markup {
    html! { small { "Resume the subscription first." } button disabled { "Retry now" } }
}

/// Retry and cancel. The event's page keeps the filter of its list.
pub fn buttons(call: &Call, detail: &Detail, is_first: bool) -> Markup {
    let one = &detail.delivery;
    let from_event = call.incoming.path.starts_with("/events/");
    let query = call.query.only(&EVENT_FILTERS).with("back", from_event.then_some("event"));
    let action = |name: &str| format!("/deliveries/{}/{name}?{query}", one.id);
    let may = call.who.is_admin() && one.subscription_state != "deleted";
    let class = if is_first { "first" } else { "" };
    html! { @if may && matches!(one.state.as_str(), "failed" | "pending") {
        @if one.subscription_state == "active" { (button(call, &action("retry"), "Retry now", class, None)) }
        @else { (paused()) }
        @if one.state == "pending" { (button(call, &action("cancel"), "Cancel", "", Some("Cancel this delivery?"))) }
    } }
}

/// Whether a connected listener has received the event. Whether its application accepted the event is not known.
fn listener(one: &Listener, sequence: i64) -> Markup {
    let name = one.token_name.as_deref().unwrap_or("A listener");
    match one.events_until(sequence) {
        ..=0 => finding(
            Tone::Idle,
            html! { strong { "Sent to " (one.token_name.as_deref().unwrap_or("a listener")) "." } },
            html! {},
        ),
        1 => finding(Tone::Busy, html! { strong { (name) " receives it next." } }, html! {}),
        more => finding(Tone::Busy, html! { strong { (name) " is " (more) " events behind." } }, html! {}),
    }
}

/// The subscriptions whose filter excludes the event.
fn filtered(story: &Story) -> impl Iterator<Item = Markup> {
    let named = story.filtered.iter().take(MAX_FILTERED).map(|(one, exclusion)| {
        let name = html! { a href=(format!("/push/{}", one.id)) { (one.settings.name) } };
        let words = html! {
            strong { "Does not match the current filter of " (name) "." }
            @if let Some(reason) = exclusion.unreadable { " The filter cannot read the body: " (reason) "." }
            @else { " Excluded by " code { (exclusion) } }
        };
        finding(Tone::Idle, words, html! {})
    });
    let more = story.filtered.len().saturating_sub(MAX_FILTERED) as i64;
    let more = (more > 0).then(|| {
        let words =
            html! { "Does not match the current filters of " (counted(more, "other subscription")) "." };
        finding(Tone::Idle, words, html! {})
    });
    named.chain(more)
}

fn nobody(call: &Call, story: &Story) -> Markup {
    let source = &story.event.source;
    let words = html! {
        @if story.subscriptions.is_empty() { strong { "No subscription for this source." } }
        @else if story.subscriptions.iter().any(|one| one.settings.r#where.is_some()) {
            strong { "No subscription matched when it arrived." } " Replay it to send it now."
        }
        @else { strong { "No subscription existed when it arrived." } " Replay it to send it now." }
        @if story.subscriptions.is_empty() && story.listeners.is_empty() {
            " Events are only stored. To get them while you develop: "
            code { "hooksctl forward " (source) " --to http://localhost:3000/webhooks" }
        }
    };
    let add = html! { @if call.who.is_admin() && story.subscriptions.is_empty() { a.button href=(format!("/push?new=1&source={}", encode(source))) { "New subscription" } } };
    finding(Tone::Idle, words, add)
}
