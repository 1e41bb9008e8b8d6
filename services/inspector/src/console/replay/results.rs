//! The progress and the results of a replay, which the address of its page holds (ADR 48).

use crate::events::bulk_replay::results;
use crate::http::error::Error;
use crate::http::{RequestContext, paging};
use crate::ui::list_address::ListAddress;
use crate::ui::words::{Tone, sign};
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::bulk_replay::{
    BATCH_EVENTS, BatchResults, BusySubscription, EventRange, ReplayTotals, ReplayedEvents,
    ResultCounts, SubscriptionBatch, distinct_events,
};
use hooks_inspector_api::events::{PushTargets, ReplayTargets};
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

/// The events that one batch has queued for a subscription, in a form that keeps an address short.
#[derive(Serialize, Deserialize)]
pub struct QueuedEvents {
    subscription: SubscriptionId,
    /// Each run of consecutive events: how many numbers it skips, and how many it has.
    runs: Vec<(i64, u16)>,
}

impl QueuedEvents {
    /// `events` must be positive and ascending.
    pub fn new(subscription: SubscriptionId, events: &[i64]) -> Self {
        let mut runs = Vec::new();
        let mut previous = 0;
        for run in events.chunk_by(|earlier, later| later - earlier == 1) {
            runs.push((run[0] - previous - 1, run.len() as u16));
            previous = run[run.len() - 1];
        }
        Self { subscription, runs }
    }

    fn events(&self) -> Result<Vec<i64>, Error> {
        let mut events = Vec::new();
        let mut number: i64 = 0;
        for &(skipped, length) in &self.runs {
            if events.len() + usize::from(length) > BATCH_EVENTS {
                return Err(Error::invalid_field("progress", "has too many events"));
            }

            number = number.saturating_add(skipped);
            for _ in 0..length {
                number = number.saturating_add(1);
                events.push(number);
            }
        }
        Ok(events)
    }
}

/// The current results of the latest batch, for each subscription.
pub struct Latest(Vec<BatchResults>);

impl Latest {
    pub async fn read(
        context: &RequestContext,
        source: &str,
        batch: &[QueuedEvents],
    ) -> Result<Self, Error> {
        let mut all = Vec::new();
        for queued in batch {
            let replayed = ReplayedEvents {
                source: source.to_owned(),
                subscription: queued.subscription.clone(),
                events: queued.events()?,
            };
            match results(context, &replayed).await {
                // The subscription was deleted meanwhile.
                Err(Error::NotFound(_)) => {}
                result => all.push(result?),
            }
        }
        Ok(Self(all))
    }

    /// A subscription whose first attempts are worth waiting for.
    pub fn waiting_for(&self) -> Option<BusySubscription> {
        self.0.iter().find_map(BatchResults::waiting_for)
    }

    pub fn mostly_fails(&self) -> bool {
        self.0.iter().any(BatchResults::mostly_fails)
    }

    /// The counts of this batch and the `earlier` ones together.
    pub fn added_to(&self, mut earlier: ResultCounts) -> ResultCounts {
        for results in &self.0 {
            earlier.add(&results.counts);
        }
        earlier
    }

    /// Shows the counts of the whole replay, and links to the subscriptions that fail now.
    pub fn show(&self, earlier: ResultCounts) -> Markup {
        let counts = self.added_to(earlier);
        let tone = if counts.has_failure() {
            Tone::Bad
        } else if counts.queued > 0 {
            Tone::Busy
        } else if counts.delivered > 0 {
            Tone::Good
        } else {
            Tone::Idle
        };
        let is_failing =
            |results: &&BatchResults| results.counts.retrying > 0 || results.counts.failed > 0;

        html! {
            p { (sign(tone)) " " strong { (counts) "." } }
            @for results in self.0.iter().filter(is_failing) { p {
                a href={ "/push/" (results.id) } target="_blank" {
                    "See why " (results.name) " fails, and retry"
                }
            } }
        }
    }
}
