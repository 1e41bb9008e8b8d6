//! What happened to an event, in order.

use super::detail_data::EventData;
use crate::audit::store::entries::AuditRow;
use crate::http::RequestContext;
use crate::push::pages::outcome::{earlier_text, offer_to_record, replaced_by, response};
use crate::push::pages::tries::{self, same_result, time_of};
use crate::ui::phrases::{counted, status_text};
use crate::ui::words::{Tone, duration, sign, time_ago, to_the_second, took};
use hooks_core::Timestamp;
use hooks_core::event::delivery::DeliveryState;
use hooks_inspector_api::push::{Attempt, DeliveryDetail, Try};
use hooks_inspector_api::sources::Listener;
use hooks_push_api::{Outcome, SignatureRenewal};
use maud::{Markup, html};
use time::OffsetDateTime;
use time::macros::format_description;

/// How many of the newest steps are shown at first. Earlier ones are folded.
const MAX_STEPS: usize = 20;

/// Something that happened, or is planned.
struct Step {
    at: OffsetDateTime,
    tone: Option<Tone>,
    description: Markup,
}

/// Everything that happened after the event was received, oldest first.
fn past_steps(data: &EventData) -> Vec<Step> {
    let mut steps: Vec<Step> = data
        .deliveries
        .iter()
        .flat_map(|detail| delivery_steps(detail, &data.actions))
        .collect();
    steps.extend(
        data.actions
            .iter()
            .filter_map(|row| operator_step(row, data)),
    );
    steps.extend(data.duplicates.latest.iter().map(|at| Step {
        at: at.0,
        tone: None,
        description: html! { "Duplicate received" },
    }));

    steps.sort_by_key(|step| step.at);
    steps
}

pub fn show(context: &RequestContext, data: &EventData) -> Markup {
    let received_at = data.event.received_at;
    let steps = past_steps(data);
    let (folded_steps, recent_steps) = steps.split_at(steps.len().saturating_sub(MAX_STEPS));

    html! {
        h2 { "Timeline" }
        ol.timeline {
            li {
                (clock(received_at)) (step_sign(None))
                div {
                    "Received" @if let Some(address) = data.event.remote_addr { " from " (address) }
                }
            }
            @if !folded_steps.is_empty() { li.folded { details {
                summary { (folded_steps.len()) " earlier steps" }
                ol.timeline { @for step in folded_steps { (step_row(step, received_at)) } }
            } } }
            @for step in recent_steps { (step_row(step, received_at)) }
            @for detail in &data.deliveries { (next_attempt(detail)) }
            @for listener in data.targeted_listeners() {
                (listener_row(listener, data.event.sequence))
            }
        }
        (recording_offer(context, data))
    }
}

fn step_row(step: &Step, received_at: OffsetDateTime) -> Markup {
    html! { li {
        (time_since(received_at, step.at)) (step_sign(step.tone)) div { (step.description) }
    } }
}

fn listener_row(listener: &Listener, sequence: i64) -> Markup {
    html! { li {
        @if listener.cursor >= sequence {
            span {} (step_sign(None))
            div { "Sent to " (listener.token_name.as_deref().unwrap_or("a listener")) }
        } @else {
            span.faint { "now" } (sign(Tone::Busy))
            div {
                (listener.token_name.as_deref().unwrap_or("A listener")) " is "
                (counted(listener.events_until(sequence), "event")) " behind"
            }
        }
    } }
}

fn step_sign(tone: Option<Tone>) -> Markup {
    match tone {
        Some(tone) => sign(tone),
        None => html! { span.sign.idle aria-hidden="true" { "●" } },
    }
}

fn clock(at: OffsetDateTime) -> Markup {
    let text = at
        .format(format_description!(
            "[hour]:[minute]:[second].[subsecond digits:3]"
        ))
        .unwrap_or_default();
    html! {
        time datetime=(Timestamp(at)) title={ (to_the_second(at)) " UTC" } data-local="exact" {
            (text)
        }
    }
}

fn time_since(received: OffsetDateTime, at: OffsetDateTime) -> Markup {
    html! { time datetime=(Timestamp(at)) title={ (to_the_second(at)) " UTC" } {
        "+" (duration((at - received).as_seconds_f64()))
    } }
}

/// The tries of a delivery, and its end if it did not succeed.
fn delivery_steps(detail: &DeliveryDetail, actions: &[AuditRow]) -> Vec<Step> {
    let delivery = &detail.delivery;

    // Successive tries with the same result are one step, unless an operator acted in between.
    let all_tries = detail.tries();
    let runs = all_tries.chunk_by(|(_, earlier), (_, later)| {
        let between = time_of(earlier)..time_of(later);
        let has_action = actions
            .iter()
            .any(|row| row.subject == delivery.id.as_str() && between.contains(&row.at));
        let has_same_origin = origin(detail, earlier) == origin(detail, later);
        same_result(earlier, later) && has_same_origin && !has_action
    });
    let mut steps: Vec<Step> = runs.map(|run| run_step(detail, run)).collect();

    let end = match delivery.state {
        DeliveryState::Failed => html! { "Gave up on " },
        DeliveryState::Cancelled => match delivery.replaced_by {
            Some(sequence) => html! { (replaced_by(&delivery.source, sequence)) " for " },
            None if delivery.delivered_before_cancel => html! { "Replay cancelled for " },
            None => html! { "Cancelled for " },
        },
        DeliveryState::Pending | DeliveryState::Processing | DeliveryState::Delivered => {
            return steps;
        }
    };
    if let Some(at) = delivery.completed_at {
        steps.push(Step {
            at: at.0,
            tone: Some(Tone::Idle),
            description: html! { (end) (delivery.subscription_name) },
        });
    }
    steps
}

/// Why a request was sent, unless it belongs to the event's ordinary delivery.
#[derive(PartialEq)]
enum Origin {
    Replay,
    /// After failures, a replay and an operator's retry leave the same traces.
    ReplayOrRetry,
}

/// Derives the origin of a try from the delivery's history, because attempts do not store it.
fn origin(detail: &DeliveryDetail, this_try: &Try<'_>) -> Option<Origin> {
    let delivery = &detail.delivery;
    if !delivery.replayed {
        return None;
    }

    let follows_success = detail.attempt_history.iter().any(|attempt| {
        attempt.outcome == Outcome::Succeeded
            && !attempt.late
            && attempt.started_at.0 < time_of(this_try)
    });
    if follows_success {
        return Some(Origin::Replay);
    }

    let Try::Sent(attempt) = this_try else {
        return None;
    };
    let earlier_attempts = delivery.attempts - delivery.cycle_attempts;
    if attempt.number <= earlier_attempts {
        None
    } else if earlier_attempts == 0 && delivery.tries == delivery.attempts {
        Some(Origin::Replay)
    } else {
        Some(Origin::ReplayOrRetry)
    }
}

/// One step for equal tries, at the time of the first.
fn run_step(detail: &DeliveryDetail, run: &[(i32, Try<'_>)]) -> Step {
    let name = &detail.delivery.subscription_name;
    let (_, first) = &run[0];
    let with_duration = run.len() == 1;
    let label = match origin(detail, first) {
        Some(Origin::Replay) => "Replay: ",
        Some(Origin::ReplayOrRetry) => "Sent again: ",
        None => "",
    };
    let description = html! { (label) @match first {
        Try::Sent(attempt) => {
            (tries::fold_run(run, attempt_result(name, attempt, with_duration)))
            (earlier_text(detail, attempt))
        },
        Try::Unsent(unsent) => {
            (tries::fold_run(run, html! { (name) " was not sent a request: " (unsent.reason) }))
        },
    } };

    let is_success = matches!(first, Try::Sent(attempt) if attempt.outcome == Outcome::Succeeded);
    Step {
        at: time_of(first),
        tone: Some(if is_success { Tone::Good } else { Tone::Bad }),
        description,
    }
}

fn attempt_result(subscription: &str, attempt: &Attempt, with_duration: bool) -> Markup {
    html! {
        span title=[attempt.error.as_deref()] {
            (subscription) " "
            @match attempt.status {
                Some(code) => (status_text(code)),
                None => {
                    @let outcome = Some(attempt.outcome.into());
                    (response(None, outcome, attempt.error_kind).unwrap_or_default())
                },
            }
        }
        span.faint {
            @if with_duration { ", " (took(attempt.duration_ms)) }
            @if attempt.late { ", late" }
            @if attempt.signature == Some(SignatureRenewal::Renewed) { ", signature renewed" }
            @if attempt.signature == Some(SignatureRenewal::SecretRevoked) {
                ", old signature: secret revoked"
            }
        }
    }
}

/// The step for a replay or a retry in the audit log. None for other actions.
fn operator_step(row: &AuditRow, data: &EventData) -> Option<Step> {
    let description = match row.action.as_str() {
        "event.replay_to_listeners" => format!("{} replayed it to listeners", row.actor),
        "delivery.retry" => {
            let mut deliveries = data.deliveries.iter().map(|detail| &detail.delivery);
            let delivery = deliveries.find(|delivery| delivery.id.as_str() == row.subject)?;
            format!("{} retried {}", row.actor, delivery.subscription_name)
        }
        _ => return None,
    };

    Some(Step {
        at: row.at,
        tone: None,
        description: html! { (description) },
    })
}

/// The next attempt, if its time is known.
fn next_attempt(detail: &DeliveryDetail) -> Markup {
    let delivery = &detail.delivery;
    html! { @if let Some(at) = detail.planned_at {
        li.faint {
            (time_ago(at)) span.sign aria-hidden="true" { "○" }
            div { (delivery.subscription_name) ", attempt " (delivery.tries + 1) }
        }
    } }
}

/// Offers to record responses, where one would help.
fn recording_offer(context: &RequestContext, data: &EventData) -> Markup {
    let Some(detail) = data.deliveries.iter().find(|detail| lacks_response(detail)) else {
        return html! {};
    };

    data.subscriptions
        .iter()
        .find(|subscription| subscription.id == detail.delivery.subscription_id)
        .map(|subscription| offer_to_record(context, subscription))
        .unwrap_or_default()
}

/// Whether the last attempt got an error response that was not recorded.
fn lacks_response(detail: &DeliveryDetail) -> bool {
    let Some(last) = detail.attempt_history.last() else {
        return false;
    };
    last.status >= Some(400) && last.outcome != Outcome::Succeeded && last.response.is_none()
}
