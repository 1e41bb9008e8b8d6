//! Replays the open event to subscriptions, to all listeners, or to the caller's forwarder.

use super::detail_data::EventData;
use super::forwarder;
use crate::console::replay::plan;
use crate::console::replay::targets::parse_subscriptions;
use crate::events::bulk_replay::replay_one;
use crate::events::listeners::{self, may_replay};
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::ui::icons::icon;
use crate::ui::links::event_path;
use crate::ui::list_address::ListAddress;
use hooks_inspector_api::bulk_replay::{BulkReplay, SubscriptionBatch};
use hooks_inspector_api::push::Subscription;
use maud::{Html, html};

/// The "Replay…" link of the event's page at the path `here`. `keys.js` finds the link by its id.
pub(super) fn link(context: &RequestContext, here: &str) -> Html {
    let path = ListAddress::of(&context.query).at(&format!("{here}/replay"));

    html! { @if may_replay(context) {
        a.button id="replay" href=(path) data-dialog { (icon("retry")) "Replay…" }
    } }
}

/// Asks before one event is replayed.
pub(crate) async fn confirm(context: RequestContext) -> Result<Response, Error> {
    let data = EventData::read(&context).await?;
    let event = &data.event;

    // Prefer a subscription whose filter matches, and that has not received the event.
    let preferred = data
        .subscriptions
        .iter()
        .filter(|subscription| !data.excluding_ids.contains(&subscription.id))
        .min_by_key(|subscription| was_delivered(&data, subscription));
    let preferred = preferred.map(|subscription| subscription.id.as_str());

    plan::for_event(&context, &event.source, event.sequence, preferred).await
}

/// Replays the event, and returns to its page.
pub(crate) async fn replay(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let done = match form.get("to") {
        // No success message is needed, because the page shows the forwarder's result.
        Some("laptop") => {
            let listener = forwarder::chosen(&context, &form).await?;
            listeners::replay(&context, Some(&listener)).await?;
            None
        }
        Some("listeners") => {
            listeners::replay(&context, None).await?;
            Some("replayed")
        }
        _ => Some(replay_to_subscriptions(&context, &form).await?),
    };

    let list = ListAddress::of(&context.query);
    let query = list.query().replacing("tab", context.query.get("tab"));
    let query = query.with("done", done);
    let path = event_path(context.param("source"), context.sequence()?, &query);
    Ok(Response::see_other(path))
}

/// Replays the event to the form's subscriptions. Returns the value of `done`, which selects the
/// message on the next page.
async fn replay_to_subscriptions(
    context: &RequestContext,
    form: &Pairs,
) -> Result<&'static str, Error> {
    let request = BulkReplay {
        source: context.param("source").to_owned(),
        subscriptions: parse_subscriptions(form)?,
        ignore_filter: form.flag("ignore_filter"),
        ..BulkReplay::default()
    };
    let results = replay_one(context, context.sequence()?, request).await?;

    if results.iter().any(SubscriptionBatch::has_left_alone) {
        return Ok("left_alone");
    }
    if results.iter().any(|result| !result.queued.is_empty()) {
        return Ok("replayed");
    }

    let mut message = "nothing was sent, because the filter excludes this event".to_owned();
    if context.caller.is_admin() {
        message += ": choose another subscription, or select \"Ignore its filter\"";
    }
    Err(Error::invalid(message))
}

fn was_delivered(data: &EventData, subscription: &Subscription) -> bool {
    data.deliveries.iter().any(|detail| {
        detail.delivery.subscription_id == subscription.id && detail.delivery.is_delivered()
    })
}
