//! One page of subscriptions with their badges, problems first.

use super::{outcome, problem_view};
use crate::http::error::Error;
use crate::http::{RequestContext, encode};
use crate::problems::Problems;
use crate::problems::store::SubscriptionFacts;
use crate::push::api::subscriptions::url_for_caller;
use crate::push::store::status::{self, ListedSubscription, Traffic};
use crate::ui::fields::filter_text;
use crate::ui::links::new_subscription_path;
use crate::ui::list_address::{ListAddress, Tab};
use crate::ui::phrases::pending_count;
use crate::ui::plot::Axis;
use crate::ui::words::{self, Tone, count, grouped, percent, time_ago};
use hooks_core::event::delivery::{DeliveryState, SubscriptionId};
use hooks_inspector_api::problems::{Problem, ProblemKind};
use hooks_inspector_api::push::{MAX_COUNTED, StateWord};
use hooks_push_api::Lag;
use maud::{Markup, html};
use std::collections::{HashMap, HashSet};
use std::ops::Range;
use time::{Duration, OffsetDateTime};

/// Rows per page of a table.
pub const PAGE_ROWS: i64 = 50;

/// A subscription with its status.
#[derive(Debug)]
pub struct StatusRow {
    pub subscription: ListedSubscription,
    /// Its most urgent problem.
    problem: Option<Problem>,
    /// The events that wait for their first try.
    untried: Lag,
    /// The deliveries that were given up, or wait for a retry.
    failures: i64,
    traffic: Option<Traffic>,
}

/// A part of the list of subscriptions.
#[derive(Debug)]
pub struct StatusList {
    pub rows: Vec<StatusRow>,
    /// How many subscriptions precede these.
    offset: i64,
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

fn new_link(source: Option<&str>) -> Markup {
    let path = source.map_or("/push/new".to_owned(), new_subscription_path);
    html! { a.button.primary href=(path) { "New subscription" } }
}

fn recent_attempts(traffic: &Traffic) -> Markup {
    html! {
        (grouped(traffic.attempts))
        @if traffic.attempts > 0 {
            " " small { (percent(traffic.succeeded, traffic.attempts)) " succeeded" }
        }
    }
}

fn last_delivery(traffic: &Traffic) -> Markup {
    let (Some(id), Some(state), Some(at)) = (
        &traffic.last_delivery_id,
        traffic.last_state,
        traffic.last_at,
    ) else {
        return html! { span.quiet { "none" } };
    };

    let name = match state {
        DeliveryState::Delivered => "Delivered",
        DeliveryState::Failed => "Failed",
        DeliveryState::Cancelled => "Cancelled",
        DeliveryState::Pending | DeliveryState::Processing => "Pending",
    };
    html! {
        a href=(format!("/deliveries/{id}")) { (words::status(outcome::tone(state), name)) }
        " " small { (time_ago(at)) }
    }
}

impl StatusList {
    /// Reads the rows at these positions. `problems` must cover `source`, or else all sources.
    pub async fn load(
        context: &RequestContext,
        problems: &Problems,
        source: Option<&str>,
        positions: Range<i64>,
    ) -> Result<Self, Error> {
        let offset = positions.start;
        let mut first_ids = most_urgent(problems, source);
        first_ids.truncate(usize::try_from(positions.end).unwrap_or_default());

        let visible = context.caller.visible_sources();
        let db = context.connection().await?;
        let page = status::page(&db, source, visible.names(), &first_ids, positions).await?;

        // The page of a subscription counts the same periods.
        let day = Axis::aligned(Duration::DAY, OffsetDateTime::now_utc());
        let listed: Vec<_> = page.iter().collect();
        let traffic = status::traffic(&db, &listed, day.from, day.slot_length()).await?;
        let mut traffic_by_id: HashMap<_, _> = traffic
            .into_iter()
            .map(|traffic| (traffic.subscription_id.clone(), traffic))
            .collect();

        let mut rows = Vec::new();
        for subscription in page {
            let facts = problems
                .subscriptions
                .iter()
                .find(|facts| facts.id == subscription.id);
            let problem = problems.of_subscription(&subscription.id).next().cloned();
            rows.push(StatusRow {
                problem,
                untried: facts.map(SubscriptionFacts::untried).unwrap_or_default(),
                failures: facts.map_or(0, SubscriptionFacts::failures),
                traffic: traffic_by_id.remove(&subscription.id),
                subscription,
            });
        }
        Ok(Self { rows, offset })
    }

    /// The button beside the table's heading. An empty table has its own.
    pub fn add_button(&self, context: &RequestContext, source: Option<&str>) -> Markup {
        html! { @if context.caller.is_admin() && !self.rows.is_empty() { (new_link(source)) } }
    }

    /// One row per subscription. `source` is set if the list has only those of one source.
    pub fn table(&self, context: &RequestContext, source: Option<&str>) -> Markup {
        html! {
            div.card.scroll { table.records {
                thead { tr {
                    th { "Subscription" } th { "Source" } th { "Status" }
                    th.num { "Attempts (24 h)" } th { "Last delivery" }
                } }
                tbody {
                    @for row in &self.rows { tr {
                        td.lead.name {
                            a href=(row.path()) { (row.subscription.settings.name) }
                            @let ListedSubscription { settings, source, .. } = &row.subscription;
                            small { (url_for_caller(context, settings, source)) }
                        }
                        td {
                            (row.subscription.source)
                            @if let Some(filter) = &row.subscription.settings.r#where {
                                small { code { (filter_text(filter)) } }
                            }
                        }
                        td { (row.badge()) }
                        @if let Some(own) = &row.traffic {
                            td.num.whole data-l="attempts (24 h)" { (recent_attempts(own)) }
                            td.whole data-l="last delivery" { (last_delivery(own)) }
                        }
                    } }
                    @if self.rows.is_empty() { tr { td.none colspan="5" {
                        "No subscriptions yet. A subscription sends a source's events to a URL, \
                         with retries. "
                        @if context.caller.is_admin() { (new_link(source)) }
                        @else { "Ask an administrator for one." }
                    } } }
                }
            } }
            (self.page_links(source))
        }
    }

    /// The links to the neighbouring pages, if there are any.
    fn page_links(&self, source: Option<&str>) -> Markup {
        let total = self.rows.first().map_or(0, |row| row.subscription.total);
        let end = self.offset + self.rows.len() as i64;
        let page = self.offset / PAGE_ROWS + 1;
        let link = |page: i64| match source {
            Some(name) => format!("/push?source={}&page={page}", encode(name)),
            None => format!("/push?page={page}"),
        };

        html! { @if total > PAGE_ROWS {
            p.quiet {
                (grouped(self.offset + 1)) " to " (grouped(end)) " of " (grouped(total))
                " subscriptions, problems first."
            }
            div.buttons {
                @if page > 1 { a.button href=(link(page - 1)) { "Previous" } }
                @if end < total { a.button href=(link(page + 1)) { "Next" } }
            }
        } }
    }
}

impl StatusRow {
    /// The path of the subscription's page.
    pub fn path(&self) -> String {
        format!("/push/{}", self.subscription.id)
    }

    /// Whether it has a filter that no event has passed, which must not look healthy.
    fn has_no_match(&self) -> bool {
        let has_delivery = self
            .traffic
            .as_ref()
            .is_some_and(|traffic| traffic.last_delivery_id.is_some());
        self.subscription.settings.r#where.is_some() && !has_delivery
    }

    /// The status in a word or two.
    fn status(&self) -> (Tone, &str) {
        match &self.problem {
            Some(problem) => (problem_view::tone(problem), &problem.label),
            None if self.untried.only_waits_for_period() => (Tone::Busy, "Waiting"),
            None if self.untried.events + self.failures > 0 => (Tone::Busy, "Sending"),
            None if self.has_no_match() => (Tone::Idle, "No match yet"),
            None => (Tone::Good, "Up to date"),
        }
    }

    /// The status for lists: a badge, and the number that explains it.
    pub fn badge(&self) -> Markup {
        let (tone, label) = self.status();
        let badge = match &self.problem {
            Some(problem) => problem_view::badge(problem),
            None => problem_view::plain_badge(&self.subscription.settings.name, tone, label),
        };
        let list = ListAddress::of_subscription(&self.subscription.id);

        html! { span.standing {
            (badge) " "
            @if self.failures > 0 {
                a href=(list.with_tab(Tab::Failed).path()) {
                    (count(self.failures, MAX_COUNTED)) " failed"
                }
            } @else if self.untried.events > 0 {
                a href=(list.with_tab(Tab::Pending).path()) {
                    (StateWord::Waiting.with_count(&self.untried))
                }
            }
        } }
    }

    /// The status for a route, which has room for either the label or the number.
    pub fn health(&self) -> (Tone, String) {
        let (tone, label) = self.status();
        let text = match self.problem.as_ref().map(|problem| problem.kind) {
            Some(
                ProblemKind::Failing
                | ProblemKind::Blocked
                | ProblemKind::FailedDeliveries
                | ProblemKind::Retrying,
            ) if self.failures > 0 => format!("{} failed", count(self.failures, MAX_COUNTED)),
            Some(ProblemKind::Lagging) => format!("{} waiting", pending_count(&self.untried)),
            _ => label.to_owned(),
        };
        (tone, text)
    }

    pub fn has_problem(&self) -> bool {
        self.problem.is_some()
    }
}
