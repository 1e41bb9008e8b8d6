//! Sends stored events again: one from its page, or several from the list.

use super::detail_data::EventData;
use crate::events::replay::replay;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::push::OperatorError;
use crate::push::api::subscriptions::visible;
use crate::push::deliveries::retry;
use crate::sources;
use crate::ui::layout::{csrf, detail};
use crate::ui::links::{EVENT_FILTERS, event_path};
use crate::ui::phrases::counted;
use hooks_api::DeliveryState;
use hooks_api::events::{PushTargets, ReplayTargets};
use hooks_api::push::Subscription;
use maud::{Markup, html};
use std::collections::BTreeSet;

/// Events of one request.
const MAX_EVENTS: usize = 200;

fn may_replay(context: &RequestContext) -> bool {
    context.caller.is_admin() || context.caller.acts_as_user()
}

pub fn menu(context: &RequestContext, data: &EventData, here: &str) -> Markup {
    let has_it = |subscription: &Subscription| {
        let mut all = data.deliveries.iter().map(|detail| &detail.delivery);
        all.any(|delivery| {
            delivery.subscription_id == subscription.id && delivery.state == DeliveryState::Delivered
        })
    };
    let missing = data.subscriptions.iter().find(|subscription| !has_it(subscription));
    html! { @if may_replay(context) { details.menu id="replay" {
        summary.button { "Replay…" }
        form.card method="post" action=(format!("{here}/replay?{}", context.query.only(&EVENT_FILTERS))) {
            (csrf(&context.caller))
            (targets(
                context,
                &data.subscriptions,
                missing.map(|subscription| subscription.id.as_str()),
                data.listeners.len(),
                true,
            ))
            div.buttons { button { "Replay" } }
        }
    } } }
}

/// The choice of who receives the events. Only administrators may send them to subscriptions. A single subscription can
/// only be chosen for events of one source; `chosen` is selected at first.
fn targets(
    context: &RequestContext,
    subscriptions: &[Subscription],
    chosen: Option<&str>,
    listening: usize,
    one_source: bool,
) -> Markup {
    let push = context.caller.is_admin() && !subscriptions.is_empty();
    let has_filter = subscriptions.iter().any(|subscription| subscription.settings.r#where.is_some());
    let all = if has_filter { "All subscriptions whose filter matches" } else { "All subscriptions" };
    html! { fieldset {
        legend { "Send to" }
        label.check {
            input type="radio" name="to" value="listeners" checked[!push]; "Connected listeners (" (listening)
            ")"
        }
        @if push && one_source { div.check {
            label.check { input type="radio" name="to" value="subscription" checked; "Subscription" }
            select.short name="subscription" aria-label="Subscription" {
                @for subscription in subscriptions {
                    option value=(subscription.id) selected[chosen == Some(subscription.id.as_str())] {
                        (subscription.settings.name)
                    }
                }
            }
        } }
        @if push {
            label.check {
                input type="radio" name="to" value="all" checked[!one_source]; (all) " (sends duplicates)"
            }
        }
    } }
}

fn target(form: &Pairs) -> Result<ReplayTargets, Error> {
    let push = match form.get("to") {
        Some("listeners") => return Ok(ReplayTargets { listeners: true, push: PushTargets::None }),
        Some("all") => PushTargets::All,
        Some("subscription") => {
            let id = form.text("subscription")?.ok_or(Error::invalid("choose a subscription"))?;
            PushTargets::Only(vec![id.into()])
        }
        _ => return Err(Error::invalid("choose who receives the event")),
    };
    Ok(ReplayTargets { listeners: false, push })
}

pub async fn single(context: RequestContext) -> Result<Response, Error> {
    let (source, sequence) = (context.param("source").to_owned(), context.sequence()?);
    let form = context.form()?;
    let replayed = replay(&context, &source, sequence, &target(&form)?).await?;
    if form.has("now") {
        // Retrying also sends to a receiver that does not respond, without waiting for the next try.
        for id in &replayed.deliveries {
            match retry(&*context.connection().await?, &context.actor(), id).await {
                // A worker is sending it already.
                Ok(()) | Err(OperatorError::NotRetryable { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
    let query = context.query.only(&EVENT_FILTERS).with("done", Some("replayed"));
    Ok(Response::see(event_path(&source, sequence, &query)))
}

/// The chosen events: source and sequence.
pub fn chosen(pairs: &Pairs) -> Result<Vec<(String, i64)>, Error> {
    let read = |id: &str| {
        let (source, sequence) = id.rsplit_once('/')?;
        let sequence = sequence.parse().ok().filter(|n| *n > 0)?;
        (!source.contains('\0')).then(|| (source.to_owned(), sequence))
    };
    let ids: Vec<_> = pairs.all("id").map(read).collect::<Option<_>>().ok_or(Error::NotFound("event"))?;
    match ids.len() {
        0 => Err(Error::invalid("select at least one event")),
        1..=MAX_EVENTS => Ok(ids),
        _ => Err(Error::invalid(format!("select at most {MAX_EVENTS} events"))),
    }
}

/// Asks who receives the chosen events.
pub async fn plan(context: RequestContext) -> Result<Response, Error> {
    let ids = chosen(&context.query)?;
    let visible_sources = context.caller.visible_sources();
    if ids.iter().any(|(source, _)| !visible_sources.covers(source)) {
        return Err(Error::NotFound("event"));
    }
    let sources: BTreeSet<&str> = ids.iter().map(|(source, _)| source.as_str()).collect();
    let mut subscriptions = visible(&context, None).await?;
    subscriptions.retain(|subscription| sources.contains(subscription.source.as_str()));
    let mut listeners = sources::store::listeners::listeners(&*context.connection().await?, None).await?;
    listeners.retain(|listener| sources.contains(listener.source.as_str()));
    let title = format!("Replay {}", counted(ids.len() as i64, "event"));
    let names: Vec<_> = ids.iter().map(|(source, sequence)| format!("{source}/{sequence}")).collect();
    let content = html! { form.card.narrow method="post" action="/events/replay" {
        p { (names.join(", ")) }
        (csrf(&context.caller))
        @for (source, sequence) in &ids {
            input type="hidden" name="id" value=(format!("{source}/{sequence}"));
        }
        (targets(&context, &subscriptions, None, listeners.len(), sources.len() == 1))
        div.buttons { button.first { (title) } a.button href="/events" { "Cancel" } }
    } };
    Ok(detail(&context, ("Events", "/events"), &title, content))
}

pub async fn many(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let (ids, to) = (chosen(&form)?, target(&form)?);
    let mut replayed = 0;
    for (source, sequence) in &ids {
        match replay(&context, source, *sequence, &to).await {
            Ok(_) => replayed += 1,
            // It is being sent already, or has expired since.
            Err(Error::Conflict { .. } | Error::NotFound(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(Response::see(format!("/events?done=replayed_events&n={replayed}")))
}
