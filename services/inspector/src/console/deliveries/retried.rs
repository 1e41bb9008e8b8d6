//! Shows the outcome of a retry above the list. The retried deliveries are encoded in the list's
//! URL, so the server stores nothing.

use crate::console::parts::queued_results::{
    DeliveryTally, OutcomeCard, QueuedEvents, QueuedResults,
};
use crate::http::error::Error;
use crate::http::{RequestContext, paging};
use crate::ui::icons::styled_icon;
use crate::ui::links::with_query;
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::wording::counted;
use crate::ui::wording::grouped;
use hooks_inspector_api::bulk_replay::{BATCH_EVENTS, ReplayedEvents, ResultCounts};
use hooks_inspector_domain::push::bulk_retry::RetrySummary;
use maud::{Html, html};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The list's query parameter that describes a retry.
pub const RETRIED: &str = "retried";
/// By default, nginx refuses a redirect whose headers don't fit into 4 KiB.
const MAX_ADDRESS_BYTES: usize = 2_000;

/// The content of the parameter [`RETRIED`].
#[derive(Serialize, Deserialize)]
struct RetryParam {
    /// The number of deliveries that the retry has queued.
    count: i64,
    /// How many deliveries were not queued, because newer events have replaced them.
    replaced: i64,
    /// As many of the queued events as fit into the URL, with their source.
    first: Vec<(String, QueuedEvents)>,
}

impl RetryParam {
    fn parse(text: &str) -> Option<Self> {
        if text.len() > MAX_ADDRESS_BYTES {
            return None;
        }

        let retried = paging::decode::<Self>(Some(text)).ok().flatten()?;
        let listed: i64 = retried.first.iter().map(|(_, events)| events.count()).sum();
        if listed > retried.count || listed > BATCH_EVENTS as i64 {
            return None;
        }
        Some(retried)
    }
}

/// The address of `list`, with a parameter that lists as many of the retried deliveries as fit.
pub(super) fn outcome_path(list: &ListAddress, summary: &RetrySummary) -> String {
    for length in (0..=BATCH_EVENTS).rev() {
        let retried = RetryParam {
            count: summary.count,
            replaced: summary.replaced,
            first: first_events(&summary.queued, length),
        };

        let path = path_with_outcome(list, Some(&paging::encode(&retried)));
        if path.len() <= MAX_ADDRESS_BYTES {
            return path;
        }
    }
    list.path()
}

/// The address of a list, with this value of [`RETRIED`].
pub fn path_with_outcome(list: &ListAddress, retried: Option<&str>) -> String {
    with_query(ListAddress::PATH, list.query().with(RETRIED, retried))
}

/// The first `limit` events of the batches, with their sources.
fn first_events(batches: &[ReplayedEvents], mut limit: usize) -> Vec<(String, QueuedEvents)> {
    let mut first = Vec::new();
    for batch in batches {
        if limit == 0 {
            break;
        }

        let events = &batch.events[..limit.min(batch.events.len())];
        limit -= events.len();
        let queued = QueuedEvents::new(batch.subscription.clone(), events);
        first.push((batch.source.clone(), queued));
    }
    first
}

/// What has become of a retry so far.
pub struct RetryOutcome {
    retried: RetryParam,
    results: QueuedResults,
}

impl RetryOutcome {
    /// Reads the results on a database connection of its own. Returns None unless the URL describes
    /// a retry that the caller may see.
    pub async fn read(context: &RequestContext) -> Result<Option<Self>, Error> {
        let Some(text) = context.query.get(RETRIED) else {
            return Ok(None);
        };
        let Some(retried) = RetryParam::parse(text) else {
            return Err(Error::invalid_field(RETRIED, "must come from a retry"));
        };

        let mut results = QueuedResults::default();
        for (source, events) in &retried.first {
            results.read_more(context, source, events).await?;
        }

        if results.batches.is_empty() && retried.count > 0 {
            return Ok(None);
        }
        Ok(Some(Self { retried, results }))
    }

    /// Counts the deliveries in the URL by their result.
    pub fn tally(&self) -> DeliveryTally {
        self.results.tally(ResultCounts::default())
    }

    /// Renders the card above `list`.
    pub fn card(&self, context: &RequestContext, list: &ListAddress) -> Html {
        let tally = self.tally();
        let is_sending = tally.waiting > 0;
        let is_partial = tally.total < self.retried.count;

        let batches = self.results.batches.iter();
        let names: BTreeMap<_, _> = batches.map(|one| (&one.id, one.name.as_str())).collect();

        let delivered = list.without(&[Param::Cause]).with_tab(Tab::Delivered);
        let end = html! {
            @if is_sending {
                span.end { "This continues if you leave the page." }
            } @else if tally.delivered > 0 {
                a.link.end href=(delivered.path()) {
                    "Show delivered events" (styled_icon("right", "small"))
                }
            }
            @if tally.without_result > 0 || is_partial { (refresh_link(context, list)) }
        };
        let remarks = html! {
            @if is_partial { p.hint {
                "The retry has queued " (counted(self.retried.count, "delivery"))
                ". These are the results of the first " (grouped(tally.total)) "."
            } }
            @if self.retried.count + self.retried.replaced == 0 { p.hint {
                "The deliveries were already on their way, or their subscription is paused."
            } }
            @for batch in &self.results.batches {
                @if batch.is_backing_off && batch.untried > 0 { p.hint {
                    "The receiver of " a.link href={ "/subscriptions/" (batch.id) } { (batch.name) }
                    " is unreachable or has asked for a pause, so the rest waits until it is back."
                } }
            }
            @if self.retried.replaced > 0 { p.hint {
                "Replaced by newer events, and not sent: "
                (counted(self.retried.replaced, "delivery")) "."
            } }
        };

        let card = OutcomeCard {
            tally,
            recipients: names.into_values().collect(),
            failed_words: "failed again",
            is_sending,
            is_partial,
            dismiss: Some(list.path()),
            end,
            remarks,
        };
        card.render()
    }
}

/// A "Refresh" link for browsers without JavaScript, which don't get new results by themselves.
pub fn refresh_link(context: &RequestContext, list: &ListAddress) -> Html {
    let path = path_with_outcome(list, context.query.get(RETRIED));
    html! { noscript { " " a.link href=(path) { "Refresh" } } }
}
