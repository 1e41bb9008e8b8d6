//! The list of sources.

use super::rejected::rejected_today;
use super::{add_source, path, status};
use crate::console::parts::problem_view;
use crate::console::parts::source_wiring::{
    self, PAGE_ROWS, PageNumber, StatusCell, Wiring, WiringDetail, WiringTarget,
};
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::problems::Problems;
use crate::sources::api::sources::visible;
use crate::ui::icons::icon;
use crate::ui::layout::page_with;
use crate::ui::links::SOURCES;
use crate::ui::period;
use crate::ui::wording::counted;
use crate::ui::wording::grouped;
use hooks_inspector_api::overview::{Period, Rejections};
use hooks_inspector_api::problems::{Problem, ProblemKind, ProblemQuery};
use hooks_inspector_api::sources::{Source, SourceStatus};
use maud::{Html, html};

pub(crate) async fn list(context: RequestContext) -> Result<Response, Error> {
    let is_admin = context.caller.is_admin();
    if is_admin && context.query.raw("new").is_some() {
        return Ok(add_source::page(&context));
    }

    let page = PageNumber::of(&context)?;
    let period = period::chosen(&context, Period::Day);
    let sources = visible(&context).await?;
    let problems = Problems::read(&context, &sources, Some(&ProblemQuery::default())).await?;
    let rejected = rejected_today(&context).await?;

    let mut sorted = Vec::from_iter(&sources);
    source_wiring::sort_by_urgency(&mut sorted, &problems);
    let rest = sorted.into_iter().skip(page.positions().start as usize);
    let listed = Vec::from_iter(rest.take(PAGE_ROWS as usize));
    if listed.is_empty() && !page.is_first() {
        return Err(Error::NotFound("page"));
    }
    let shown = Wiring::read_all(&context, &listed, period, WiringDetail::Full).await?;

    let rejected_column = if is_admin { "Rejected" } else { "" };
    let columns = ["Goes to", "", rejected_column, "Status of the source"];
    let list = html! {
        @for wiring in &shown {
            (wiring.render(&context, None, &[summary(&context, wiring.source, &problems, &rejected)]))
        }
        p.foot {
            (page.summary(&context, sources.len() as i64, "source"))
            @if is_admin { " " span.end.wide { "Rejected requests are counted for 24 hours." } }
        }
    };

    let own_problems = problems
        .all
        .iter()
        .filter(|problem| !is_of_subscription(problem));
    let unknown_sources = problems
        .of_relay()
        .find(|problem| problem.kind == ProblemKind::UnknownSources);
    let content = html! {
        (problem_view::attention_list(&context, own_problems))
        @if sources.is_empty() { div.card { p {
            @if is_admin { "No sources yet. A source receives the webhooks of one provider." }
            @else { "You do not have access to any source yet. Ask an administrator." }
        } } } @else { (source_wiring::card(columns, list)) }
        @if let Some(problem) = unknown_sources { p.hint { (problem_view::text(problem)) } }
    };

    let actions = html! {
        (period::links(SOURCES.1, "", period))
        @if is_admin { a.button.primary href="/sources?new" { (icon("plus")) "Add a source" } }
    };
    Ok(page_with(&context, SOURCES.0, actions, content))
}

fn is_of_subscription(problem: &Problem) -> bool {
    problem.subject.subscription_id.is_some()
}

/// The right-hand side of a source's row, which sums up all its subscriptions and listeners, and
/// shows the source's own status.
fn summary(
    context: &RequestContext,
    source: &Source,
    problems: &Problems,
    rejected: &[Rejections],
) -> WiringTarget {
    let (tone, text) = status::short(source, problems);
    let needs_secret = source.status == SourceStatus::NeedsSecret;
    let health = StatusCell {
        tone,
        icon: if needs_secret { "key" } else { tone.icon() },
        text,
        problem: problems.of_source(&source.name).next(),
    };
    let cells = html! {
        span.num {} span.num {} " "
        @if context.caller.is_admin() { (rejected_count(rejected, source)) }
        (health.render(Some(&source.name)))
    };

    let mut receivers = Vec::new();
    if source.subscriptions > 0 {
        receivers.push(counted(source.subscriptions, "subscription"));
    }
    if source.listeners > 0 {
        receivers.push(counted(source.listeners, "listener"));
    }
    if receivers.is_empty() {
        let row =
            html! { div.target { (source_wiring::no_subscription(context, source)) (cells) } };
        return WiringTarget { wire: "none", row };
    }

    let trouble = problems.all.iter().find(|problem| {
        let is_of_source = problem.subject.source.as_ref() == Some(&source.name);
        is_of_source && is_of_subscription(problem)
    });
    let wire = trouble.map_or("", |problem| problem_view::tone(problem).class());
    let row = html! { a.target href=(path(&source.name)) {
        span {
            b.cut { (receivers.join(", ")) }
            @if let Some(problem) = trouble && problem.needs_attention() {
                " " small.cut { span class=(wire) { (problem.subject.name) " needs attention" } }
            }
        }
        (cells)
    } };
    WiringTarget { wire, row }
}

fn rejected_count(rejected: &[Rejections], source: &Source) -> Html {
    let Some(recent) = rejected.iter().find(|recent| recent.source == source.name) else {
        return html! { span.num.quiet { "0" span.sr { " rejected" } } };
    };

    html! { span.num.wait[source.rejecting.is_some()] title=[recent.note()] {
        (grouped(recent.requests)) span.sr { " rejected" (recent.qualifier()) }
    } }
}
