//! The status of one push subscription: its problems, its progress and its numbers.

use crate::console::parts::chart::AttemptChart;
use crate::console::parts::problem_view;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::problems::Problems;
use crate::problems::store::SubscriptionFacts;
use crate::push;
use crate::push::explain::next_try;
use crate::push::store::status::Activity;
use crate::ui::layout::finding;
use crate::ui::list_address::{ListAddress, Tab};
use crate::ui::phrases::{pending, pending_count};
use crate::ui::words::{Tone, count, duration, prose};
use hooks_inspector_api::problems::ProblemQuery;
use hooks_inspector_api::push::{MAX_COUNTED, Subscription};
use hooks_push_api::SubscriptionState;
use maud::{Markup, html};
use time::OffsetDateTime;

/// The top of a subscription's page.
#[derive(Debug)]
pub struct StatusPanel {
    subscription: Subscription,
    problems: Problems,
    /// What it is doing.
    message: String,
    activity: Activity,
}

/// Links to the delivery that holds up an ordered subscription, if there is one.
pub fn blocker(subscription: &Subscription, activity: &Activity) -> Markup {
    html! {
        @if let Some(id) = &activity.blocked_by
            && let Some(sequence) = activity.blocked_by_sequence
        {
            " Blocked by "
            a href=(format!("/deliveries/{id}")) { (subscription.source) "/" (sequence) } "."
        }
    }
}

impl StatusPanel {
    pub async fn load(
        context: &RequestContext,
        subscription: &Subscription,
    ) -> Result<Self, Error> {
        let query = ProblemQuery {
            source: None,
            subscription: Some(subscription.id.clone()),
        };
        let problems = Problems::read(context, &[], Some(&query)).await?;

        let db = context.connection().await?;
        let mut statuses = push::status::read(&db, std::slice::from_ref(subscription)).await?;
        let status = statuses.pop().ok_or(Error::Internal)?;

        Ok(Self {
            subscription: subscription.clone(),
            problems,
            message: status.message,
            activity: status.activity,
        })
    }

    /// The path of the list of its deliveries in this tab.
    fn deliveries(&self, tab: Tab) -> String {
        ListAddress::of_subscription(&self.subscription.id)
            .with_tab(tab)
            .path()
    }

    /// Renders its problems, those of the relay, and what it is doing.
    fn summary(&self, context: &RequestContext) -> Markup {
        html! {
            @for problem in self.problems.of_subscription(&self.subscription.id) {
                (problem_view::line(context, problem))
            }
            @for problem in self.problems.of_relay() { (problem_view::line(context, problem)) }
            (self.progress(context))
        }
    }

    /// Renders what the subscription is doing, as far as its problems do not say that.
    fn progress(&self, context: &RequestContext) -> Markup {
        let subscription = &self.subscription;
        let activity = &self.activity;
        let has_problem = self
            .problems
            .of_subscription(&subscription.id)
            .next()
            .is_some();
        let is_active =
            subscription.state == SubscriptionState::Active && !subscription.source_paused;
        let is_sending = is_active && subscription.pending() > 0;
        if has_problem && !is_sending && activity.blocked_by.is_none() {
            return html! {};
        }

        // A filter with a typo must not look healthy.
        let has_no_match = subscription.settings.r#where.is_some() && activity.tried == 0;
        let tone = if is_sending {
            Tone::Busy
        } else if is_active && !has_problem && !has_no_match {
            Tone::Good
        } else {
            Tone::Idle
        };

        // The tile Pending, just below, leaves out the deliveries that wait for a retry.
        let facts = self.problems.subscriptions.first();
        let has_only_retries =
            facts.is_some_and(|facts| facts.retrying > 0 && facts.untried().events == 0);
        let words = html! {
            @if !has_problem { (prose(&self.message)) }
            @else if is_sending {
                @if has_only_retries { "Only retries are waiting." }
                @else { (pending(&subscription.lag)) "." }
                (next_try(subscription, activity, OffsetDateTime::now_utc()))
            }
            (blocker(subscription, activity))
        };

        let has_due = activity.due_seconds.is_some_and(|seconds| seconds > 0.0);
        let is_idle = !has_due && activity.in_flight == 0 && !activity.waits_for_period;
        let last_try_failed = subscription.failing_since.is_some();
        let is_waiting = is_active && subscription.open > 0 && (last_try_failed || is_idle);
        let retry = ListAddress::of_subscription(&subscription.id).at("/deliveries/retry");
        let button = html! { @if is_waiting && context.caller.is_operator() {
            a.button.primary[last_try_failed] href=(retry) { "Send backlog now" }
        } };

        finding(tone, words, button)
    }

    /// Renders the status in words and in tiles.
    pub fn tiles(&self, context: &RequestContext, attempts: &AttemptChart) -> Markup {
        let subscription = &self.subscription;
        let activity = &self.activity;
        let longest = subscription.lag.oldest_seconds;

        // The tiles count what their tabs list, so a delivery that waits for a retry has failed.
        let facts = self.problems.subscriptions.first();
        let untried = facts.map_or(subscription.lag, SubscriptionFacts::untried);
        let failures = facts.map_or(subscription.failed, SubscriptionFacts::failures);
        let retrying = facts.map_or(0, |facts| facts.retrying);

        html! {
            ul.findings { (self.summary(context)) }
            div.stats {
                a.stat href=(self.deliveries(Tab::Pending)) {
                    b { (pending_count(&untried)) } span { "Pending" }
                    @if let Some(note) = untried.note() { small { (note) } }
                    @else if retrying > 0 { small { "not tried yet" } }
                }
                a class=(if failures > 0 { "stat bad" } else { "stat" })
                    href=(self.deliveries(Tab::Failed))
                {
                    b { (count(failures, MAX_COUNTED)) } span { "Failed" }
                    @if retrying > 0 { small { (count(retrying, MAX_COUNTED)) " still retrying" } }
                }
                div.stat {
                    b { (longest.map_or("–".to_owned(), duration)) } span { "Longest wait" }
                }
                (attempts.success_tile())
                div.stat {
                    b { (millis(activity.median_ms)) }
                    span { "Median response" }
                    @if activity.p95_ms.is_some() {
                        small { "95% within " (millis(activity.p95_ms)) }
                    }
                }
                div.stat {
                    b { (activity.in_flight) " of " (subscription.window) }
                    span { "Requests in progress" }
                }
            }
        }
    }
}

fn millis(ms: Option<f64>) -> String {
    ms.map_or("–".to_owned(), |ms| duration(ms / 1000.0))
}
