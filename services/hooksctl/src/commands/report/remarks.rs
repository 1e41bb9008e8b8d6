//! What follows the totals on standard error: what they leave out, and what is left to do.

use crate::args::Global;
use crate::commands::events::search_hints;
use crate::output::{
    Hint, counted, hooksctl, labelled_command, note, printable, quoted, zoned_time,
};
use hooks_core::Timestamp;
use hooks_inspector_api::Role;
use hooks_inspector_api::report::{EventOutcome, Report, ReportQuery, SubscriptionReport};
use hooks_inspector_api::shell::can_quote;

/// The most subscriptions, and the most sources, that get a remark of their own.
const MAX_REMARKS: usize = 10;

pub fn print(report: &Report, query: &ReportQuery) {
    crate::output::note_unjudged(&report.unreadable);
    if report.is_truncated {
        note(
            "\nThere are too many rows, so those of older events are missing. The totals are \
             complete. Choose a shorter period, or split by less.",
        );
    }

    let sources = report.sources.iter();
    let marks = sources.filter_map(|one| Some((one.source.as_str(), one.deleted_before?)));
    print_retention(marks.collect());

    let subscriptions = report.subscriptions().map(|(_, one)| one);
    let unsettled = Vec::from_iter(subscriptions.filter(|one| one.total.unsettled() > 0));
    for subscription in unsettled.iter().take(MAX_REMARKS) {
        note("");
        print_unsettled(subscription, query);
    }
    if let Some(others @ 1..) = unsettled.len().checked_sub(MAX_REMARKS) {
        let others = counted(others as i64, "other subscription");
        note(&format!("\nEvents are also unsettled for {others}."));
    }
}

/// A mistyped condition gives only zeros, which look as if all were well.
pub async fn print_if_nothing_matches(global: &Global, report: &Report, query: &ReportQuery) {
    let has_condition =
        query.q.is_some() || query.event_type.is_some() || query.provider_id.is_some();
    if !has_condition || report.sources.iter().any(|one| one.received > 0) {
        return;
    }

    note("\nNo event of this period matches, so the report counts nothing.");
    for hint in search_hints(global, query.source.as_deref(), query.q.as_deref()).await {
        note(&hint);
    }
}

/// Says of which sources retention may have deleted events of the period, and from before when.
pub fn print_retention(marks: Vec<(&str, Timestamp)>) {
    if !marks.is_empty() {
        note("\nRetention has cut into the period, so older events of these may be missing:");
    }
    for (source, at) in marks.iter().take(MAX_REMARKS) {
        let (source, at) = (printable(source), zoned_time(at.0));
        note(&format!("  {source}, before {at}"));
    }
    if let Some(others @ 1..) = marks.len().checked_sub(MAX_REMARKS) {
        note(&format!("  and {}", counted(others as i64, "other source")));
    }
}

fn print_unsettled(subscription: &SubscriptionReport, query: &ReportQuery) {
    let name = printable(&subscription.name);

    for outcome in EventOutcome::UNSETTLED {
        let count = subscription.total.count(outcome);
        let events = counted(count, "event");
        let (has, is, them) = match count {
            0 => continue,
            1 => ("has", "is", "it"),
            _ => ("have", "are", "them"),
        };

        let sentence = match outcome {
            EventOutcome::GivenUp => format!("{events} {has} not reached {name}."),
            EventOutcome::Waiting => format!("{events} {is} still waiting for {name}."),
            EventOutcome::Unreadable => format!("The filter of {name} could not read {events}."),
            _ => format!(
                "For {events}, no record says what {name} did, as after `push.history` has passed."
            ),
        };

        let can_retry = outcome == EventOutcome::GivenUp && subscription.is_retry_exact;
        let advice = if can_retry {
            retry_command(subscription, query).map(|command| ("Retry", command))
        } else {
            list_command(subscription, query, outcome).map(|command| ("List", command))
        };
        match advice {
            Some((verb, command)) => {
                note(&labelled_command(
                    &format!("{sentence} {verb} {them}"),
                    &command,
                ));
            }
            None => note(&sentence),
        }
    }
}

fn retry_command(subscription: &SubscriptionReport, query: &ReportQuery) -> Option<Hint> {
    let name = argument(subscription);
    let period = options(period_options(query))?;
    let command = hooksctl!("deliveries retry -s {name} --state given-up{period}");
    Some(command.needs(Role::Operator))
}

fn list_command(
    subscription: &SubscriptionReport,
    query: &ReportQuery,
    outcome: EventOutcome,
) -> Option<Hint> {
    let search = [
        ("--search", query.q.clone()),
        ("--type", query.event_type.clone()),
        ("--provider-id", query.provider_id.clone()),
    ];
    let mut selection = options(period_options(query).into_iter().chain(search))?;
    if query.whole_values == Some(true) {
        selection += " --whole-values";
    }

    let name = argument(subscription);
    let outcome = outcome.as_str().replace('_', "-");
    Some(hooksctl!("report -s {name} --outcome {outcome}{selection}"))
}

/// Names a subscription in a command. Its id stands in for a name that could be misread.
fn argument(subscription: &SubscriptionReport) -> String {
    let name = &subscription.name;
    if !can_quote(name) || name.starts_with('-') || name.starts_with("sub_") {
        return subscription.id.to_string();
    }
    quoted(name)
}

/// The period with exact times, because `2h` would mean something else by the time it is pasted.
fn period_options(query: &ReportQuery) -> [(&'static str, Option<String>); 2] {
    [
        ("--since", query.from.map(|at| at.to_string())),
        ("--until", query.until.map(|at| at.to_string())),
    ]
}

/// Writes the options that have a value. None if one would not survive being pasted.
fn options(options: impl IntoIterator<Item = (&'static str, Option<String>)>) -> Option<String> {
    let mut text = String::new();
    for (name, value) in options {
        match value {
            None => {}
            Some(value) if !can_quote(&value) => return None,
            Some(value) if value.starts_with('-') => text += &format!(" {name}={}", quoted(&value)),
            Some(value) => text += &format!(" {name} {}", quoted(&value)),
        }
    }
    Some(text)
}
