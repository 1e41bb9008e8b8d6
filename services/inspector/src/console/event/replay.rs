//! Asks who receives an event again.

use super::detail_data::EventData;
use crate::console::replay::targets::{Forecasts, TargetChoices, consequence, target_fields};
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::ui::confirm::Confirmation;
use crate::ui::icons::icon;
use crate::ui::links::event_path;
use crate::ui::list_address::ListAddress;
use hooks_inspector_api::push::Subscription;
use maud::{Markup, html};

/// The link from the event's page, whose path is `here`. `keys.js` finds it by its id.
pub(super) fn link(context: &RequestContext, here: &str) -> Markup {
    html! { @if may_replay(context) {
        a.button id="replay" href=(path(context, here)) data-dialog { (icon("retry")) "Replay…" }
    } }
}

fn path(context: &RequestContext, here: &str) -> String {
    ListAddress::of(&context.query).at(&format!("{here}/replay"))
}

/// Asks before one event is replayed.
pub(crate) async fn confirm(context: RequestContext) -> Result<Response, Error> {
    let data = EventData::read(&context).await?;
    let event = &data.event;
    let here = event_path(&event.source, event.sequence, "");

    // Prefer a subscription whose filter matches, and that has not received the event.
    let preselected = data
        .subscriptions
        .iter()
        .filter(|subscription| !data.excluding_ids.contains(&subscription.id))
        .min_by_key(|subscription| was_delivered(&data, subscription));
    let choices = TargetChoices {
        subscriptions: &data.subscriptions,
        preselected,
        listener_count: Some(data.listeners.len()),
        is_one_source: true,
        forecasts: &Forecasts::default(),
    };

    let confirmation = Confirmation {
        question: format!("Replay {}/{}?", event.source, event.sequence),
        consequence: consequence(None, true),
        fields: target_fields(&context, choices),
        action: path(&context, &here),
        back: ListAddress::of(&context.query).at(&here),
        button: may_replay(&context).then(|| "Replay event".to_owned()),
        ..Confirmation::default()
    };
    Ok(confirmation.respond(&context))
}

fn may_replay(context: &RequestContext) -> bool {
    context.caller.is_operator() || context.caller.acts_as_user()
}

fn was_delivered(data: &EventData, subscription: &Subscription) -> bool {
    data.deliveries.iter().any(|detail| {
        detail.delivery.subscription_id == subscription.id && detail.delivery.is_delivered()
    })
}
