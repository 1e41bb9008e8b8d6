//! The hint for a filter whose path leads into a string that contains JSON, such as the `Message`
//! of Amazon SNS. Filters do not parse such a string, so the path matches nothing.

use super::{Hint, SampleEvent};
use crate::condition::{Condition, Literal, Member, ValueTest};
use crate::document::Value;
use crate::filter::Filter;
use crate::types::as_text;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// A field of the body that is a string with JSON, but that a filter treats as an object.
struct JsonString {
    /// The members that lead to the field, such as `["body", "Message"]`.
    path: Vec<String>,
    /// A value that the filter expects inside it, in the short form.
    value: Option<String>,
}

/// Advice on the filter's first path that leads into a JSON string. The advice quotes only the
/// filter, never an event's content.
pub(super) fn hint(filter: &Filter, samples: &[SampleEvent]) -> Option<Hint> {
    samples.iter().find_map(|sample| {
        let JsonString { path, value } = find(filter.condition(), sample.document.root(), &[])?;
        if sample.is_within_credential(&path) {
            return None;
        }

        let names: Vec<Cow<'_, str>> = path.iter().map(|name| quoted(name, "_-")).collect();
        Some(advice(&names.join("."), value.as_deref()))
    })
}

/// Says how to look for a value in a string with JSON. Both arguments are in the short form.
fn advice(field: &str, value: Option<&str>) -> Hint {
    let search = format!("{field}*={}", value.unwrap_or("TEXT"));
    Hint {
        text: format!(
            "`{field}` is a string that holds JSON, so it counts as one value without fields. To \
             match a text anywhere in that string, use `{search}`."
        ),
        search: value.is_some().then_some(search),
    }
}

/// Follows the condition's paths through the value, which is at `path` in the event. The filter's
/// limit of 16 levels bounds the recursion.
fn find(condition: &Condition, value: Value<'_>, path: &[&str]) -> Option<JsonString> {
    match condition {
        Condition::Object(members, others) => value.with_elements().find_map(|element| {
            find_in_members(members, element, path)
                .or_else(|| others.iter().find_map(|other| find(other, element, path)))
        }),
        Condition::Array(parts) | Condition::All(parts) | Condition::Any(parts) => {
            parts.iter().find_map(|part| find(part, value, path))
        }
        Condition::Not(inner) => {
            // The filter excludes this value, so don't suggest `*=` with it, which would select the
            // opposite events.
            let found = find(inner, value, path)?;
            Some(JsonString {
                value: None,
                ..found
            })
        }
        Condition::Value(_) | Condition::Exists(_) => None,
    }
}

fn find_in_members(members: &[Member], value: Value<'_>, path: &[&str]) -> Option<JsonString> {
    let is_in_body = path.first() == Some(&"body");
    if is_in_body && !members.is_empty() && holds_json(value) {
        return Some(JsonString {
            path: path.iter().copied().map(str::to_owned).collect(),
            value: expected_in_members(members),
        });
    }

    members.iter().find_map(|member| {
        let inner = value.member(&member.name)?;
        let inner_path = [path, &[member.name.as_str()]].concat();
        find(&member.condition, inner, &inner_path)
    })
}

/// Whether the value is a string whose text is a JSON object or list.
fn holds_json(value: Value<'_>) -> bool {
    let Value::Json(node) = value else {
        return false;
    };
    let Some(text) = node.text() else {
        return false;
    };

    text.trim_start().starts_with(['{', '[']) && serde_json::from_str::<&RawValue>(&text).is_ok()
}

fn expected_in_members(members: &[Member]) -> Option<String> {
    members
        .iter()
        .find_map(|member| expected(&member.condition))
}

/// The first text that the condition looks for, as a value of the short form.
fn expected(condition: &Condition) -> Option<String> {
    match condition {
        Condition::Value(tests) => tests.iter().find_map(expected_by_test),
        Condition::Object(members, _) => expected_in_members(members),
        Condition::Array(parts) | Condition::All(parts) | Condition::Any(parts) => {
            parts.iter().find_map(expected)
        }
        Condition::Exists(_) | Condition::Not(_) => None,
    }
}

fn expected_by_test(test: &ValueTest) -> Option<String> {
    let text = match test {
        ValueTest::Equals(Literal::Scalar(scalar)) => as_text(scalar)?,
        ValueTest::OneOf(scalars) => scalars.iter().find_map(as_text)?,
        ValueTest::Contains(text) => text,
        ValueTest::StartsWith(texts) | ValueTest::EndsWith(texts) => texts.first()?,
        ValueTest::Equals(_) | ValueTest::Order(..) | ValueTest::StringOrArray => return None,
    };

    // Don't suggest a text with characters that JSON escapes, because the string would not contain
    // it literally. Backticks are excluded too, because they delimit code in the hint.
    let is_special = |c: char| c.is_control() || "\"\\`".contains(c);
    if text.is_empty() || text.contains(is_special) {
        return None;
    }
    Some(quoted(text, "_-.@").into_owned())
}

/// Adds double quotes, unless the text has only letters, digits and these `plain` characters.
fn quoted<'a>(text: &'a str, plain: &str) -> Cow<'a, str> {
    if text
        .chars()
        .all(|c| c.is_alphanumeric() || plain.contains(c))
    {
        text.into()
    } else {
        format!("\"{text}\"").into()
    }
}
