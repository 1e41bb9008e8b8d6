//! One page of subscriptions with their status, problems first.

use super::problem_view;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::problems::Problems;
use crate::problems::store::SubscriptionFacts;
use crate::push::store::status::{self, ListedSubscription};
use crate::ui::wording::Tone;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::problems::{Problem, ProblemKind};
use hooks_inspector_api::push::{MAX_COUNTED, StateWord, capped_count};
use std::collections::HashSet;
use std::ops::Range;

/// A subscription with its status.
#[derive(Debug)]
pub struct StatusRow {
    pub subscription: ListedSubscription,
    /// Its most urgent problem.
    pub problem: Option<Problem>,
    /// The undelivered events in words, such as `44 retrying, 5 given up`. Empty if there are none.
    undelivered: String,
}

/// The subscriptions that come first: those with problems, then those with the longest backlog.
fn most_urgent<'a>(problems: &'a Problems, source: Option<&str>) -> Vec<&'a SubscriptionId> {
    let mut ids = Vec::new();
    for Problem { subject, .. } in &problems.all {
        if source.is_none() || source == subject.source.as_deref() {
            ids.extend(&subject.subscription_id);
        }
    }

    let mut busy: Vec<_> = problems.subscriptions.iter().collect();
    busy.retain(|facts| facts.lag.events > 0 && source.is_none_or(|name| name == facts.source));
    busy.sort_by_key(|facts| (-facts.lag.events, &facts.name));
    ids.extend(busy.into_iter().map(|facts| &facts.id));

    let mut seen = HashSet::new();
    ids.retain(|id| seen.insert(*id));
    ids
}

/// Describes a subscription's undelivered events, such as `44 retrying, 5 given up`.
fn undelivered_text(facts: &SubscriptionFacts) -> String {
    let mut parts = Vec::new();

    let retrying = facts.retrying_now();
    if retrying > 0 {
        parts.push(format!("{} retrying", capped_count(retrying)));
    }
    if facts.failed > 0 {
        parts.push(format!("{} given up", capped_count(facts.failed)));
    }

    // If the count of retries has hit its limit, the rest of the backlog may be retrying too, so
    // don't call it waiting.
    let waiting = facts.untried();
    if waiting.events > 0 && retrying <= MAX_COUNTED {
        parts.push(StateWord::Waiting.with_count(&waiting));
    }
    parts.join(", ")
}

impl StatusRow {
    /// Reads the rows at these positions. `problems` must cover `source`, or all sources if
    /// `source` is None.
    pub async fn read_page(
        context: &RequestContext,
        problems: &Problems,
        source: Option<&str>,
        positions: Range<i64>,
    ) -> Result<Vec<Self>, Error> {
        let mut first_ids = most_urgent(problems, source);
        first_ids.truncate(usize::try_from(positions.end).unwrap_or_default());

        let visible = context.caller.visible_sources();
        let db = context.connection().await?;
        let page = status::page(&db, source, visible.names(), &first_ids, positions).await?;

        let mut rows = Vec::new();
        for subscription in page {
            let facts = problems
                .subscriptions
                .iter()
                .find(|facts| facts.id == subscription.id);
            let problem = problems.of_subscription(&subscription.id).next().cloned();
            rows.push(Self {
                problem,
                undelivered: facts.map(undelivered_text).unwrap_or_default(),
                subscription,
            });
        }
        Ok(rows)
    }

    /// The status in a few words.
    pub fn health(&self) -> (Tone, String) {
        let undelivered = self.undelivered.clone();
        let Some(problem) = &self.problem else {
            if !undelivered.is_empty() {
                return (Tone::Busy, undelivered);
            }
            if self.subscription.has_no_match {
                return (Tone::Idle, "No match yet".to_owned());
            }
            return (Tone::Good, "Up to date".to_owned());
        };

        let text = match problem.kind {
            _ if undelivered.is_empty() => problem.label.clone(),
            // The numbers already say what these labels would.
            _ if problem.is_about_failures() => undelivered,
            ProblemKind::Lagging => undelivered,
            _ => format!("{}, {undelivered}", problem.label),
        };
        (problem_view::tone(problem), text)
    }
}
