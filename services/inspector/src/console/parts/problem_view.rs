//! Renders problems, either as single lines of a list, or with their advice on the page of their
//! *subject*, such as the affected source or subscription.

use crate::http::{RequestContext, encode};
use crate::ui::confirm;
use crate::ui::icons::styled_icon;
use crate::ui::layout::status_line;
use crate::ui::list_address::{ListAddress, Tab};
use crate::ui::wording::counted;
use crate::ui::wording::{Tone, grouped, prose, time_ago};
use hooks_inspector_api::problems::{
    NextAction, NextStep, Problem, ProblemKind, Severity, Subject, SubjectKind,
};
use maud::{Html, html};

/// The maximum number of problems that a list shows at first. The others are collapsed.
const MAX_LINES: usize = 5;
/// The maximum number of errors below a problem's line.
const MAX_ERRORS: usize = 3;
/// The maximum number of problems that a list shows once it is expanded. The lists of sources and
/// subscriptions show the rest.
const MAX_EXPANDED: usize = 30;

/// Whether requests fail, but not yet for long enough to need attention.
fn is_brief_failure(problem: &Problem) -> bool {
    let is_failure = problem.is_about_failures() || problem.kind == ProblemKind::AlertsUndelivered;
    is_failure && !problem.needs_attention()
}

pub fn tone(problem: &Problem) -> Tone {
    match problem.severity {
        Severity::Error => Tone::Bad,
        Severity::Warning => Tone::Warning,
        Severity::Notice if is_brief_failure(problem) => Tone::Busy,
        Severity::Notice => Tone::Idle,
    }
}

/// Lists the problems that need attention, and collapses all but a few. Empty if there are none.
pub fn attention_list<'a>(
    context: &RequestContext,
    problems: impl IntoIterator<Item = &'a Problem>,
) -> Html {
    let listed: Vec<&Problem> = problems
        .into_iter()
        .filter(|problem| problem.needs_attention())
        .collect();

    html! { @if !listed.is_empty() {
        (hidden_heading(listed.len()))
        ul.problems.card { (collapsed_lines(context, listed)) }
    } }
}

/// Like [`attention_list`], but also lists failures that need no attention yet. If there is nothing
/// to list, shows `all_clear` instead.
pub fn overview_list(context: &RequestContext, problems: &[Problem], all_clear: Html) -> Html {
    let mut listed = Vec::from_iter(problems);
    listed.retain(|problem| problem.needs_attention() || is_brief_failure(problem));
    let urgent = listed
        .iter()
        .filter(|problem| problem.needs_attention())
        .count();

    html! {
        @if urgent > 0 { (hidden_heading(urgent)) }
        ul.problems.card {
            @if listed.is_empty() { (all_clear) } @else { (collapsed_lines(context, listed)) }
        }
    }
}

fn hidden_heading(total: usize) -> Html {
    html! { h2.sr {
        (counted(total as i64, "thing"))
        @if total == 1 { " needs attention" } @else { " need attention" }
    } }
}

/// A line for each of the first few problems, and one that expands to show the others.
fn collapsed_lines(context: &RequestContext, mut listed: Vec<&Problem>) -> Html {
    let total = listed.len();
    // Urgent problems and brief failures each have their own limit, so that brief failures never
    // crowd out a problem that needs attention.
    let (mut urgent, mut brief) = (0, 0);
    listed.retain(|problem| {
        let count = if problem.needs_attention() {
            &mut urgent
        } else {
            &mut brief
        };
        *count += 1;
        *count <= MAX_EXPANDED
    });
    let (first, rest) = listed.split_at(total.min(MAX_LINES));

    html! {
        @for problem in first { (short_line(context, problem)) }
        @if !rest.is_empty() { li.rest { details {
            summary { "and " (grouped((total - first.len()) as i64)) " more" }
            ul { @for problem in rest { (short_line(context, problem)) } }
            @if total > listed.len() { p.hint { "Only the first " (listed.len()) " are listed." } }
        } } }
    }
}

/// One line of a `ul.problems`. It links to the page of the problem's subject, which has the
/// details and the advice. The relay's own components have no page, so their lines expand instead.
fn short_line(context: &RequestContext, problem: &Problem) -> Html {
    let tone = tone(problem);
    let details = problem.details();
    let tooltip = if details.is_empty() {
        None
    } else {
        Some(details.replace('`', ""))
    };

    let cells = html! {
        (styled_icon(tone.icon(), tone.class()))
        b.cut { (problem.subject.name) } " "
        span.says.cut title=[tooltip] { (prose(problem.summary())) } " "
        span.hint { @if let Some(since) = problem.since { (since_label(problem)) (time_ago(since)) } }
        " " span.link { (link_text(problem)) (styled_icon("right", "small turn")) }
    };

    html! { li data-problem=(problem.kind) data-subject=(problem.subject.name) {
        @match path(&problem.subject) {
            Some(path) => a href=(path) { (cells) (errors(problem)) },
            None => details.fold {
                summary { (cells) }
                div.remedy {
                    p { (prose(details)) " " (advice(problem)) }
                    div.buttons { (next_step_button(context, problem).unwrap_or_default()) }
                }
            },
        }
    } }
}

/// The most frequent errors of a problem, shown below its summary.
fn errors(problem: &Problem) -> Html {
    html! { @if !problem.errors.is_empty() { span.errors {
        @for error in problem.errors.iter().take(MAX_ERRORS) {
            " " b { (grouped(error.count)) }
            " " span.status.bad { (error.cause) }
            " " samp.cut title=(error.text) { (error.text) }
        }
    } } }
}

/// The label in front of a problem's `since` time.
fn since_label(problem: &Problem) -> &'static str {
    if problem.kind == ProblemKind::ServiceDown {
        "Last seen "
    } else {
        "Began "
    }
}

/// The text of the link at the end of a problem's line.
fn link_text(problem: &Problem) -> &'static str {
    match problem.kind {
        _ if problem.is_about_failures() => "Review failures",
        ProblemKind::Lagging | ProblemKind::BackingOff => "See the backlog",
        ProblemKind::Rejecting | ProblemKind::RequestsRejected => "See why",
        _ => "What to do",
    }
}

/// A problem with its advice, as a line of a `ul.status-lines`. A problem of the relay itself begins
/// with the name of the affected component.
pub fn line(context: &RequestContext, problem: &Problem) -> Html {
    let subject = &problem.subject;
    let words = html! { span data-problem=(problem.kind) data-subject=(subject.name) {
        @if subject.kind == SubjectKind::Relay { strong { (subject.name) } ": " }
        (text(problem))
    } };
    status_line(
        tone(problem),
        words,
        next_step_button(context, problem).unwrap_or_default(),
    )
}

/// What is wrong, and what to do.
pub fn text(problem: &Problem) -> Html {
    html! {
        @if problem.is_about_failures() {
            strong { (prose(problem.summary())) } " " (prose(problem.details())) br;
        }
        @else { (prose(&problem.message)) " " }
        @if problem.kind == ProblemKind::ServiceDown && let Some(since) = problem.since {
            (since_label(problem)) (time_ago(since)) ". "
        }
        (advice(problem))
    }
}

fn advice(problem: &Problem) -> Html {
    html! {
        (prose(&problem.next_step.advice))
        @if problem.next_step.action == NextAction::Recover {
            " " code { "hooksctl sources recover " (problem.subject.name) }
        }
    }
}

/// The page of a source or a subscription.
fn path(subject: &Subject) -> Option<String> {
    if let Some(id) = &subject.subscription_id {
        return Some(format!("/subscriptions/{id}"));
    }
    Some(format!("/sources/{}", encode(subject.source.as_ref()?)))
}

fn link(path: &str, label: &str) -> Html {
    html! { a.button href=(path) { (label) } }
}

fn dismiss_button(step: &NextStep) -> Option<Html> {
    let path = format!("/problems/{}/dismiss", step.occurrence_id?);
    Some(confirm::link(&path, "Dismiss", "button"))
}

/// The button for the problem's next step. None if the caller may not take that step, or if the
/// subject's page already has such a button.
fn next_step_button(context: &RequestContext, problem: &Problem) -> Option<Html> {
    let step = &problem.next_step;
    if problem.kind == ProblemKind::FailedDeliveries {
        let id = problem.subject.subscription_id.as_ref()?;
        let list = ListAddress::of_subscription(id).with_tab(Tab::Failures);
        return Some(link(&list.path(), "Review"));
    }
    if problem.kind == ProblemKind::UnreadableEvents {
        let id = problem.subject.subscription_id.as_ref()?;
        let list = ListAddress::of_subscription(id).with_tab(Tab::Unreadable);
        return Some(html! {
            (link(&list.path(), "Review"))
            @if context.caller.is_admin() { (dismiss_button(step)?) }
        });
    }
    if let Some(id) = &step.delivery_id {
        return Some(link(&format!("/deliveries/{id}"), "See why"));
    }
    if !context.caller.is_admin() {
        return None;
    }

    let here = path(&problem.subject).unwrap_or_default();
    let in_file = context
        .state
        .config
        .file_sources()
        .contains_key(&problem.subject.name);
    let edit = link(&format!("{here}/settings"), "Edit settings");
    let set_secret = link(&format!("{here}/setup"), "Set the secret");

    Some(match step.action {
        NextAction::CheckServices => link("/#services", "Show services"),
        NextAction::ExplainRejection => {
            link(&format!("{here}/rejected/{}", step.rejected_id?), "See why")
        }
        NextAction::Dismiss => dismiss_button(step)?,
        NextAction::TryFilter => link(&format!("{here}/settings"), "Try the filter"),
        NextAction::ReplaceCertificate | NextAction::ReplaceCa => edit,
        NextAction::CheckSource if !in_file => html! { (edit) (set_secret) },
        NextAction::SetSecret if !in_file => set_secret,
        _ => return None,
    })
}
