//! The choice of who receives a replay.

use crate::http::error::Error;
use crate::http::{Pairs, RequestContext};
use hooks_inspector_api::events::{PushTargets, ReplayTargets};
use hooks_inspector_api::push::Subscription;
use hooks_push_api::LatestOnly;
use maud::{Markup, html};

/// The receivers that a replay can have.
pub struct TargetChoices<'a> {
    pub subscriptions: &'a [Subscription],
    /// The subscription that is selected at first.
    pub preselected: Option<&'a Subscription>,
    pub listener_count: usize,
    /// Whether all events are of one source. Only then can a single subscription be chosen.
    pub is_one_source: bool,
}

/// The fields that choose who receives the events. Members may not send them to subscriptions.
pub fn target_fields(context: &RequestContext, choices: TargetChoices<'_>) -> Markup {
    let subscriptions = choices.subscriptions;
    let default_id = choices.preselected.map(|subscription| &subscription.id);
    let offers_push = context.caller.is_operator() && !subscriptions.is_empty();
    let offers_one = offers_push && choices.is_one_source;
    // Checked at first: all subscriptions for several sources, else the preselected subscription.
    // The listeners are the fallback.
    let prefers_listeners = !offers_push || (offers_one && default_id.is_none());

    let has_filter = subscriptions
        .iter()
        .any(|subscription| subscription.settings.r#where.is_some());
    let all_label = if has_filter {
        "All subscriptions whose filter matches"
    } else {
        "All subscriptions"
    };

    html! { fieldset {
        legend { "Send to" }
        label.check {
            input type="radio" name="to" value="listeners" checked[prefers_listeners];
            "Connected listeners (" (choices.listener_count) ")"
        }
        @if offers_one { div.check {
            label.check {
                input type="radio" name="to" value="subscription" checked[default_id.is_some()];
                "Subscription"
            }
            select.short name="subscription" aria-label="Subscription" {
                @if default_id.is_none() { option value="" { "Choose…" } }
                @for subscription in subscriptions {
                    option value=(subscription.id) selected[default_id == Some(&subscription.id)] {
                        (subscription.settings.name)
                    }
                }
            }
        } }
        @if offers_one && has_filter && context.caller.is_admin() {
            label.check {
                input type="checkbox" name="ignore_filter" value="1"; "Ignore its filter"
            }
        }
        @if offers_push {
            label.check {
                input type="radio" name="to" value="all" checked[!choices.is_one_source];
                (all_label) " (sends duplicates)"
            }
            (resend_warning(subscriptions))
        }
    } }
}

/// Names the subscriptions to which a replay can send older state last, if there are any.
pub(super) fn resend_warning(subscriptions: &[Subscription]) -> Markup {
    let names: Vec<&str> = subscriptions
        .iter()
        .filter(|subscription| subscription.settings.latest_only.is_some())
        .map(|subscription| subscription.settings.name.as_str())
        .collect();

    html! { @if !names.is_empty() {
        p.note.wait { strong { (names.join(", ")) ": " } (LatestOnly::RESEND_WARNING) }
    } }
}

/// Reads what was chosen in [`target_fields`].
pub(super) fn parse_targets(form: &Pairs) -> Result<ReplayTargets, Error> {
    let push = match form.get("to") {
        Some("listeners") => PushTargets::None,
        Some("all") => PushTargets::All,
        Some("subscription") => {
            let id = form
                .text("subscription")?
                .ok_or(Error::invalid("choose a subscription"))?;
            PushTargets::Only(vec![id.into()])
        }
        _ => return Err(Error::invalid("choose who receives the event")),
    };

    Ok(ReplayTargets {
        listeners: push.is_none(),
        push,
        ignore_filter: form.flag("ignore_filter"),
        dry_run: false,
    })
}
