//! The menu that sends an event again.

use super::detail_data::EventData;
use crate::console::replay::targets::{TargetChoices, target_fields};
use crate::http::RequestContext;
use crate::ui::icons::icon;
use crate::ui::layout::csrf;
use crate::ui::list_address::ListAddress;
use hooks_inspector_api::push::Subscription;
use maud::{Markup, html};

/// The menu that replays one event from its page, whose path is `here`.
pub fn show(context: &RequestContext, data: &EventData, here: &str) -> Markup {
    // Prefer a subscription whose filter matches, and that has not received the event.
    let preselected = data
        .subscriptions
        .iter()
        .filter(|subscription| !data.excluding_ids.contains(&subscription.id))
        .min_by_key(|subscription| was_delivered(data, subscription));
    let choices = TargetChoices {
        subscriptions: &data.subscriptions,
        preselected,
        listener_count: data.listeners.len(),
        is_one_source: true,
    };
    let list = ListAddress::of(&context.query);

    html! { @if may_replay(context) { details.menu.right id="replay" {
        summary.button { (icon("retry")) "Replay…" }
        div { form method="post" action=(format!("{here}/replay?{}", list.query())) {
            (csrf(&context.caller))
            (target_fields(context, choices))
            button.primary { "Replay" }
        } }
    } } }
}

fn may_replay(context: &RequestContext) -> bool {
    context.caller.is_operator() || context.caller.acts_as_user()
}

fn was_delivered(data: &EventData, subscription: &Subscription) -> bool {
    data.deliveries.iter().any(|detail| {
        detail.delivery.subscription_id == subscription.id && detail.delivery.is_delivered()
    })
}
