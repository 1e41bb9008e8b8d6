//! The form fields that choose who receives a replay.

use crate::http::error::Error;
use crate::http::{Pairs, RequestContext};
use crate::ui::wording::counted;
use crate::ui::wording::grouped;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::bulk_replay::ReplayTotals;
use hooks_inspector_api::events::ReplayTargets;
use hooks_inspector_api::push::Subscription;
use hooks_push_api::Debounce;
use maud::{Html, html};
use std::collections::HashMap;

/// What each subscription would get, according to a dry run. Empty if there was no dry run.
#[derive(Default)]
pub struct Forecasts {
    pub totals: HashMap<SubscriptionId, ReplayTotals>,
    /// The first sequence that was not counted, if time ran out.
    pub uncounted_from: Option<i64>,
    /// The events that are left out, because the search cannot read them.
    pub unjudged: hooks_core::api::Unjudged,
}

impl Forecasts {
    /// Whether the dry run has read all events, and selected none.
    pub(super) fn has_no_events(&self) -> bool {
        let is_empty = |totals: &ReplayTotals| *totals == ReplayTotals::default();
        self.uncounted_from.is_none() && self.totals.values().all(is_empty)
    }

    /// The subscriptions whose filter leaves out some of the events.
    pub(super) fn filtering_subscriptions(&self) -> Vec<SubscriptionId> {
        let all = self.totals.iter();
        let filtering = all.filter(|(_, totals)| totals.filtered_out > 0);
        filtering.map(|(id, _)| id.clone()).collect()
    }

    /// Says what one subscription would get, such as `20 events; 3 are already in its backlog`.
    fn describe(&self, id: &SubscriptionId) -> String {
        let Some(totals) = self.totals.get(id) else {
            return String::new();
        };

        let mut text = self.amount(totals.queued.into(), "event");
        if totals.filtered_out > 0 {
            text += &format!(
                "; its filter leaves out {}{}",
                grouped(totals.filtered_out.into()),
                totals.unreadable_remark()
            );
        }

        let backlog = i64::from(totals.open) + i64::from(totals.not_reached);
        if backlog > 0 {
            let verb = if backlog == 1 { "is" } else { "are" };
            text += &format!("; {} {verb} already in its backlog", grouped(backlog));
        }
        text
    }

    fn describe_all(&self) -> String {
        if self.totals.is_empty() {
            return String::new();
        }

        let queued = self.totals.values().map(|totals| i64::from(totals.queued));
        self.amount(queued.sum(), "delivery")
    }

    fn amount(&self, count: i64, noun: &str) -> String {
        let prefix = if self.uncounted_from.is_some() {
            "at least "
        } else {
            ""
        };
        format!("{prefix}{}", counted(count, noun))
    }
}

/// Says which search has found the events, and that a replay can send duplicates.
pub fn consequence(search: Option<&str>, is_one_event: bool) -> Html {
    let (they_match, them) = if is_one_event {
        ("It matches", "it")
    } else {
        ("They match", "them")
    };

    html! {
        @if let Some(text) = search { (they_match) " " code { (text) } ". " }
        "A receiver gets " (them) " again even if it has accepted " (them) " before."
    }
}

/// The receivers that a replay can have.
pub struct TargetChoices<'a> {
    pub subscriptions: &'a [Subscription],
    /// The subscription that is selected at first.
    pub preselected: Option<&'a Subscription>,
    pub forecasts: &'a Forecasts,
    /// The forecasts that differ if "Ignore its filter" is selected.
    pub unfiltered: &'a Forecasts,
    /// How many listeners are connected. None if several events are replayed, because listeners can
    /// only get single events.
    pub listener_count: Option<usize>,
}

/// The fields that choose who receives the events. Only operators and administrators may send
/// events to subscriptions.
pub fn target_fields(context: &RequestContext, choices: TargetChoices<'_>) -> Html {
    let subscriptions = choices.subscriptions;
    let default_id = choices.preselected.map(|subscription| &subscription.id);
    let offers_push = context.caller.is_operator() && !subscriptions.is_empty();
    let prefers_listeners = !offers_push || default_id.is_none();

    let has_filter = subscriptions
        .iter()
        .any(|subscription| subscription.settings.r#where.is_some());
    let all_label = if has_filter {
        "All subscriptions whose filter matches"
    } else {
        "All subscriptions"
    };

    let may_ignore_filter = offers_push && has_filter && context.caller.is_admin();
    let all_unfiltered = if may_ignore_filter {
        "Choose one instead"
    } else {
        ""
    };

    html! {
        fieldset { legend { "Send to" } div.picks {
            @if offers_push {
                @for subscription in subscriptions {
                    @let id = &subscription.id;
                    @let forecast = remarks(&choices.forecasts.describe(id), &choices.unfiltered.describe(id));
                    (pick(id.as_str(), &subscription.settings.name, &forecast, default_id == Some(id)))
                }
                (pick("all", all_label, &remarks(&choices.forecasts.describe_all(), all_unfiltered), false))
            }
            @if let Some(count) = choices.listener_count {
                (pick("listeners", "Listeners", &remarks(&format!("{count} connected"), ""), prefers_listeners))
            }
        } }
        @if may_ignore_filter {
            label.check {
                input type="checkbox" name="ignore_filter" value="1"; "Ignore its filter"
            }
        }
        @if offers_push { (resend_warning(subscriptions)) }
    }
}

fn pick(value: &str, name: &str, remarks: &Html, is_checked: bool) -> Html {
    html! { label {
        input type="radio" name="to" value=(value) checked[is_checked] required;
        b.cut title=(name) { (name) } " " (remarks)
    } }
}

/// What a choice gets. While "Ignore its filter" is selected, CSS shows `unfiltered` instead, unless
/// that is empty.
fn remarks(usual: &str, unfiltered: &str) -> Html {
    html! {
        @if !usual.is_empty() {
            span.quiet.end.cut.if-filtered[!unfiltered.is_empty()] title=(usual) { (usual) }
        }
        @if !unfiltered.is_empty() {
            span.quiet.end.cut.if-unfiltered title=(unfiltered) { (unfiltered) }
        }
    }
}

/// Warns about subscriptions with `debounce`, where a replayed old event can arrive after a newer
/// event and so overwrite newer state. Empty if there are none.
fn resend_warning(subscriptions: &[Subscription]) -> Html {
    let names: Vec<&str> = subscriptions
        .iter()
        .filter(|subscription| subscription.settings.debounce.is_some())
        .map(|subscription| subscription.settings.name.as_str())
        .collect();

    html! { @if !names.is_empty() {
        p.note.wait { strong { (names.join(", ")) ": " } (Debounce::RESEND_WARNING) }
    } }
}

/// Reads the subscriptions that were chosen in [`target_fields`].
pub fn parse_subscriptions(form: &Pairs) -> Result<ReplayTargets, Error> {
    match form.text("to")?.as_deref() {
        Some("all") => Ok(ReplayTargets::All),
        Some(id) => Ok(ReplayTargets::Only(vec![id.into()])),
        None => Err(Error::invalid("choose who receives the event")),
    }
}
