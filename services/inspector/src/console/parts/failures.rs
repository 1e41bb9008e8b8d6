//! The failures of a subscription, grouped by cause.

use super::outcome;
use crate::event_log::store::events::WITHOUT_BODY;
use crate::event_log::store::summaries::{self, SummaryRequest};
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::push::api::deliveries::details;
use crate::push::cause::Cause;
use crate::push::store::deliveries::{FailureRow, failures};
use crate::ui::layout::finding;
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::words::{Tone, grouped, time_ago};
use hooks_core::db::{Connection, unless_locked};
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_core::timing::day::Day;
use hooks_inspector_api::push::{DeliveryDetail, MAX_COUNTED, Subscription};
use hooks_push_api::SubscriptionState;
use maud::{Markup, html};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

/// How many groups show an example of their error. The smaller groups are folded.
const MAX_OPEN: usize = 3;
/// For how many events of a group the type is read.
const MAX_SAMPLED: usize = 50;
/// How many types a group names. The others are counted.
const MAX_TYPES: usize = 5;

/// The deliveries that have failed, or wait for a retry, for the same reason.
struct CauseGroup {
    cause: Cause,
    /// The delivery of the newest event.
    newest: DeliveryId,
    /// Its newest deliveries, whose event types are shown.
    sample: Vec<FailureRow>,
    failed: i64,
    retrying: i64,
}

/// The link to the findings. `findings.js` follows it by itself, and fills the elements that have
/// `data-finding-of`.
pub fn findings_link(subscription: &SubscriptionId) -> Markup {
    let path = format!("/push/{subscription}/findings");
    html! {
        a id="findings-from" href=(path) hidden {}
        noscript { p.advice { a.link href=(path) { "What do the failed events have in common?" } } }
    }
}

/// Says that the causes cover only a part of the deliveries.
pub fn limit_note() -> Markup {
    html! { p.quiet {
        "Causes are shown for up to " (grouped(MAX_COUNTED)) " failed and " (grouped(MAX_COUNTED))
        " pending deliveries. A retry includes all with that cause."
    } }
}

/// Groups deliveries by their cause, the largest group first.
fn groups(rows: Vec<FailureRow>, source: &str) -> Vec<CauseGroup> {
    let mut groups: BTreeMap<Cause, CauseGroup> = BTreeMap::new();
    for row in rows {
        let Some(cause) = row.cause else { continue };
        let group = groups.entry(cause).or_insert_with(|| CauseGroup {
            cause,
            newest: row.id.clone(),
            sample: Vec::new(),
            failed: 0,
            retrying: 0,
        });

        match row.state {
            DeliveryState::Failed => group.failed += 1,
            _ => group.retrying += 1,
        }
        // The caller may not be allowed to see an event that was replayed from another source.
        if group.sample.len() < MAX_SAMPLED && row.source == source {
            group.sample.push(row);
        }
    }

    let mut groups: Vec<CauseGroup> = groups.into_values().collect();
    groups.sort_by_key(|group| Reverse(group.failed + group.retrying));
    groups
}

/// Reads the types of the sampled events, by sequence.
async fn event_types(
    db: &Connection,
    groups: &[CauseGroup],
) -> Result<HashMap<i64, String>, Error> {
    let mut by_day: BTreeMap<Day, Vec<SummaryRequest<'_>>> = BTreeMap::new();
    for row in groups.iter().flat_map(|group| &group.sample) {
        let day = Day::containing(row.received_at);
        by_day.entry(day).or_default().push(SummaryRequest {
            source: &row.source,
            sequence: row.sequence,
            with_body: false,
        });
    }

    let mut types = HashMap::new();
    for (day, requests) in by_day {
        let read = summaries::read(db, day, &requests, WITHOUT_BODY);
        for event in unless_locked(db, read).await? {
            if let Some(event_type) = event.event_type {
                types.insert(event.sequence, event_type);
            }
        }
    }
    Ok(types)
}

/// The failures of a subscription.
pub struct FailureGroups<'a> {
    context: &'a RequestContext,
    subscription: &'a Subscription,
    groups: Vec<CauseGroup>,
    /// The newest delivery of each group that is not folded.
    examples: Vec<DeliveryDetail>,
    /// The types of the sampled events, by sequence.
    event_types: HashMap<i64, String>,
    /// Whether the groups may have more deliveries than were counted.
    is_partial: bool,
}

impl<'a> FailureGroups<'a> {
    /// Reads the failures, if there are any. Takes its own connection.
    pub async fn read(
        context: &'a RequestContext,
        subscription: &'a Subscription,
    ) -> Result<Option<Self>, Error> {
        let db = context.connection().await?;
        let failures = failures(&db, &subscription.id).await?;
        let groups = groups(failures.rows, &subscription.source);
        if groups.is_empty() {
            return Ok(None);
        }

        let open = groups.iter().take(MAX_OPEN);
        let ids: Vec<DeliveryId> = open.map(|group| group.newest.clone()).collect();
        Ok(Some(Self {
            context,
            subscription,
            examples: details(context, &db, &ids).await?,
            event_types: event_types(&db, &groups).await?,
            groups,
            is_partial: failures.is_partial,
        }))
    }

    /// Renders the groups below their heading.
    pub fn section(&self) -> Markup {
        let (open, folded) = self.groups.split_at(self.groups.len().min(MAX_OPEN));

        html! {
            h2 { "Failures by cause" }
            (self.list(open))
            @if !folded.is_empty() {
                details { summary { (folded.len()) " more" } (self.list(folded)) }
            }
            (findings_link(&self.subscription.id))
            @if self.is_partial { (limit_note()) }
            @if self.groups.iter().any(|group| matches!(group.cause, Cause::Status(_))) {
                (outcome::offer_to_record(self.context, self.subscription))
            }
        }
    }

    fn list(&self, groups: &[CauseGroup]) -> Markup {
        html! { ul.findings.causes { @for group in groups { (self.line(group)) } } }
    }

    /// Names the event types of a group, the most frequent first.
    fn types(&self, group: &CauseGroup) -> Markup {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for row in &group.sample {
            if let Some(name) = self.event_types.get(&row.sequence) {
                *counts.entry(name).or_default() += 1;
            }
        }

        let mut names: Vec<&str> = counts.keys().copied().collect();
        names.sort_by_key(|name| Reverse(counts[name]));
        names.truncate(MAX_TYPES);
        let is_sample = (group.sample.len() as i64) < group.failed + group.retrying;

        html! { @if !names.is_empty() { div.quiet {
            "Event types" @if is_sample { " of the newest " (group.sample.len()) } ": "
            (names.join(", "))
            @if counts.len() > MAX_TYPES { " and " (counts.len() - MAX_TYPES) " more" }
        } } }
    }

    fn line(&self, group: &CauseGroup) -> Markup {
        let cause = group.cause;
        let total = grouped(group.failed + group.retrying);
        let more = if self.is_partial { "+" } else { "" };
        let name = format!("{} × {total}{more}", cause.label());
        let example = self
            .examples
            .iter()
            .find(|detail| detail.delivery.id == group.newest);

        let list = ListAddress::of_subscription(&self.subscription.id);
        let cause_name = cause.to_string();
        let failed = list.with_tab(Tab::Failed).with(Param::Cause, &cause_name);
        let retry_path = list.with(Param::Cause, &cause_name).at("/deliveries/retry");

        let words = html! {
            a href=(failed.path()) { strong { (name) } }
            span.quiet {
                @if group.retrying == 0 { " · failed" }
                @else if group.failed == 0 { " · waiting for a retry" }
                @else {
                    " · " (grouped(group.failed)) " failed · "
                    (grouped(group.retrying)) " waiting for a retry"
                }
                @if let Some(example) = example {
                    " · newest event " (time_ago(example.delivery.received_at))
                }
            }
            (self.types(group))
            div data-finding-of=(cause) {}
            @if let Some(example) = example { (example_error(cause, example)) }
        };

        let is_active = self.subscription.state == SubscriptionState::Active;
        let retry = html! {
            @if self.context.caller.is_operator() && is_active && cause.can_retry() {
                a.button href=(retry_path) aria-label=(format!("Retry {name}")) { "Retry…" }
            }
        };

        let tone = if group.failed > 0 {
            Tone::Bad
        } else {
            Tone::Busy
        };
        finding(tone, words, retry)
    }
}

fn example_error(cause: Cause, example: &DeliveryDetail) -> Markup {
    if matches!(cause, Cause::Ended(_)) {
        return html! { div { (example.status_message) } };
    }

    let unsent_reason = example.queue.unsent_reason.as_deref();
    outcome::error_block(unsent_reason.or(outcome::last_error(example)))
}
