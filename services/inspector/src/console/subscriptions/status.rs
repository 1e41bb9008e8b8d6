//! The status of one subscription: its problems, its progress and its numbers.

use crate::console::parts::chart::AttemptChart;
use crate::console::parts::problem_view;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::problems::Problems;
use crate::problems::store::SubscriptionFacts;
use crate::push;
use crate::push::failure_groups::FailureGroups;
use crate::push::problem_errors::problems_with_failures;
use crate::push::store::status::Activity;
use crate::ui::confirm;
use crate::ui::icons::{icon, styled_icon};
use crate::ui::layout::status_line;
use crate::ui::list_address::{ListAddress, Tab};
use crate::ui::wording::{Tone, count, grouped, prose, time_until};
use crate::ui::wording::{capped, counted, pending_count};
use hooks_inspector_api::problems::Problem;
use hooks_inspector_api::push::{MAX_COUNTED, Subscription};
use hooks_push_api::{Lag, SubscriptionState};
use maud::{Html, html};
use time::OffsetDateTime;

/// What a subscription's page says about its present state.
#[derive(Debug)]
pub struct StatusPanel {
    subscription: Subscription,
    problems: Problems,
    /// The failures that the problems and the numbers count.
    pub groups: FailureGroups,
    /// A sentence that says what the subscription is doing.
    message: String,
    pub activity: Activity,
    waiting: Lag,
    retrying: i64,
    given_up: i64,
}

/// Links to the delivery that holds up an ordered subscription, if there is one.
pub fn blocker(subscription: &Subscription, activity: &Activity) -> Html {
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
        let (problems, groups) = problems_with_failures(context, &subscription.id).await?;

        let db = context.connection().await?;
        let mut statuses =
            push::status::read(&db, std::slice::from_ref(subscription), &problems).await?;
        let status = statuses.pop().ok_or(Error::Internal)?;

        let facts = problems.subscriptions.first();
        Ok(Self {
            waiting: facts.map_or(subscription.lag, SubscriptionFacts::untried),
            retrying: facts.map_or(0, SubscriptionFacts::retrying_now),
            given_up: facts.map_or(subscription.failed, |facts| facts.failed),
            subscription: subscription.clone(),
            problems,
            groups,
            message: status.message,
            activity: status.activity,
        })
    }

    fn list(&self, tab: Tab) -> ListAddress {
        ListAddress::of_subscription(&self.subscription.id).with_tab(tab)
    }

    fn own_problems(&self) -> impl Iterator<Item = &Problem> {
        self.problems.of_subscription(&self.subscription.id)
    }

    fn is_active(&self) -> bool {
        self.subscription.state == SubscriptionState::Active && !self.subscription.source_paused
    }

    fn failures(&self) -> i64 {
        self.retrying + self.given_up
    }

    /// Whether deliveries are waiting out a delay, which an operator can end with a retry.
    fn is_delayed(&self) -> bool {
        let activity = &self.activity;
        let has_due = activity.due_seconds.is_some_and(|seconds| seconds > 0.0);
        let is_idle = !has_due && activity.in_flight == 0 && !activity.waits_for_period;
        let last_attempt_failed = self.subscription.failing_since.is_some();

        self.is_active() && self.subscription.open > 0 && (last_attempt_failed || is_idle)
    }

    /// Renders what the subscription is doing, as a list item. Empty if the subscription has a
    /// problem, because the problem's description says more.
    pub fn progress(&self) -> Html {
        let subscription = &self.subscription;
        if subscription.state == SubscriptionState::Deleted {
            return html! { li { (icon("trash")) "Deleted" } };
        }
        if self.own_problems().next().is_some() {
            return html! {};
        }

        // A filter that has matched nothing may have a typo, so it must not look healthy.
        let has_no_match = subscription.settings.r#where.is_some() && self.activity.tried == 0;
        let tone = if self.is_active() && subscription.pending() > 0 {
            Tone::Busy
        } else if self.is_active() && !has_no_match {
            Tone::Good
        } else {
            Tone::Idle
        };

        html! { li {
            (styled_icon(tone.icon(), tone.class()))
            span.cut title=(self.message) { (prose(self.message.trim_end_matches('.'))) }
        } }
    }

    /// Renders the problems of the subscription and of the relay, each with its advice.
    pub fn problem_list(&self, context: &RequestContext) -> Html {
        let is_operator = context.caller.is_operator();

        let problems = self.own_problems().chain(self.problems.of_relay());
        let mut lines =
            Vec::from_iter(problems.map(|problem| problem_view::line(context, problem)));

        if self.activity.blocked_by.is_some() {
            let words = html! {
                "Later events wait, to keep the order." (blocker(&self.subscription, &self.activity))
            };
            lines.push(status_line(Tone::Busy, words, html! {}));
        }

        // If any deliveries are retrying, the "Retry" button above the failures already ends the
        // delay, so no second button is needed.
        if is_operator && self.is_delayed() && self.retrying == 0 && self.waiting.events > 0 {
            let words = html! { "The backlog is waiting for its next attempt." };
            lines.push(status_line(Tone::Busy, words, self.retry_button(context)));
        }

        html! { @if !lines.is_empty() { ul.status-lines { @for line in lines { (line) } } } }
    }

    /// When the next request starts, unless one is in progress or none will start.
    fn next_attempt_at(&self) -> Option<OffsetDateTime> {
        if !self.is_active() || self.activity.in_flight > 0 {
            return None;
        }

        let backoff_until = self.subscription.backoff_until.map(|at| at.0);
        self.activity.next_due.max(backoff_until)
    }

    /// Renders the number of deliveries in each state, with a link to the tab that lists them.
    pub fn numbers(&self, attempts: &AttemptChart) -> Html {
        let failures = self.list(Tab::Failures).path();
        let has_retries = self.retrying > 0;
        let has_given_up = self.given_up > 0;
        // Counting retries stops at a limit, and any further retries are counted as waiting.
        let may_include_retries = self.retrying > MAX_COUNTED && self.waiting.events > 0;

        html! { div.stats {
            (attempts.delivered_tile(&self.list(Tab::All)))
            a.stat href=(self.list(Tab::Waiting).path()) {
                b {
                    @if may_include_retries { "up to " (grouped(self.waiting.events)) }
                    @else { (pending_count(&self.waiting)) }
                }
                span { "Waiting" }
                @if let Some(note) = self.waiting.note() { small { (note) } }
                small { (counted(self.activity.in_flight, "request")) " in progress" }
            }
            a.stat.wait[has_retries] href=(failures) {
                b { (count(self.retrying, MAX_COUNTED)) }
                span { "Retrying" }
                small { @if has_retries && let Some(at) = self.next_attempt_at() {
                    "Next attempt " (time_until(at))
                } }
            }
            a.stat.bad[has_given_up] href=(failures) {
                b { (count(self.given_up, MAX_COUNTED)) }
                span { "Given up" }
                small { @if has_given_up { "Until you retry them" } }
            }
        } }
    }

    /// Renders the heading above the failures, with the buttons that retry or cancel all of them.
    pub fn failure_heading(&self, context: &RequestContext) -> Html {
        let exists = self.subscription.state != SubscriptionState::Deleted;
        let has_buttons = exists && context.caller.is_operator();

        html! { @if self.failures() > 0 { div.head {
            h2 { (capped(self.failures(), "failure")) }
            @if has_buttons { (self.bulk_buttons(context)) }
        } } }
    }

    fn bulk_buttons(&self, context: &RequestContext) -> Html {
        let cancel = self.list(Tab::Failures).at("/deliveries/cancel");
        let is_active = self.subscription.state == SubscriptionState::Active;

        html! { div.buttons {
            (confirm::link(&cancel, "Cancel all", "button"))
            @if is_active || self.given_up > 0 { (self.retry_button(context)) }
        } }
    }

    /// Renders the button that retries the failures, after which the rest of the backlog follows.
    /// Without failures, it retries the deliveries that are delayed.
    fn retry_button(&self, context: &RequestContext) -> Html {
        let failures = self.failures();
        let tab = if failures > 0 {
            Tab::Failures
        } else {
            Tab::All
        };

        // The button shows a number only if the retry covers all failures. A retry skips deliveries
        // that wait for an inactive subscription or that the caller may not change, and only the
        // confirmation page knows how many remain.
        let is_active = self.subscription.state == SubscriptionState::Active;
        let takes_all = is_active && context.caller.is_admin();
        let words = match failures {
            0 => "now".to_owned(),
            1..=MAX_COUNTED if takes_all => counted(failures, "failure"),
            _ => "failures".to_owned(),
        };

        let path = self.list(tab).at("/deliveries/retry");
        let label = html! { (icon("retry")) "Retry " (words) };
        confirm::link(&path, label, "button primary")
    }
}
