//! Why the deliveries of the chosen subscription fail.

use super::count::{Count, Undelivered};
use super::filter::chosen_cause;
use super::view::View;
use crate::console::parts::failures::{findings_link, limit_note};
use crate::console::parts::outcome::{last_error, preview};
use crate::events::undelivered::{Entries, Entry};
use crate::http::error::Error;
use crate::push::api::deliveries::details;
use crate::push::cause::Cause;
use crate::push::store::deliveries::failures;
use crate::ui::icons::styled_icon;
use crate::ui::list_address::{Param, Tab};
use crate::ui::phrases::status_text;
use crate::ui::words::grouped;
use hooks_core::db::Connection;
use hooks_core::event::delivery::DeliveryId;
use hooks_inspector_api::push::DeliveryDetail;
use hooks_push_api::SubscriptionState;
use maud::{Markup, html};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

/// How many causes show an example of their error.
const MAX_EXAMPLES: usize = 5;
/// How many subscriptions get a link to their causes. The menu of subscriptions has the others.
const MAX_SUBSCRIPTIONS: usize = 3;

/// The causes of the newest failures. Only the tab Failed of one subscription has any.
#[derive(Debug, Default)]
pub(super) struct Causes {
    by_delivery: HashMap<DeliveryId, Cause>,
    /// Whether there may be more failures than were read.
    is_partial: bool,
    pub chosen: Option<Cause>,
    /// The listed deliveries of each cause, the most frequent cause first.
    groups: Vec<(Cause, Vec<DeliveryId>)>,
    /// The newest delivery of each of the first groups.
    examples: Vec<DeliveryDetail>,
}

impl Causes {
    pub async fn read(
        view: &View<'_>,
        db: &Connection,
        undelivered: &Undelivered,
    ) -> Result<Self, Error> {
        let (Tab::Failed, Some(subscription)) = (view.tab, &view.chosen) else {
            return Ok(Self::default());
        };

        let failures = failures(db, &subscription.id).await?;
        let with_cause = failures
            .rows
            .into_iter()
            .filter_map(|row| Some((row.id, row.cause?)));
        let mut causes = Self {
            by_delivery: with_cause.collect(),
            is_partial: failures.is_partial,
            chosen: chosen_cause(&view.address)?,
            ..Self::default()
        };
        causes.groups = causes.group(&undelivered.failed);

        if !causes.groups.is_empty() && !view.has_search() {
            let first_groups = causes.groups.iter().take(MAX_EXAMPLES);
            let newest_ids: Vec<_> = first_groups.map(|(_, ids)| ids[0].clone()).collect();
            causes.examples = details(view.context, db, &newest_ids).await?;
        }
        Ok(causes)
    }

    fn group(&self, failed: &Entries) -> Vec<(Cause, Vec<DeliveryId>)> {
        let mut by_cause: BTreeMap<Cause, Vec<DeliveryId>> = BTreeMap::new();
        for entry in &failed.items {
            if let Some(cause) = self.of(entry) {
                by_cause
                    .entry(cause)
                    .or_default()
                    .extend(entry.delivery_id.clone());
            }
        }

        let mut groups = Vec::from_iter(by_cause);
        groups.sort_by_key(|(_, ids)| Reverse(ids.len()));
        groups
    }

    fn of(&self, entry: &Entry) -> Option<Cause> {
        self.by_delivery.get(entry.delivery_id.as_ref()?).copied()
    }

    /// The entries that have the chosen cause, or all if none is chosen.
    pub fn narrow(&self, entries: &Entries) -> Entries {
        let mut entries = entries.clone();
        if self.chosen.is_some() {
            entries.items.retain(|entry| self.of(entry) == self.chosen);
        }
        entries
    }

    /// Renders one line for each cause, the most frequent first. A search has no lines, because it
    /// reads only as many events as its page needs.
    pub fn card(&self, view: &View<'_>, undelivered: &Undelivered) -> Markup {
        if view.tab == Tab::Failed && view.chosen.is_none() && !view.has_search() {
            return failing_subscriptions(view, undelivered);
        }

        let Some(subscription) = view.chosen.as_ref().filter(|_| !self.groups.is_empty()) else {
            return html! {};
        };

        let findings = findings_link(&subscription.id);
        if view.has_search() {
            // The link of a finding leads here.
            return html! {
                @if let Some(cause) = self.chosen { div.why.card data-finding-of=(cause) {} }
                (findings)
            };
        }

        html! {
            section.why.card id="causes" aria-label="Why they fail" {
                ul { @for (cause, ids) in &self.groups {
                    @let example = self.examples.iter().find(|detail| detail.delivery.id == ids[0]);
                    li data-finding-of=(cause) {}
                    (self.line(view, *cause, ids.len(), example))
                } }
                @if self.is_partial { div.advice { (limit_note()) } }
            }
            (findings)
        }
    }

    fn line(
        &self,
        view: &View<'_>,
        cause: Cause,
        count: usize,
        example: Option<&DeliveryDetail>,
    ) -> Markup {
        let more = if self.is_partial { "+" } else { "" };
        let count = format!("{}{more}", grouped(count as i64));
        let address = view.address.with(Param::Cause, &cause.to_string());

        let state = view.chosen.as_ref().map(|subscription| subscription.state);
        let may_retry = view.context.caller.is_operator()
            && state == Some(SubscriptionState::Active)
            && cause.can_retry();

        html! { li.cause {
            a href=(address.path()) aria-current=[(self.chosen == Some(cause)).then_some("true")] {
                span.status.bad { (cause.label()) } " "
                samp.cut { (explanation(cause, example)) } " "
                b { (count) }
            }
            @if may_retry {
                a.button.plain href=(address.at("/deliveries/retry"))
                    aria-label={ "Retry the " (count) " with the cause " (cause.label()) }
                {
                    "Retry…"
                }
            }
        } }
    }
}

/// Leads to the causes of the subscriptions with the most failures, because only the list of one
/// subscription has causes and findings.
fn failing_subscriptions(view: &View<'_>, undelivered: &Undelivered) -> Markup {
    let mut counts = HashMap::new();
    for entry in &undelivered.failed.items {
        *counts.entry(&entry.subscription_id).or_insert(0) += 1;
    }

    let mut failing: Vec<_> = view
        .subscriptions
        .iter()
        .filter(|subscription| view.visible.covers(&subscription.source))
        .filter_map(|subscription| Some((subscription, *counts.get(&subscription.id)?)))
        .collect();
    failing.sort_by_key(|(_, count)| Reverse(*count));
    failing.truncate(MAX_SUBSCRIPTIONS);
    let may_be_more = undelivered.count_failed(&undelivered.failed).may_be_more;

    html! { @if !failing.is_empty() {
        section.why.card id="causes" aria-label="Where they fail" {
            ul { @for (subscription, count) in failing { li.cause {
                a href=(view.path_with(Param::Subscription, Some(subscription.id.as_str()))) {
                    span.cut { (subscription.settings.name) } " "
                    span.count.bad { (Count::exactly(count).or_more_if(may_be_more)) } " "
                    span.link.end { "See why" (styled_icon("right", "small")) }
                }
            } } }
        }
    } }
}

/// What the receiver said to an example, or else what the cause means.
fn explanation(cause: Cause, example: Option<&DeliveryDetail>) -> String {
    let error = example.and_then(|example| {
        example
            .queue
            .unsent_reason
            .as_deref()
            .or(last_error(example))
    });

    match (cause, error, example) {
        (Cause::Ended(_), _, Some(example)) => example.status_message.clone(),
        (_, Some(error), _) => preview(error).lines().next().unwrap_or_default().to_owned(),
        (Cause::Status(status), _, _) => status_text(status),
        _ => String::new(),
    }
}
