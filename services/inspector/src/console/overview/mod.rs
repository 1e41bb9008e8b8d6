//! The home page, which shows whether everything is fine, and where to look if not.

pub mod first_visit;

use crate::console::parts::chart::AttemptChart;
use crate::console::parts::problem_view;
use crate::console::parts::source_wiring::{self, SUBSCRIPTION_COLUMNS, Wiring, WiringDetail};
use crate::console::subscriptions::alerts;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::overview::api;
use crate::problems::{Problems, unreadable};
use crate::push::problem_errors::problems_with_errors;
use crate::sources;
use crate::sources::api::sources::{count_received, visible};
use crate::ui::confirm::Confirmation;
use crate::ui::icons::{icon, styled_icon};
use crate::ui::layout::{page, page_with};
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::period;
use crate::ui::plot::{self, SampledSpan, Unit};
use crate::ui::wording::{Tone, grouped, status, time_ago};
use crate::ui::wording::{counted, pending_since};
use first_visit::FirstVisit;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::overview::{Overview, Period};
use hooks_inspector_api::problems::{NextAction, Problem, ProblemKind, ProblemQuery};
use hooks_inspector_api::sources::{Source, SourceStatus};
use hooks_push_api::Lag;
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use uuid::Uuid;

/// The maximum number of sources that the page shows.
const MAX_SOURCES: usize = 8;

/// Everything that the page shows, as far as the caller may see it.
struct RelayStatus {
    period: Period,
    overview: Overview,
    sources: Vec<Source>,
    /// The number of events that each source received in the period.
    received: HashMap<String, i64>,
    /// Whether `received` may be too low, because the sampled counts don't cover the whole period.
    is_partial: bool,
    problems: Problems,
    attempts: AttemptChart,
}

/// Asks before a warning is dismissed.
pub(crate) async fn confirm_dismiss(context: RequestContext) -> Result<Response, Error> {
    let id = context.uuid("id", "problem")?;
    let problem = dismissible_problem(&context, id).await?;

    let consequence = if problem.kind == ProblemKind::UnreadableEvents {
        "These events are not sent, and expire with their source's retention. Later unreadable \
         events are not dismissed."
    } else {
        "It disappears for everybody."
    };
    let confirmation = Confirmation {
        question: "Dismiss this warning?".to_owned(),
        consequence: html! { (consequence) },
        facts: vec![
            ("About", html! { (problem.subject.name) }),
            ("Warning", problem_view::text(&problem)),
        ],
        action: format!("/problems/{id}/dismiss"),
        back: "/".to_owned(),
        button: Some("Dismiss warning".to_owned()),
        ..Confirmation::default()
    };
    Ok(confirmation.respond(&context))
}

async fn dismissible_problem(context: &RequestContext, id: Uuid) -> Result<Problem, Error> {
    // The list has another id for unreadable events as soon as one more arrives.
    let events = unreadable::problem(&*context.connection().await?, id).await?;
    if let Some(problem) = events {
        return Ok(problem);
    }

    let sources = visible(context).await?;
    let problems = Problems::read(context, &sources, None).await?;
    let mut listed = problems.all.into_iter();
    listed
        .find(|problem| problem.next_step.occurrence_id == Some(id))
        .ok_or(Error::NotFound("problem"))
}

pub(crate) async fn dismiss(context: RequestContext) -> Result<Response, Error> {
    crate::problems::dismiss(&context).await?;
    Ok(Response::see_other("/"))
}

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let mut sources = visible(&context).await?;
    if sources.is_empty() && !context.caller.is_admin() {
        let text = "You don’t have access to any source yet. Ask an administrator.";
        return Ok(page(
            &context,
            "Overview",
            html! { div.card { p { (text) } } },
        ));
    }

    let problems = problems_with_errors(&context, &sources, &ProblemQuery::default()).await?;
    let visit = FirstVisit::read(&context, &sources).await?;
    if let Some(visit) = &visit
        && visit.provider().is_none()
    {
        return visit.page(&problems).await;
    }

    let period = period::chosen(&context, Period::Hour);
    let (overview, span) = api::read(&context, period).await?;

    let since = span.to - period::length(period);
    let db = context.connection().await?;
    let heads = sources::store::sources::heads(&db).await?;
    let (received, partly_counted) = count_received(&db, &heads, since).await?;
    drop(db);

    let attempts = AttemptChart::of_caller(&context, period, span.axis).await?;

    let listed = listed_sources(&sources, &problems);
    let shown = &listed[..listed.len().min(MAX_SOURCES)];
    let mut wirings = Wiring::read_all(&context, shown, period, WiringDetail::Summary).await?;
    for wiring in &mut wirings {
        wiring.read_targets(&context, &problems).await?;
    }

    let last_step = visit.and_then(|visit| Some(visit.last_step(visit.provider()?)));
    let wirings = subscription_section(&context, &problems, &wirings, listed.len());
    let alerts = alerts::offer(&context, &sources);

    // The relay's own events are not what users look for here.
    sources.retain(|source| source.name != SYSTEM_SOURCE);
    let is_partial = sources.iter().any(|source| {
        let has_recent_event = source.last_received_at.is_some_and(|at| at.0 >= since);
        has_recent_event && partly_counted.contains(&source.name)
    });
    let relay = RelayStatus {
        period,
        overview,
        sources,
        received,
        is_partial,
        problems,
        attempts,
    };

    // Refresh the week less often, because it has far more samples to read and changes slowly.
    let refresh_seconds = if period == Period::Week { 60 } else { 15 };
    let content = html! {
        section id="status" data-fresh=(refresh_seconds) {
            (last_step.unwrap_or_default())
            (problem_view::overview_list(&context, &relay.problems.all, relay.no_problems()))
            (alerts)
        }
        div id="subscriptions" data-fresh=(refresh_seconds) { (wirings) }
        section.charts.card id="plots" data-fresh=(refresh_seconds) aria-label="Activity" {
            (relay.charts(span))
        }
        @if context.caller.is_admin() { (relay.services(span)) }
    };

    let periods = period::links("/", "", period);
    Ok(page_with(&context, "Overview", periods, content))
}

/// The sources to show. Sources with a problem come first, followed by the sources with the newest
/// events.
fn listed_sources<'a>(sources: &'a [Source], problems: &Problems) -> Vec<&'a Source> {
    let mut listed = Vec::from_iter(sources);
    listed.retain(|source| {
        let is_user_source = source.name != SYSTEM_SOURCE && source.status != SourceStatus::Deleted;
        is_user_source || source.subscriptions > 0
    });

    listed.sort_by_key(|source| Reverse(source.last_received_at));
    source_wiring::sort_by_urgency(&mut listed, problems);
    listed
}

/// Renders each source in `shown` with its subscriptions and listeners. `total` also counts the
/// sources that didn't fit on the page.
fn subscription_section(
    context: &RequestContext,
    problems: &Problems,
    shown: &[Wiring<'_>],
    total: usize,
) -> Html {
    let content = html! {
        @for wiring in shown {
            @let problem = problems.of_source(&wiring.source.name).next();
            (wiring.render(context, problem, &wiring.targets(context)))
        }
        @if total > shown.len() { p.foot {
            "Showing " (shown.len()) " of " (grouped(total as i64)) " sources. "
            a.link.end href="/sources" { "All sources" }
        } }
    };

    html! {
        div.head {
            h2 { "Subscriptions" }
            @if context.caller.is_admin() { div.buttons {
                a.button.plain href="/sources?new" { (icon("plus")) span.sr { "New " } "Source" }
                a.button.plain href="/subscriptions/new" {
                    (icon("plus")) span.sr { "New " } "Subscription"
                }
            } }
        }
        (source_wiring::card(SUBSCRIPTION_COLUMNS, content))
    }
}

impl RelayStatus {
    fn lag(&self) -> Lag {
        self.problems
            .subscriptions
            .iter()
            .map(|subscription| subscription.lag)
            .sum()
    }

    /// The status line for when no problem needs attention. It never claims that all events were
    /// delivered, because the queue is also empty if events were filtered out or cancelled, or are
    /// older than their subscription.
    fn no_problems(&self) -> Html {
        let lag = self.lag();
        let has_events = self.sources.iter().any(|source| source.last_sequence > 0);
        let is_pushed = |source: &Source| source.subscriptions > 0;

        let (tone, text) = if lag.events != 0 {
            (Tone::Busy, format!("Sending. {}", pending_since(&lag)))
        } else if !has_events {
            (Tone::Idle, "No event has arrived yet.".to_owned())
        } else if !self.sources.iter().any(is_pushed) {
            let text = "Events have arrived. No subscription pushes them to a URL yet.";
            (Tone::Good, text.to_owned())
        } else if !self.problems.all.is_empty() {
            (Tone::Good, "Nothing needs attention.".to_owned())
        } else {
            (Tone::Good, "No delivery is waiting.".to_owned())
        };
        html! { li.calm { (styled_icon(tone.icon(), tone.class())) (text) } }
    }

    fn charts(&self, span: SampledSpan) -> Html {
        let hours = period::length(self.period).whole_hours();
        let events: i64 = self
            .sources
            .iter()
            .filter_map(|source| self.received.get(&source.name))
            .sum();
        let events = grouped(events) + if self.is_partial { "+" } else { "" };
        let list = ListAddress::default().with(Param::Last, &format!("{hours}h"));
        let mut received = plot::lines(
            "Events received",
            &self.overview.ingest_rate,
            ("rejected", &self.overview.rejected_series),
            Unit::PerMinute,
            span,
            &ListAddress::default(),
        )
        .with_headline("Events received", &list.path(), events);

        let rejections = self.overview.rejected.iter().flatten();
        let rejected: i64 = rejections.map(|recent| recent.requests).sum();
        if rejected > 0 {
            received = received.with_legend(&format!("{} rejected", grouped(rejected)));
        }

        let failures = ListAddress::of_tab(Tab::Failures);
        let attempts = self.attempts.attempts(&failures.path());
        let response_times = self.attempts.response_times("/subscriptions");

        html! { (received) (attempts) (response_times) }
    }

    fn services(&self, span: SampledSpan) -> Html {
        let processes = &self.overview.processes;
        let running = processes.iter().filter(|process| process.alive).count() as i64;
        let versions: BTreeSet<&str> = processes
            .iter()
            .map(|process| process.version.as_str())
            .collect();
        let versions = versions.into_iter().collect::<Vec<_>>().join(", ");
        let has_problems = self.problems.of_relay().any(|problem| {
            problem.kind == ProblemKind::ServiceDown
                || problem.next_step.action == NextAction::CheckServices
        });

        html! { details.more id="services" open[has_problems] {
            summary { (counted(running, "service")) " running, version " (versions) }
            div.card.scroll { table.records {
                thead { tr {
                    th { "Service" } th { "Status" } th { "Version" }
                    th { "Configuration" } th { "Started" }
                    th { "Last seen" }
                } }
                tbody { @for process in processes { tr {
                    td.lead { (process.service) }
                    td {
                        @if process.alive { (status(Tone::Good, "Running")) }
                        @else { (status(Tone::Bad, "Not responding")) }
                    }
                    td data-l="version" { (process.version) }
                    td data-l="configuration" { code { (process.config_hash) } }
                    td data-l="started" { (time_ago(process.started_at)) }
                    td data-l="last seen" { (time_ago(process.seen_at)) }
                } } }
            } }
            div.plots {
                (plot::line("Backlog", &self.overview.pending_series, Unit::Number, span))
                (plot::line("Longest wait", &self.overview.lag_series, Unit::Seconds, span))
                (plot::line("Workers running", &self.overview.workers_series, Unit::Number, span))
            }
        } }
    }
}
