//! "Replay to my laptop", and what `hooksctl forward` has reported for an event.
//!
//! The relay can't verify what a forwarder reports, so a result is shown together with its sender,
//! and affects no delivery or alert.

use super::detail_data::EventData;
use super::event_tab::EventTab;
use crate::console::parts::outcome::{ResultCard, error_block};
use crate::events::listeners::may_replay;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext};
use crate::sources::api::sources::visible_listeners;
use crate::sources::forwarders;
use crate::sources::store::forward_results::{ForwardRequest, ReportedResult};
use crate::ui::icons::{icon, styled_icon};
use crate::ui::layout::csrf;
use crate::ui::links::with_query;
use crate::ui::list_address::ListAddress;
use crate::ui::wording::status_text;
use crate::ui::wording::{Tone, duration, time_ago, without_scheme};
use hooks_core::event::Event;
use hooks_inspector_api::sources::Listener;
use hooks_subscribe_api::forward::ForwardError;
use hooks_verify::USUAL_TOLERANCE;
use maud::{Html, html};
use uuid::Uuid;

/// After this many seconds without a result, the page says why there may be none.
const EXPLAIN_AFTER_SECONDS: f64 = 5.0;

/// Finds the caller's forwarder that was chosen in the form that [`button`] renders.
pub(super) async fn chosen(context: &RequestContext, form: &Pairs) -> Result<Listener, Error> {
    let source = context.param("source");
    if !context.caller.visible_sources().covers(source) {
        return Err(Error::NotFound("event"));
    }

    // A forwarder gets a new listener id when it reconnects, so the form also names its target URL
    // as a fallback.
    let listeners = visible_listeners(context, Some(source)).await?;
    let mut own = listeners
        .iter()
        .filter(|listener| forwarders::is_own_forwarder(context, listener));
    let chosen = own
        .clone()
        .find(|listener| form.get("listener") == Some(&listener.id.to_string()));
    let listener = chosen
        .or_else(|| own.rfind(|listener| listener.forward_target.as_deref() == form.get("target")));
    listener.cloned().ok_or(Error::invalid(
        "nothing was sent, because this `hooksctl forward` of yours is no longer connected",
    ))
}

/// Renders "Replay to my laptop" if one of the caller's forwarders is connected. If several are,
/// the button opens a menu of them. `here` is the path of the event's page.
pub fn button(context: &RequestContext, data: &EventData, here: &str) -> Html {
    let own: Vec<&Listener> = data
        .listeners
        .iter()
        .filter(|listener| forwarders::is_own_forwarder(context, listener))
        .collect();
    if !may_replay(context) {
        return html! {};
    }

    let list = ListAddress::of(&context.query);
    let query = list.query().with("tab", context.query.get("tab"));
    let action = with_query(&format!("{here}/replay"), query);
    let form = |id: Uuid, target: &str, button: Html| {
        html! { form.inline method="post" action=(action) {
            (csrf(&context.caller))
            input type="hidden" name="to" value="laptop";
            input type="hidden" name="listener" value=(id);
            input type="hidden" name="target" value=(target);
            (button)
        } }
    };
    let target = |listener: &Listener| listener.forward_target.clone().unwrap_or_default();
    let label = html! { (icon("laptop")) span.laptop-label { "Replay to my laptop" } };
    // If the event has subscriptions or deliveries, "Retry now" is the main button instead.
    let is_main = data.subscriptions.is_empty() && data.deliveries.is_empty();

    html! { @match own[..] {
        [] => {},
        [only] => (form(only.id, &target(only), html! { button.primary[is_main] id="to-laptop" { (label) } })),
        _ => details.menu.right id="laptops" {
            summary.button id="to-laptop" { (label) }
            div { @for listener in &own {
                @let target = target(listener);
                (form(listener.id, &target, html! { button.plain {
                    span.cut { (without_scheme(&target)) } " "
                    span.quiet.cut {
                        (listener.token_name.as_deref().unwrap_or_default())
                        ", connected " (time_ago(listener.since))
                    }
                } }))
            } }
        },
    } }
}

/// Renders what became of the event on the caller's own laptop.
pub fn results(context: &RequestContext, data: &EventData) -> Html {
    let chips = chips(context, data);

    html! {
        @for card in cards(context, data) { (card) }
        @if !chips.is_empty() {
            ul.results aria-label="Results on your laptop" { @for chip in &chips { (chip) } }
        }
    }
}

/// A chip (a small label) for each of the caller's handlers that accepted the event.
fn chips(context: &RequestContext, data: &EventData) -> Vec<Html> {
    let has_several = data.forward_results.newest_own().len() > 1;
    let chip = |result: &ReportedResult| {
        let name = if has_several {
            without_scheme(&result.target)
        } else {
            "Your laptop"
        };
        html! { li { a href=(EventTab::Deliveries.path(context, data)) {
            (styled_icon("laptop", "good")) (name) " "
            span.quiet {
                (result.status.map(status_text).unwrap_or_default())
                @if result.is_replay { ", sent again " (time_ago(result.reported_at)) }
            }
        } } }
    };

    let results = current_results(data).into_iter();
    results
        .filter(|result| result.is_success())
        .map(chip)
        .collect()
}

/// A card for each failure on the caller's laptop, and for a replay that has no result yet.
fn cards(context: &RequestContext, data: &EventData) -> Vec<ResultCard> {
    let mut cards = Vec::new();
    if let Some(request) = &data.forward_results.unanswered {
        cards.push(unanswered_card(data, request));
    }

    for result in current_results(data) {
        if !result.is_success() {
            cards.push(failure_card(context, &data.event, result));
        }
    }
    cards
}

/// The newest result of each of the caller's forwarders. If a replay is still unanswered, that
/// forwarder's previous result is left out, because it would look like the answer.
fn current_results(data: &EventData) -> Vec<&ReportedResult> {
    let mut results = data.forward_results.newest_own();
    if let Some(request) = &data.forward_results.unanswered {
        results.retain(|result| result.target != request.target);
    }
    results
}

fn failure_card(context: &RequestContext, event: &Event, result: &ReportedResult) -> ResultCard {
    let text = html! { (outcome_text(result)) " " (old_signature_advice(context, event, result)) };
    let card = match error_of(result) {
        Some(ForwardError::Cancelled) => {
            ResultCard::new(Tone::Idle, html! { "Not sent to your laptop" }, text)
        }
        _ => ResultCard::new(Tone::Bad, html! { "Failed on your laptop" }, text),
    };
    ResultCard {
        response: error_block(result.response.as_deref()),
        ..card
    }
}

fn unanswered_card(data: &EventData, request: &ForwardRequest) -> ResultCard {
    let target = without_scheme(&request.target);
    if request.age_seconds < EXPLAIN_AFTER_SECONDS {
        return ResultCard::new(
            Tone::Busy,
            html! { "Sending to your laptop…" },
            html! { "Waiting for " (target) "." },
        );
    }

    // `hooksctl forward` reports only once that nothing is listening, and then waits silently.
    let is_receiver_down = data.forward_results.newest_own().iter().any(|result| {
        result.target == request.target && error_of(result) == Some(ForwardError::NotListening)
    });
    if is_receiver_down {
        let text = html! {
            "Nothing was listening on " (target) ". Start your receiver, and " code { "forward" }
            " sends the event."
        };
        return ResultCard::new(Tone::Warning, html! { "Waiting for your receiver" }, text);
    }

    let text = html! {
        code { "forward" } " hasn’t reported a response of " (target) ". It may still be waiting for "
        "your receiver, or its " code { "--where" } " may exclude this event. Look at its terminal."
    };
    ResultCard::new(Tone::Warning, html! { "No result from your laptop" }, text)
}

/// A listener's display name: the target URL of a forwarder, or else the name of its token.
pub fn listener_name(listener: &Listener) -> Option<&str> {
    let target = listener.forward_target.as_deref().map(without_scheme);
    target.or(listener.token_name.as_deref())
}

fn error_of(result: &ReportedResult) -> Option<ForwardError> {
    result.error.as_ref()?.parse().ok()
}

/// Describes a forward result in one sentence.
pub fn outcome_text(result: &ReportedResult) -> String {
    let target = without_scheme(&result.target);
    if let Some(status) = result.status {
        return format!("{target} responded with {}.", status_text(status));
    }

    match error_of(result) {
        Some(ForwardError::NotListening) => format!("Nothing is listening on {target}."),
        Some(ForwardError::Unreachable) => format!("{target} can’t be reached."),
        Some(ForwardError::Tls) => format!("The TLS connection to {target} failed."),
        Some(ForwardError::Closed) => format!("{target} closed the connection without a response."),
        Some(ForwardError::Timeout) => format!("{target} didn’t respond in time."),
        Some(ForwardError::NotHttp) => format!("{target} didn’t respond with HTTP/1.1."),
        Some(ForwardError::Cancelled) => "The script of forward cancelled it.".to_owned(),
        Some(ForwardError::NotSent) | None => {
            "It wasn’t sent. The terminal of forward says why.".to_owned()
        }
    }
}

/// Says how to get a fresh signature, if the handler rejected an event with a stale signature.
fn old_signature_advice(context: &RequestContext, event: &Event, result: &ReportedResult) -> Html {
    let (Some(signed_at), Some(source)) = (
        event.provider_timestamp,
        context.state.source(&event.source),
    ) else {
        return html! {};
    };
    let Some(scheme) = context.state.schemes.get(&event.source) else {
        return html! {};
    };

    let age = result.reported_at - signed_at;
    let is_rejection = result.status.is_some_and(|status| status >= 400);
    if !is_rejection || result.is_signed || !scheme.time_protected || age <= USUAL_TOLERANCE {
        return html! {};
    }

    html! {
        "The event’s signature was " (duration(age.as_seconds_f64()))
        " old, which is more than most handlers accept. "
        @if !hooks_verify::can_sign(&source.verifier) {
            "Only the provider can sign it again, so turn off your handler’s check of the time."
        } @else if forwarders::runs_dev(context) || hooks_verify::preset(&scheme.verifier).is_none() {
            "For a fresh one, restart " code { "forward" } " beside the relay’s hooks.yaml with "
            code { "--sign-with auto" } "."
        } @else {
            "For a fresh one, set " code { "WEBHOOK_SECRET" } " to your handler’s secret, and restart "
            code { "forward" } " with " code { "--sign-with " (scheme.verifier) ":env:WEBHOOK_SECRET" } "."
        }
    }
}
