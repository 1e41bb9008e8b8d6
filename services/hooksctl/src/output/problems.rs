//! Shows the inspector's list of problems. Nothing here decides what is wrong.

use super::delivery::{resume, try_filter};
use super::{
    Hint, Mark, Paint, grouped, hooksctl, is_unicode, labelled, labelled_command, line, note,
    printable, prose, quoted,
};
use crate::error::first_line;
use anyhow::Result;
use hooks_inspector_api::Role;
use hooks_inspector_api::problems::{
    NextAction, Problem, ProblemKind, Severity, Subject, SubjectKind, split_first_sentence,
};
use hooks_inspector_api::push::Subscription;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use uuid::Uuid;

/// The problems of each source and subscription, if the inspector has listed them.
#[derive(Debug)]
pub struct ProblemsBySubject {
    /// The key is the subject's kind and name, or for a subscription its id. `None` if the list of
    /// problems could not be read.
    by_subject: Option<BTreeMap<(SubjectKind, String), Vec<Problem>>>,
}

/// A source or a subscription with its problems.
#[derive(Debug, Serialize)]
pub struct WithProblems<'a, T> {
    #[serde(flatten)]
    pub subject: &'a T,
    /// The problems, most urgent first. `None` if they could not be read, which must not look like
    /// an empty list.
    pub problems: Option<&'a [Problem]>,
}

impl<T> WithProblems<'_, T> {
    pub fn most_urgent(&self) -> Option<&Problem> {
        self.problems?.first()
    }
}

impl ProblemsBySubject {
    /// Groups the problems by subject. Prints a warning if the list could not be read. Also warns
    /// of each error of the relay itself, because such an error concerns every source and
    /// subscription.
    pub fn group_and_warn(list: Result<Vec<Problem>>) -> Self {
        let problems = match list {
            Ok(problems) => problems,
            Err(error) => {
                note(&format!("warning: {}", describe_unreadable_list(&error)));
                return Self { by_subject: None };
            }
        };

        let mut by_subject: BTreeMap<_, Vec<Problem>> = BTreeMap::new();
        for problem in problems {
            let subject = &problem.subject;
            if subject.kind == SubjectKind::Relay && problem.severity == Severity::Error {
                note(&format!("warning: {}", describe(&problem)));
            }

            let key = match &subject.subscription_id {
                Some(id) => (subject.kind, id.to_string()),
                None => (subject.kind, subject.name.clone()),
            };
            by_subject.entry(key).or_default().push(problem);
        }

        Self {
            by_subject: Some(by_subject),
        }
    }

    pub fn of_subscription<'a>(
        &'a self,
        subject: &'a Subscription,
    ) -> WithProblems<'a, Subscription> {
        let problems = self.find(SubjectKind::Subscription, subject.id.as_str());
        WithProblems { subject, problems }
    }

    pub fn of_source<'a, T>(&'a self, name: &str, subject: &'a T) -> WithProblems<'a, T> {
        let problems = self.find(SubjectKind::Source, name);
        WithProblems { subject, problems }
    }

    fn find(&self, kind: SubjectKind, key: &str) -> Option<&[Problem]> {
        let problems = self.by_subject.as_ref()?.get(&(kind, key.to_owned()));
        Some(problems.map(Vec::as_slice).unwrap_or_default())
    }
}

/// Says in one line that the list of problems could not be read, and why.
pub fn describe_unreadable_list(error: &anyhow::Error) -> String {
    format!("cannot check for problems: {}", first_line(error))
}

/// Describes a problem with its subject and its advice.
pub fn describe(problem: &Problem) -> String {
    let text = format!("{} {}", problem.message, problem.next_step.advice);
    format!("{}: {}", printable(&problem.subject.name), plain(&text))
}

/// Makes a problem's text safe for a terminal, and removes the backticks with which the inspector
/// marks code. An unmatched backtick stays.
pub fn plain(text: &str) -> String {
    let pairs = text.matches('`').count() / 2;
    printable(text).replacen('`', "", 2 * pairs)
}

/// Returns the symbol of the problem's severity, for standard output.
pub fn mark(problem: &Problem) -> String {
    let mark = match problem.severity {
        Severity::Error => Mark::Bad,
        Severity::Warning => Mark::Warning,
        Severity::Notice => Mark::Neutral,
    };
    mark.painted(Paint::stdout(), is_unicode())
}

/// Prints a line for each of a problem's most frequent errors, with its count and its cause.
pub fn print_errors(problem: &Problem, indent: usize) -> Result<()> {
    let counts = Vec::from_iter(problem.errors.iter().map(|error| grouped(error.count)));
    let width = counts.iter().map(String::len).max().unwrap_or_default();

    for (error, count) in problem.errors.iter().zip(counts) {
        let label = format!(
            "{:indent$}{count:>width$}  {}  ",
            "",
            printable(&error.cause)
        );
        labelled(&label, &printable(&error.text))?;
    }
    Ok(())
}

/// Returns the commands that list and retry the deliveries with a problem's most frequent error,
/// each with its label.
pub fn error_commands(problem: &Problem) -> Vec<(String, Hint)> {
    let Some(error) = problem.errors.first() else {
        return Vec::new();
    };
    let name = quoted(&printable(&problem.subject.name));
    let id = quoted(&printable(&error.id));
    let them = match error.count {
        1 => "it".to_owned(),
        count => format!("the {}", grouped(count)),
    };

    let list = hooksctl!("deliveries list -s {name} --error {id}");
    let mut commands = vec![(format!("List {them}"), list)];

    // A failing receiver with a single error is an outage, after which the whole backlog is retried
    // anyway.
    if problem.kind != ProblemKind::Failing || problem.errors.len() > 1 {
        let retry = hooksctl!("deliveries retry -s {name} --error {id}");
        commands.push((format!("Retry {them}"), retry.needs(Role::Operator)));
    }
    commands
}

/// Returns the commands that list, send and dismiss the events that a filter could not read, each
/// with its label. Empty for other kinds of problems.
fn unreadable_commands(problem: &Problem) -> Vec<(&'static str, Hint)> {
    let step = &problem.next_step;
    let (ProblemKind::UnreadableEvents, Some(source), Some(events), Some(id)) = (
        problem.kind,
        &problem.subject.source,
        step.events,
        step.occurrence_id,
    ) else {
        return Vec::new();
    };
    let source = quoted(&printable(source));
    let name = quoted(&printable(&problem.subject.name));
    let after = events.first - 1;

    let list = hooksctl!("events list {source} -s {name} --state unreadable --after {after}");
    let send = hooksctl!(
        "replay {source}/{events} --subscription {name} --state unreadable --ignore-filter"
    );
    vec![
        ("List", list),
        ("Send", send.needs(Role::Admin)),
        ("Dismiss", dismiss(id)),
    ]
}

fn dismiss(id: Uuid) -> Hint {
    hooksctl!("doctor --dismiss {id}").needs(Role::Admin)
}

/// The last line of `status` and `doctor` if no problem needs attention.
pub fn all_clear(problems: &[Problem]) -> &'static str {
    if problems.iter().any(Problem::is_about_failures) {
        return "Nothing needs attention yet. A failure is only a notice for its first five minutes.";
    }
    "Nothing needs attention."
}

/// Prints the problems of one subject. The problems often share a cause, so each piece of advice
/// and each command is printed only once.
#[derive(Debug, Default)]
pub struct Adviser {
    printed: BTreeSet<String>,
}

impl Adviser {
    /// Prints a problem with its advice and the command for the next step.
    pub fn explain(
        &mut self,
        problem: &Problem,
        subscription: Option<&Subscription>,
    ) -> Result<()> {
        let advice = self.without_repeats(&problem.next_step.advice);
        if problem.errors.is_empty() {
            let text = format!("{} {advice}", problem.message);
            prose(&plain(text.trim_end()))?;
        } else {
            prose(&plain(problem.summary()))?;
            print_errors(problem, 2)?;
            let text = format!("{} {advice}", problem.details());
            prose(&plain(text.trim()))?;
        }

        // `Review` would suggest the command that the user has just run.
        if problem.next_step.action != NextAction::Review
            && let Some(command) = next_command(problem, subscription)
        {
            self.suggest("Next step", &command)?;
        }
        for (purpose, command) in error_commands(problem) {
            self.suggest(&purpose, &command)?;
        }
        for (purpose, command) in unreadable_commands(problem) {
            self.suggest(purpose, &command)?;
        }
        Ok(())
    }

    /// Returns the sentences of `text` that have not been printed yet. The caller must print them.
    pub fn without_repeats(&mut self, mut text: &str) -> String {
        let mut sentences = Vec::new();
        while !text.is_empty() {
            let (sentence, rest) = split_first_sentence(text);
            let words = sentence.trim_end_matches('.');
            if self.printed.insert(words.to_owned()) {
                sentences.push(sentence);
            }
            text = rest;
        }
        sentences.join(" ")
    }

    /// Prints a command after its purpose.
    pub fn suggest(&mut self, purpose: &str, command: &Hint) -> Result<()> {
        if self.printed.insert(command.to_string()) {
            line(&labelled_command(purpose, command))?;
        }
        Ok(())
    }
}

/// Returns the command that explains a subject's problems. `None` if the subject is the relay.
pub fn show_command(subject: &Subject) -> Option<Hint> {
    let name = quoted(&printable(&subject.name));
    match subject.kind {
        SubjectKind::Subscription => Some(hooksctl!("subscriptions show {name}")),
        SubjectKind::Source => Some(hooksctl!("sources show {name}")),
        SubjectKind::Relay => None,
    }
}

/// Returns the command for a problem's next step. `subscription` is given if the problem is about a
/// subscription.
pub fn next_command(problem: &Problem, subscription: Option<&Subscription>) -> Option<Hint> {
    let name = quoted(&printable(&problem.subject.name));

    Some(match problem.next_step.action {
        NextAction::Review => show_command(&problem.subject)?,
        NextAction::ShowDelivery => {
            let id = problem.next_step.delivery_id.as_ref()?;
            hooksctl!("deliveries show {}", quoted(&printable(id.as_str())))
        }
        NextAction::Resume => resume(subscription?),
        NextAction::SendTest => hooksctl!("subscriptions test {name}").needs(Role::Operator),
        NextAction::TryFilter => try_filter(subscription?),
        NextAction::ReplaceCertificate => {
            hooksctl!("subscriptions update {name} --cert FILE --key FILE").needs(Role::Admin)
        }
        NextAction::ReplaceCa => {
            hooksctl!("subscriptions update {name} --cacert FILE").needs(Role::Admin)
        }
        NextAction::CheckSource => hooksctl!("sources check {name}"),
        NextAction::SetSecret => {
            hooksctl!("sources set-secret {name} --secret-file -").needs(Role::Admin)
        }
        // Name the request, because the newest rejected request may not be from the provider.
        NextAction::ExplainRejection if problem.kind == ProblemKind::Rejecting => {
            let id = problem.next_step.rejected_id?;
            hooksctl!("sources explain {name} {id}").needs(Role::Admin)
        }
        NextAction::ExplainRejection => hooksctl!("sources explain {name}").needs(Role::Admin),
        NextAction::Recover => hooksctl!("sources recover {name}").needs(Role::Operator),
        NextAction::RemoveSource => hooksctl!("sources rm {name}").needs(Role::Admin),
        NextAction::ListSubscriptions => hooksctl!("subscriptions list --source {name}"),
        NextAction::Dismiss => dismiss(problem.next_step.occurrence_id?),
        NextAction::CheckServices => return None,
    })
}
