//! One delivery: links to it, its details, and its buttons.

use crate::event_log::store::events::ListPosition;
use crate::event_log::titles::Titles;
use crate::http::error::Error;
use crate::http::{RequestContext, Response, encode};
use crate::push::api::bulk::BulkRequest;
use crate::push::api::deliveries::{find, retry_matching};
use crate::push::deliveries;
use crate::ui::confirm::Confirmation;
use crate::ui::fields::copyable;
use crate::ui::links::{event_path, with_query};
use crate::ui::list_address::ListAddress;
use crate::ui::wording::capped;
use crate::ui::wording::{Tone, date_and_age, date_and_age_or, sentence_case, status};
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_inspector_api::push::{Delivery, DeliveryDetail};
use hooks_inspector_domain::push::bulk_retry::BulkFilter;
use hooks_postgres::Connection;
use hooks_push_api::SubscriptionState;
use maud::{Html, html};

/// The titles of the deliveries' events.
pub(crate) async fn titles(
    context: &RequestContext,
    db: &Connection,
    rows: &[Delivery],
) -> Result<Titles, Error> {
    let events: Vec<ListPosition> = rows.iter().map(ListPosition::of_delivery).collect();
    Titles::read(db, &context.state.schemes, &events).await
}

/// Whether a delivery appears on the page of its event. It doesn't if the event is gone, or was
/// replayed to a subscription of another source.
pub fn is_shown_by_event(delivery: &Delivery, titles: &Titles) -> bool {
    !delivery.from_other_source && titles.get(&delivery.source, delivery.sequence).is_some()
}

/// Renders the details of a delivery as a collapsed section.
pub fn facts(detail: &DeliveryDetail) -> Html {
    let delivery = &detail.delivery;
    let queue = &detail.queue;
    let id = |name: &str| format!("{name}-{}", delivery.id);

    html! { details { summary { "Details of the delivery to " (delivery.subscription_name) } dl.facts {
        dt { "Delivery id" } dd { (copyable(&id("id"), &delivery.id)) }
        @if let Some(last) = detail.attempt_history.last() {
            dt { "Sent to" } dd { (copyable(&id("url"), &last.url)) }
            dt { "Worker" } dd { (copyable(&id("worker"), &last.worker)) }
        }
        dt { "Subscription" }
        dd {
            a href={ "/subscriptions/" (delivery.subscription_id) } { (delivery.subscription_name) } " "
            (subscription_status(delivery.subscription_state))
        }
        dt { "Attempts" }
        dd {
            (delivery.history_length()) ", " (queue.retry_budget_used) " since the last retry"
        }
        @if delivery.completed_at.is_none() {
            dt { "Due" } dd { (date_and_age_or(delivery.next_attempt_at, "after earlier events")) }
            dt { "Before it" }
            dd { (capped(queue.ahead, "delivery")) ", " (queue.in_flight) " in progress" }
        }
        @if queue.lost_claims > 0 { dt { "Worker crashes" } dd { (queue.lost_claims) } }
        dt { "Created" } dd { (date_and_age(delivery.created_at)) }
        dt { "Finished" } dd { (date_and_age_or(delivery.completed_at, "not yet")) }
    } } }
}

/// The path of the page that shows how the test of a new subscription has ended.
pub fn test_delivery_path(subscription: &SubscriptionId, delivery: &DeliveryId) -> String {
    format!(
        "/subscriptions/{subscription}/test-delivery?delivery={}",
        encode(delivery)
    )
}

/// The page to return to after an action. That is the event or the test delivery if the action was
/// started there, and otherwise the delivery. `done` selects the success message.
fn path_back(context: &RequestContext, delivery: &Delivery, done: Option<&str>) -> String {
    let list = ListAddress::of(&context.query);
    let query = list.query().with("done", done);

    match context.query.get("back") {
        Some("event") => event_path(&delivery.source, delivery.sequence, &query),
        Some("test-delivery") => test_delivery_path(&delivery.subscription_id, &delivery.id),
        _ => with_query(&format!("/deliveries/{}", encode(&delivery.id)), query),
    }
}

fn back(context: &RequestContext, detail: &DeliveryDetail, done: &str) -> Response {
    Response::see_other(path_back(context, &detail.delivery, Some(done)))
}

pub(crate) async fn retry(context: RequestContext) -> Result<Response, Error> {
    let detail = find(&context).await?;

    let filter = BulkFilter {
        ids: Some(vec![detail.delivery.id.clone()]),
        ..BulkFilter::default()
    };
    let summary = retry_matching(&context, &filter, &BulkRequest::whole()).await?;
    if summary.count == 0 {
        return Err(Error::invalid(
            "this delivery can't be retried now; reload its page to see its state",
        ));
    }
    Ok(back(&context, &detail, "retried"))
}

/// Asks before a delivery is cancelled.
pub(crate) async fn confirm_cancel(context: RequestContext) -> Result<Response, Error> {
    let delivery = find(&context).await?.delivery;
    let path = format!("/deliveries/{}/cancel", encode(&delivery.id));

    let confirmation = Confirmation {
        question: format!("Cancel this delivery to {}?", delivery.subscription_name),
        consequence: html! { "Your receiver will never get this event, unless you replay it." },
        facts: vec![
            ("Event", html! { (delivery.source) "/" (delivery.sequence) }),
            ("Received", date_and_age(delivery.received_at)),
        ],
        action: with_query(&path, &context.query),
        back: path_back(&context, &delivery, None),
        button: Some("Cancel delivery".to_owned()),
        loses_data: true,
        ..Confirmation::default()
    };
    Ok(confirmation.respond(&context))
}

pub(crate) async fn cancel(context: RequestContext) -> Result<Response, Error> {
    let detail = find(&context).await?;

    let db = context.connection().await?;
    deliveries::cancel(&db, &context.actor(), &context.id()).await?;
    Ok(back(&context, &detail, "cancelled"))
}

fn subscription_status(state: SubscriptionState) -> Html {
    let tone = match state {
        SubscriptionState::Active => Tone::Good,
        SubscriptionState::Disabled => Tone::Bad,
        SubscriptionState::Paused | SubscriptionState::Deleted => Tone::Idle,
    };
    status(tone, sentence_case(state.as_str()))
}
