//! Writes a finding's pattern as a search, with which users can list the events that have it.

use super::conditions::{JsonType, ValueTest};
use super::rule::{Condition, SharedFeature};
use crate::events::search::search_for;
use hooks_filter::{Field, Filter};
use serde_json::{Value, json};

/// A search for a condition also names the compared event types, unless there are more types than
/// this.
const MAX_TYPES: usize = 10;
/// A number with more digits is written with an exponent.
const MAX_DIGITS: usize = 24;

/// The search for a pattern. None if filters can't express it.
pub fn of(shared: &SharedFeature) -> Option<String> {
    let search = match shared {
        SharedFeature::Types(types) => format!("type={}", nameable(types)?.join(",")),
        SharedFeature::Content { conditions, types } => {
            let types = nameable(types).filter(|types| types.len() <= MAX_TYPES);
            with_types(&conditions[0], types)?
        }
    };
    Filter::read(&search).is_ok().then_some(search)
}

/// Returns the types if they can all be written as `type=a,b`, in the short form of a filter.
fn nameable(types: &[String]) -> Option<&[String]> {
    let is_plain = |c: char| c.is_alphanumeric() || "._-:/".contains(c);
    let is_nameable =
        |name: &String| name.starts_with(char::is_alphanumeric) && name.chars().all(is_plain);
    (!types.is_empty() && types.iter().all(is_nameable)).then_some(types)
}

fn with_types(condition: &Condition, types: Option<&[String]>) -> Option<String> {
    let members: Vec<&str> = condition.path.iter().map(String::as_str).collect();
    // A filter would read such a name as an operator.
    if members.is_empty() || members.iter().any(|name| name.starts_with('$')) {
        return None;
    }

    if let Some(mut filter) = json_filter(&members, &condition.test) {
        if let Some(types) = types {
            filter["type"] = json!({"$in": types});
        }
        return Some(filter.to_string());
    }

    let term = short_term(&Field::name_in_body(&members)?, condition)?;
    Some(match types {
        Some(types) => format!("type={} {term}", types.join(",")),
        None => term,
    })
}

/// A JSON filter, for the tests that the short form (`field=value`) can't express.
fn json_filter(members: &[&str], test: &ValueTest) -> Option<Value> {
    let at_field = |condition: Value| {
        let in_body = members
            .iter()
            .rev()
            .fold(condition, |inner, name| json!({*name: inner}));
        json!({"body": in_body})
    };

    match test {
        ValueTest::Missing => Some(json!({"$not": at_field(json!({"$exist": true}))})),
        ValueTest::Empty(JsonType::List) => Some(at_field(json!({"$eq": []}))),
        ValueTest::Empty(JsonType::Object) => Some(at_field(json!({"$eq": {}}))),
        _ => None,
    }
}

fn short_term(field: &str, condition: &Condition) -> Option<String> {
    match &condition.test {
        // Without quotes, `5` would also find the number.
        ValueTest::Text(text) if !text.contains('"') && looks_like_json(text) => {
            Some(format!("{field}=\"{text}\""))
        }
        ValueTest::Present => Some(format!("{field}?")),
        ValueTest::Above => Some(format!("{field}>={}", number_text(condition.gap?.failed))),
        ValueTest::Below => Some(format!("{field}<={}", number_text(condition.gap?.failed))),
        _ => search_for(field, exact_value(&condition.test)?),
    }
}

/// Whether a string would look like another value without quotes.
pub fn looks_like_json(text: &str) -> bool {
    serde_json::from_str::<Value>(text).is_ok()
}

/// The value that a test asks for, as text. None unless the test is for one exact value.
pub fn exact_value(test: &ValueTest) -> Option<&str> {
    match test {
        ValueTest::Word(word) => Some(word),
        ValueTest::Empty(JsonType::String) => Some(""),
        ValueTest::Text(text) | ValueTest::Number(text) => Some(text),
        _ => None,
    }
}

/// Formats a number as it would appear in JSON, without separators or rounding.
pub fn number_text(number: f64) -> String {
    let digits = number.to_string();
    if digits.len() > MAX_DIGITS {
        return format!("{number:e}");
    }
    digits
}
