//! The test of a new subscription, which is an ordinary replay of one event.

use crate::console::deliveries::delivery::test_delivery_path;
use crate::console::parts::outcome::{self, ResultCard};
use crate::console::parts::problem_view;
use crate::events::bulk_replay::replay_one;
use crate::http::error::Error;
use crate::http::{RequestContext, Response, encode};
use crate::problems::Problems;
use crate::push::api::deliveries::details;
use crate::push::api::subscriptions::find;
use crate::push::failure_groups::text_of;
use crate::push::store::deliveries::{by_ids, ids_by_event};
use crate::ui::icons::styled_icon;
use crate::ui::layout::csrf;
use crate::ui::task::{TaskPage, heading, section};
use crate::ui::wording::status_text;
use crate::ui::wording::{Tone, took};
use hooks_core::event::delivery::{DeliveryId, DeliveryState};
use hooks_inspector_api::bulk_replay::BulkReplay;
use hooks_inspector_api::events::ReplayTargets;
use hooks_inspector_api::problems::Severity;
use hooks_inspector_api::push::{DeliveryDetail, DeliveryResult, Subscription};
use hooks_push_api::Outcome;
use maud::{Html, ToHtml, html};

/// The ids of two elements of the test's result page. The page "Subscription created" fetches them
/// to show the result without navigating away.
pub const RESULT_ID: &str = "test-delivery-result";
pub const RESPONSE_ID: &str = "test-delivery-response";
pub const PART_IDS: &str = "test-delivery-result test-delivery-response";

/// How often the result and the response are refreshed until the delivery is finished, in seconds.
const REFRESH_SECONDS: u8 = 1;

/// Replays the chosen event to the subscription, and leads to the result.
pub(crate) async fn start(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    let sequence = context.form()?.number("sequence", 1, i64::MAX)?;
    let sequence = sequence.ok_or(Error::invalid("choose an event to deliver"))?;

    let request = BulkReplay {
        source: subscription.source.clone(),
        subscriptions: ReplayTargets::Only(vec![subscription.id.clone()]),
        ..BulkReplay::default()
    };
    let results = replay_one(&context, sequence, request).await?;
    if results.iter().any(|result| !result.filtered_out.is_empty()) {
        return Err(Error::invalid(
            "the subscription's filter excludes this event, so it was not sent",
        ));
    }

    // If the event already had an unfinished delivery, the replay has queued nothing. That delivery
    // is just as good a test, so look it up by its event.
    let db = context.connection().await?;
    let ids = ids_by_event(&db, &subscription.source, sequence).await?;
    let deliveries = by_ids(&db, &ids).await?;
    let delivery = deliveries
        .iter()
        .find(|delivery| delivery.subscription_id == subscription.id)
        .ok_or(Error::invalid(
            "the subscription has not reached this event yet, and sends it when it has",
        ))?;
    Ok(Response::see_other(test_delivery_path(
        &subscription.id,
        &delivery.id,
    )))
}

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    let id = DeliveryId::from(context.query.text("delivery")?.unwrap_or_default());

    let db = context.connection().await?;
    let detail = details(&context, &db, &[id]).await?.pop();
    let detail = detail
        .filter(|detail| detail.delivery.subscription_id == subscription.id)
        .ok_or(Error::NotFound("delivery"))?;
    drop(db);

    let problems = Problems::read(&context, &[], None).await?;
    let stopped_workers = problems.of_relay().filter(|problem| {
        problem.subject.name == "push-worker" && problem.severity == Severity::Error
    });

    let delivery = &detail.delivery;
    let path = test_delivery_path(&subscription.id, &delivery.id);
    let refresh = (!delivery.state.is_final()).then_some(REFRESH_SECONDS);
    let title = format!("Test of {}", subscription.settings.name);

    let work = html! {
        (heading(&title, format!("It is a replay of {}/{}.", delivery.source, delivery.sequence)))
        div id=(RESULT_ID) data-fresh=[refresh] {
            (result(&context, &subscription, &detail))
            @if !delivery.state.is_final() { @for problem in stopped_workers {
                p.note.bad { strong { "push-worker" } ": " (problem_view::text(problem)) }
            } }
            a id="fresh-from" href=(path) hidden {}
        }
        noscript { a.button href=(path) { "Check again" } }
    };
    let page = TaskPage {
        title: &title,
        work,
        effect_label: "The response",
        effect: html! { div id=(RESPONSE_ID) data-fresh=[refresh] { (response(&detail)) } },
    };
    Ok(page.respond(&context))
}

fn result(context: &RequestContext, subscription: &Subscription, detail: &DeliveryDetail) -> Html {
    let line = |tone: Tone, text: &str| {
        html! { p class={ "line " (tone.class()) } { (styled_icon(tone.icon(), "")) (text) } }
    };

    match detail.result() {
        DeliveryResult::Failed => failure(context, subscription, detail).to_html(),
        DeliveryResult::Delivered => {
            html! { div.accepted { (line(Tone::Good, "Your handler accepted it.")) } }
        }
        DeliveryResult::DeliveredWithExpiredSignature | DeliveryResult::Waiting => {
            line(Tone::Busy, &detail.status_message)
        }
        DeliveryResult::Cancelled
        | DeliveryResult::ReplayCancelled
        | DeliveryResult::Replaced(_) => line(Tone::Idle, &detail.status_message),
        DeliveryResult::Sending => line(Tone::Idle, "Sending…"),
    }
}

fn failure(
    context: &RequestContext,
    subscription: &Subscription,
    detail: &DeliveryDetail,
) -> ResultCard {
    let card = outcome::card(detail);
    let settings = &subscription.settings;

    let held_back = if settings.ordering_key.is_some() {
        " and holds back later events with the same ordering key"
    } else if settings.keeps_order() {
        " and holds back all later events"
    } else {
        ""
    };
    let text = html! {
        (card.text)
        @if detail.delivery.state == DeliveryState::Pending {
            " This is a real delivery, so until you cancel it, hooks keeps retrying it" (held_back) "."
        }
    };

    let id = encode(&detail.delivery.id);
    let path = |action: &str| format!("/deliveries/{id}/{action}?back=test-delivery");
    ResultCard {
        title: html! { "Your handler didn’t accept it" },
        text,
        buttons: html! {
            form.inline method="post" action=(path("retry")) {
                (csrf(&context.caller)) button data-into=(PART_IDS) { "Retry now" }
            }
            a.button href=(path("cancel")) data-dialog data-into=(PART_IDS) { "Cancel…" }
        },
        // The response is shown in the page's other column.
        response: html! {},
        ..card
    }
}

/// The handler's last response, or why there was none.
fn response(detail: &DeliveryDetail) -> Html {
    let Some(attempt) = detail.last_attempt() else {
        return html! {};
    };

    let card = html! { div.card {
        header.line {
            @match attempt.status {
                Some(status) => {
                    span.status.bad[attempt.outcome != Outcome::Succeeded] { (status) } " "
                    b { (status_text(status).trim_start_matches(&status.to_string()).trim()) }
                },
                None => b { "No response" },
            }
            " " span.end.hint { (took(attempt.duration_ms)) }
        }
        @if let Some(text) = text_of(attempt) {
            @let preview = outcome::response_preview(attempt.status, text);
            div.request { pre { (preview) } (outcome::full_text(text, &preview)) }
        }
    } };
    section("How it responded", card)
}
