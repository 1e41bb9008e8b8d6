//! The results of deliveries, in words, and the cards that show them.

use crate::http::RequestContext;
use crate::push::cause::Cause;
use crate::push::failure_groups::text_of;
use crate::push::rights::may_change;
use crate::ui::confirm;
use crate::ui::icons::styled_icon;
use crate::ui::layout::csrf;
use crate::ui::links::event_path;
use crate::ui::list_address::ListAddress;
use crate::ui::wording::{Tone, prose, took};
use hooks_core::event::delivery::{DeliveryState, FailureReason};
use hooks_inspector_api::push::{
    Advice, DeliveryDetail, DeliveryResult, LastFailure, LastOutcome, Subscription, redirect_error,
};
use hooks_outgoing::handler_error::{headline, is_error, without_markup};
use hooks_push_api::{ErrorKind, SubscriptionState};
use maud::{Html, Output, ToHtml, html};
use time::OffsetDateTime;

/// How many lines of a response are shown at first, so that Retry stays on a phone's screen.
const PREVIEW_LINES: usize = 3;
/// The maximum number of characters in those lines, not counting the *headline*, which is the
/// one-line summary of an error.
const PREVIEW_CHARACTERS: usize = 200;

/// What a receiver did, worded to follow its name or "It": `responded with 503`,
/// `refused the connection`.
pub fn response_text(
    status: Option<i32>,
    outcome: Option<LastOutcome>,
    error_kind: Option<ErrorKind>,
) -> Option<String> {
    if let Some(status) = status {
        return Some(format!("responded with {status}"));
    }

    let description = match outcome? {
        LastOutcome::Timeout => "did not respond in time",
        LastOutcome::NetworkError => match error_kind {
            Some(ErrorKind::ConnectionRefused) => "refused the connection",
            Some(ErrorKind::Tls) => "could not be reached over TLS",
            Some(ErrorKind::Dns) => "has an unknown host name",
            Some(ErrorKind::ConnectionClosed) => {
                "closed the connection without a response, so its handler may have crashed"
            }
            None => "could not be reached",
        },
        LastOutcome::NotAllowed | LastOutcome::Unsendable | LastOutcome::NotSent => {
            "was not sent a request"
        }
        // These outcomes always have a status, which was handled above.
        LastOutcome::Succeeded | LastOutcome::Gone | LastOutcome::HttpError => return None,
    };
    Some(description.to_owned())
}

/// Renders "Replaced by cms/57", with a link to that event.
pub fn replaced_by(source: &str, sequence: i64) -> Html {
    html! { "Replaced by " a href=(event_path(source, sequence, "")) { (source) "/" (sequence) } }
}

/// The result of a history entry in a word or two, such as `503` or `timeout`.
pub fn short_response(
    status: Option<i32>,
    outcome: Option<LastOutcome>,
    error_kind: Option<ErrorKind>,
) -> Option<String> {
    let cause = status
        .map(Cause::Status)
        .or(error_kind.map(Cause::Network))
        .or(outcome.map(Cause::Outcome))?;
    Some(cause.label())
}

/// A box on an event's page that explains one result, such as a failed delivery, and offers buttons
/// to deal with it.
#[derive(Debug)]
pub struct ResultCard {
    pub tone: Tone,
    pub title: Html,
    pub text: Html,
    pub buttons: Html,
    /// What the receiver said.
    pub response: Html,
}

impl ResultCard {
    pub fn new(tone: Tone, title: Html, text: Html) -> Self {
        Self {
            tone,
            title,
            text,
            buttons: html! {},
            response: html! {},
        }
    }

    pub fn with_buttons(self, buttons: Html) -> Self {
        Self { buttons, ..self }
    }
}

impl ToHtml for ResultCard {
    fn append_html_to(&self, output: &mut Output) {
        output.push(html! { div.failure.calm[self.tone != Tone::Bad] {
            (styled_icon(self.tone.icon(), self.tone.class()))
            div { h3 { (self.title) } p { (self.text) } }
            div.actions { (self.buttons) }
            (self.response)
        } });
    }
}

/// Describes one delivery, without buttons.
pub fn card(detail: &DeliveryDetail) -> ResultCard {
    let delivery = &detail.delivery;
    let name = html! {
        a href=(format!("/subscriptions/{}", delivery.subscription_id)) {
            (delivery.subscription_name)
        }
    };
    // If a delivery in progress has no valid lease, its status message says what happens next.
    let is_abandoned = delivery
        .claim_expires_at
        .is_none_or(|until| until.0 <= OffsetDateTime::now_utc());

    let delivered = html! { "Delivered to " (name) };
    let not_sent = html! { "Not sent to " (name) };

    match detail.result() {
        DeliveryResult::Delivered => {
            let text = html! { @if let Some(last) = detail.last_attempt() {
                "It took " (took(last.duration_ms)) "."
            } };
            ResultCard::new(Tone::Good, delivered, text)
        }
        DeliveryResult::DeliveredWithExpiredSignature => {
            let title = html! { (delivered) " with an expired signature" };
            ResultCard::new(Tone::Busy, title, html! { (prose(&detail.status_message)) })
        }
        DeliveryResult::ReplayCancelled => ResultCard::new(
            Tone::Good,
            delivered,
            html! { "A later replay was cancelled." },
        ),
        DeliveryResult::Replaced(sequence) => {
            let text = html! { (replaced_by(&delivery.source, sequence)) "." };
            ResultCard::new(Tone::Idle, not_sent, text)
        }
        DeliveryResult::Cancelled => {
            ResultCard::new(Tone::Idle, not_sent, html! { (detail.status_message) })
        }
        DeliveryResult::Sending => {
            let text = html! { @if is_abandoned { (detail.status_message) } };
            ResultCard::new(Tone::Busy, html! { "Sending to " (name) }, text)
        }
        DeliveryResult::Waiting => {
            undelivered_card(detail, Tone::Busy, html! { "Waiting for " (name) })
        }
        DeliveryResult::Failed => {
            undelivered_card(detail, Tone::Bad, html! { "Not delivered to " (name) })
        }
    }
}

/// Explains a pending or failed delivery.
fn undelivered_card(detail: &DeliveryDetail, tone: Tone, title: Html) -> ResultCard {
    let delivery = &detail.delivery;
    let is_given_up = delivery.state == DeliveryState::Failed;
    let is_active = delivery.subscription_state == SubscriptionState::Active;

    let text = html! {
        @if let Some(sentence) = failure_sentence(detail) { (sentence) " " }
        (prose(&detail.status_message))
        @if let Some(id) = &detail.queue.blocked_by {
            " " a href=(format!("/deliveries/{id}")) { "See the delivery that blocks it" } "."
        }
        @if is_given_up && !is_active { " The subscription is " (delivery.subscription_state) "." }
    };

    let response = match detail.last_failure() {
        Some(LastFailure::Attempt(attempt)) => text_of(attempt),
        Some(LastFailure::NotSent(_)) | None => None,
    };
    ResultCard {
        response: error_block(response),
        ..ResultCard::new(tone, title, text)
    }
}

/// Says in a sentence how the delivery's last attempt or unsent failure ended.
fn failure_sentence(detail: &DeliveryDetail) -> Option<String> {
    let attempt = match detail.last_failure()? {
        LastFailure::Attempt(attempt) => attempt,
        LastFailure::NotSent(reason) => {
            return Some(format!("No request was sent: {}", with_full_stop(reason)));
        }
    };
    if let Some(error) = redirect_error(attempt.status, attempt.error.as_deref()) {
        return Some(format!("Last attempt: {}", with_full_stop(error)));
    }

    // For any other reason of failure, the status message says what happened.
    if !matches!(
        detail.delivery.failure,
        None | Some(FailureReason::Exhausted)
    ) {
        return None;
    }
    let outcome = Some(attempt.outcome.into());
    let description = response_text(attempt.status, outcome, attempt.error_kind)?;
    Some(format!("It {description}."))
}

/// Shortens an error response to its one-line headline. If the response begins with that headline,
/// the next lines are included, because they often say where the error happened.
pub fn preview(response: &str) -> String {
    let headline = headline(response);
    let text = without_markup(response);
    if text.is_empty() {
        return "(no text)".to_owned();
    }

    match text.strip_prefix(&headline) {
        Some(rest) if rest.starts_with(['\r', '\n']) => format!("{headline}{}", beginning(rest)),
        Some(rest) if !rest.is_empty() => format!("{headline}…"),
        _ => headline,
    }
}

/// The [`preview`] of an error, or the first lines of a success or a redirect.
pub fn response_preview(status: Option<i32>, response: &str) -> String {
    if status.is_none_or(is_error) {
        return preview(response);
    }
    beginning(&without_markup(response))
}

fn beginning(text: &str) -> String {
    let first_lines = text.split_inclusive('\n').take(PREVIEW_LINES);
    let start: String = first_lines
        .flat_map(str::chars)
        .take(PREVIEW_CHARACTERS)
        .collect();

    if start.len() < text.len() {
        return format!("{}…", start.trim_end());
    }
    start
}

/// Renders a response as it was recorded, in a collapsed section. Empty if its preview shows
/// everything.
pub fn full_text(response: &str, preview: &str) -> Html {
    html! { @if preview != response.trim() {
        details { summary { "Show all" } pre.small tabindex="0" { (response) } }
    } }
}

/// Renders the text of an error, if there is one.
pub fn error_block(text: Option<&str>) -> Html {
    html! { @if let Some(text) = text {
        @let preview = preview(text);
        @let first_line = preview.lines().next().unwrap_or_default();
        pre.response { b { (first_line) } (preview[first_line.len()..]) }
        (full_text(text, &preview))
    } }
}

/// Shows administrators a link that turns on the recording of responses, unless it is already on.
pub fn offer_to_record_responses(context: &RequestContext, subscription: &Subscription) -> Html {
    let is_recorded = subscription.records_errors(context.state.config.push.record_error_responses);

    html! { @if !is_recorded && context.caller.is_admin() { p.hint {
        "The text of responses is not recorded. "
        a href=(format!("/subscriptions/{}/settings#recorded-responses", subscription.id)) {
            "Record it for " (subscription.settings.name)
        }
        " to see what the receiver says. It can contain personal data."
    } } }
}

fn with_full_stop(text: &str) -> String {
    format!("{}.", text.trim_end_matches('.'))
}

/// Renders the hint that replaces the retry button while the subscription is not active.
pub fn resume_hint(context: &RequestContext) -> Html {
    if !context.caller.is_admin() {
        return html! { small { "It can be sent when the subscription is resumed." } };
    }
    html! { small { "Resume the subscription first." } }
}

/// Renders the buttons that retry and cancel a delivery. With `is_first`, the retry is the page's
/// main button. Their URLs carry the list's parameters, so that the user returns to the same list.
pub fn buttons(context: &RequestContext, detail: &DeliveryDetail, is_first: bool) -> Html {
    let delivery = &detail.delivery;
    let from_event = context.incoming.path.starts_with("/events/");
    let list = ListAddress::of(&context.query);
    let query = list.query().with("back", from_event.then_some("event"));
    let action = |name: &str| format!("/deliveries/{}/{name}?{query}", delivery.id);

    let has_actions = may_change(&context.caller, delivery)
        && delivery.subscription_state != SubscriptionState::Deleted
        && delivery.is_actionable();
    let class = if is_first && !delivery.waits_for_period {
        "primary"
    } else {
        ""
    };

    html! { @if has_actions {
        @if detail.retry_needs_admin {
            small { "The filter now excludes this event. Only an administrator can retry it." }
        }
        @else { @match detail.advice() {
            Some(Advice::Retry | Advice::RetryNow) => {
                form.inline method="post" action=(action("retry")) {
                    (csrf(&context.caller))
                    button data-retry-for=(delivery.subscription_id) class=(class) { "Retry now" }
                }
            },
            Some(Advice::Resume) => (resume_hint(context)),
            // The card's text has the links for these steps.
            Some(Advice::SeeBlocker(_) | Advice::SeeReplacement(_)) | None => {},
        } }
        (confirm::link(&action("cancel"), "Cancel", "button"))
    } }
}
