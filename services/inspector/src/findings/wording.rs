//! Puts a pattern into words. The text states counts and never a reason, because the relay can't
//! see into the handler.

use super::conditions::{JsonType, ValueTest};
use super::rule::{Condition, Pattern, SharedFeature};
use super::search::{self, looks_like_json, number_text};
use crate::push::cause::Cause;
use hooks_filter::Field;
use hooks_inspector_api::push::Finding;
use hooks_inspector_api::quantity::{counted, grouped, size};

/// The maximum number of fields or types that a finding lists by name. It only counts the others.
const MAX_NAMED: usize = 3;
/// Names and values are cut after this many characters.
const MAX_CHARACTERS: usize = 100;

/// The failures with one cause.
#[derive(Debug, Clone, Copy)]
pub struct FailureCounts {
    pub cause: Cause,
    /// How many of the `total` failures were examined.
    pub examined: usize,
    pub total: usize,
    /// Whether there may be more than `total`.
    pub is_partial: bool,
}

pub fn finding(failures: FailureCounts, pattern: Pattern) -> Finding {
    let mut subject = subject(failures, pattern.events.len());
    if pattern.has_more_events {
        subject.insert_str(0, "At least ");
    }
    let delivered = grouped(pattern.delivered as i64);

    let (message, comparison, best) = match &pattern.shared {
        SharedFeature::Types(types) => {
            let message = format!("{subject} have the type {}.", names(types, "or"));
            let comparison = format!("None of {delivered} nearby delivered events does.");
            (message, comparison, None)
        }
        SharedFeature::Content { conditions, types } => {
            let best = &conditions[0];
            let message = format!("{subject} {}.", predicate(best));
            let comparison = comparison(best, &delivered_events(&delivered, types))
                + &tied_conditions_text(&conditions[1..]);
            (message, comparison, Some(best))
        }
    };

    Finding {
        cause: failures.cause.to_string(),
        message,
        comparison,
        field: best.and_then(|best| field_name(&best.path)),
        value: best
            .and_then(|best| search::exact_value(&best.test))
            .map(str::to_owned),
        search: search::of(&pattern.shared),
        examined: failures.examined as i64,
        sequences: pattern.events,
    }
}

/// The start of a finding, such as `31 of 33 events that failed with 413`. It counts all failures
/// of the cause, so it stays true when a page shows it beneath just one of the cause's errors.
fn subject(failures: FailureCounts, matching: usize) -> String {
    let FailureCounts {
        cause,
        examined,
        total,
        is_partial,
    } = failures;
    let events = match cause {
        Cause::Status(status) => format!("events that failed with {status}"),
        Cause::Network(_) => "events that got no response".to_owned(),
        _ => format!("events that failed with a {}", cause.label()),
    };
    let is_all = matching == examined;

    if examined < total || is_partial {
        let at_least = if is_partial { "at least " } else { "" };
        let total = grouped(total as i64);
        let newest = format!("newest {examined} of {at_least}{total} {events}");
        if is_all {
            return format!("The {newest} all");
        }
        return format!("{matching} of the {newest}");
    }
    if is_all {
        format!("All {examined} {events}")
    } else {
        format!("{matching} of {examined} {events}")
    }
}

/// What the failed events have in common, such as ``have `currency` = `jpy` ``.
fn predicate(condition: &Condition) -> String {
    let Condition { path, test, gap } = condition;
    let field = code(&field_name(path).unwrap_or_else(|| format!("{path:?}")));
    let location = if path.is_empty() {
        "their body"
    } else {
        &field
    };
    let limit = gap.map_or(0.0, |gap| gap.failed);

    match test {
        ValueTest::Word(word) => format!("have {field} = `{word}`"),
        ValueTest::Missing => format!("have no {field}"),
        ValueTest::Empty(JsonType::List) => format!("have an empty list in {field}"),
        ValueTest::Empty(JsonType::Object) => format!("have an empty object in {field}"),
        ValueTest::Empty(_) => format!("have an empty string in {field}"),
        ValueTest::Text(text) if text.trim() != text || looks_like_json(text) => {
            format!(
                "have {field} = {}",
                code(&serde_json::Value::from(text.as_str()).to_string())
            )
        }
        ValueTest::Text(text) | ValueTest::Number(text) => format!("have {field} = {}", code(text)),
        ValueTest::Present => format!("have the field {field}"),
        ValueTest::JsonType(kind) => format!("have {} in {field}", kind_name(*kind)),
        ValueTest::Emoji => format!("have an emoji in {location}"),
        ValueTest::NonAscii => format!("have non-ASCII text in {location}"),
        ValueTest::Longer(JsonType::List) => {
            format!("have {} or more items in {field}", number(limit))
        }
        ValueTest::Longer(_) => format!("have {} or more characters in {field}", number(limit)),
        ValueTest::Larger => format!("are {} or larger", size(limit as u64)),
        ValueTest::Above => format!("have {field} ≥ `{}`", number_text(limit)),
        ValueTest::Below => format!("have {field} ≤ `{}`", number_text(limit)),
    }
}

fn comparison(condition: &Condition, delivered: &str) -> String {
    let limit = condition.gap.map_or(0.0, |gap| gap.delivered);

    match condition.test {
        ValueTest::Missing => format!("Each of {delivered} has it."),
        ValueTest::Longer(_) => format!("None of {delivered} has more than {}.", number(limit)),
        ValueTest::Larger => format!("The largest of {delivered} is {}.", size(limit as u64)),
        ValueTest::Above => format!("The highest of {delivered} is `{}`.", number_text(limit)),
        ValueTest::Below => format!("The lowest of {delivered} is `{}`.", number_text(limit)),
        _ => format!("None of {delivered} does."),
    }
}

/// The sentences about the conditions that tie with the best one.
fn tied_conditions_text(conditions: &[Condition]) -> String {
    let (named, unnamed) = conditions.split_at(conditions.len().min(MAX_NAMED - 1));
    let mut predicates: Vec<String> = named.iter().map(predicate).collect();
    if !unnamed.is_empty() {
        predicates.push(format!(
            "differ in {}",
            counted(unnamed.len() as i64, "more way")
        ));
    }

    if predicates.is_empty() {
        return String::new();
    }
    format!(" The same failed events also {}.", list(&predicates, "and"))
}

fn delivered_events(count: &str, types: &[String]) -> String {
    match types {
        [] => format!("{count} nearby delivered events"),
        [name] => format!("{count} nearby delivered events of the type {}", code(name)),
        _ => format!(
            "{count} nearby delivered events of the same types ({})",
            names(types, "and")
        ),
    }
}

fn names(types: &[String], conjunction: &str) -> String {
    let mut items: Vec<String> = types
        .iter()
        .take(MAX_NAMED)
        .map(|name| code(name))
        .collect();
    if types.len() > MAX_NAMED {
        items.push(format!("{} more", types.len() - MAX_NAMED));
    }
    list(&items, conjunction)
}

/// Joins the items into a list such as `a, b and c`.
fn list(items: &[String], conjunction: &str) -> String {
    match items {
        [most @ .., last] if !most.is_empty() => {
            format!("{} {conjunction} {last}", most.join(", "))
        }
        _ => items.concat(),
    }
}

/// The name by which a filter refers to a field. None for the whole body, and for a field that
/// filters can't name.
fn field_name(path: &[String]) -> Option<String> {
    let members: Vec<&str> = path.iter().map(String::as_str).collect();
    Field::name_in_body(&members).filter(|_| !path.is_empty())
}

fn kind_name(kind: JsonType) -> &'static str {
    match kind {
        JsonType::Null => "null",
        JsonType::Boolean => "a boolean",
        JsonType::Number => "a number",
        JsonType::String => "a string",
        JsonType::List => "a list",
        JsonType::Object => "an object",
    }
}

fn number(count: f64) -> String {
    grouped(count as i64)
}

/// Quotes text from an event in backticks. The text is shortened and escaped, so that it can
/// neither end the quotation nor control a terminal.
fn code(text: &str) -> String {
    let mut shown = String::new();
    for c in text.chars().take(MAX_CHARACTERS) {
        match c {
            '`' => shown.extend(c.escape_unicode()),
            '"' | '\'' | '\\' => shown.push(c),
            _ => shown.extend(c.escape_debug()),
        }
    }
    if text.chars().nth(MAX_CHARACTERS).is_some() {
        shown.push('…');
    }
    format!("`{shown}`")
}
