//! The progress and the results of a replay, which the address of its page holds (ADR 48).

use crate::console::parts::results::{OutcomeCard, QueuedEvents, Results};
use crate::http::paging;
use crate::ui::list_address::ListAddress;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::bulk_replay::{
    EventRange, ReplayTotals, ResultCounts, SubscriptionBatch, distinct_events,
};
use hooks_inspector_api::events::{PushTargets, ReplayTargets};
use hooks_inspector_api::push::Subscription;
use maud::{Markup, html};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;

/// The page of a replay in batches, which also shows the results of smaller ones.
pub const PATH: &str = "/events/replay-all";

/// A replay that has begun, as the parameter `progress` holds it.
#[derive(Serialize, Deserialize)]
pub struct Progress {
    pub range: EventRange,
    pub push: PushTargets,
    pub ignore_filter: bool,
    pub next_sequence: i64,
    /// None before the first batch and after the last.
    pub cursor: Option<String>,
    pub totals: ReplayTotals,
    /// The results of all batches but the latest.
    #[serde(default)]
    pub earlier: ResultCounts,
    #[serde(default)]
    pub latest: Vec<QueuedEvents>,
    /// Whether the replay has stopped because `latest` mostly fails. The user can continue it.
    #[serde(default)]
    pub has_stopped: bool,
}

/// The address that shows the results of events that were selected in one source. None if nothing
/// was queued.
pub fn results_path(
    source: &str,
    targets: &ReplayTargets,
    results: &[SubscriptionBatch],
) -> Option<String> {
    let mut queued: HashMap<&SubscriptionId, Vec<i64>> = HashMap::new();
    for result in results.iter().filter(|result| !result.queued.is_empty()) {
        queued.entry(&result.id).or_default().extend(&result.queued);
    }

    let events = distinct_events(results, |result| &result.queued);
    let range = EventRange {
        first: *events.first()?,
        last: *events.last()?,
    };
    let latest = queued
        .into_iter()
        .map(|(id, events)| QueuedEvents::new(id.clone(), &events));

    let progress = Progress {
        range,
        push: targets.push.clone(),
        ignore_filter: targets.ignore_filter,
        next_sequence: range.last.saturating_add(1),
        cursor: None,
        totals: ReplayTotals {
            queued: events.len() as u32,
            ..ReplayTotals::default()
        },
        earlier: ResultCounts::default(),
        latest: latest.collect(),
        has_stopped: false,
    };
    let progress = paging::encode(&progress);
    let path = ListAddress::of_source(source).at(PATH);
    Some(format!("{path}&progress={progress}"))
}

/// Shows the results of the whole replay, and links to the subscriptions that fail now.
pub fn outcome_card(progress: &Progress, latest: &Results, recipients: &[Subscription]) -> Markup {
    let names = recipients.iter().map(|one| one.settings.name.as_str());
    let remarks = html! { @for batch in &latest.batches {
        @if batch.counts.retrying > 0 || batch.counts.failed > 0 { p.hint {
            a.link href={ "/push/" (batch.id) } target="_blank" {
                "See why " (batch.name) " fails, and retry"
            }
        } }
    } };

    let card = OutcomeCard {
        tally: latest.tally(progress.earlier),
        recipients: names.collect(),
        failed_words: "failed",
        is_sending: latest.waiting_for().is_some(),
        is_partial: progress.cursor.is_some(),
        dismiss: None,
        end: html! {},
        remarks,
    };
    card.render()
}
