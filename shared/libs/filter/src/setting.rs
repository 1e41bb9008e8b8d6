//! Stores and checks a filter as part of some settings. Settings are a `serde_json::Value`,
//! which rounds long numbers and drops duplicate names. A filter that would lose something that way
//! is kept as a string instead of an object.

use crate::filter::Filter;
use crate::json::Json;
use serde_json::Value;

/// The number of decimal digits that an `f64` represents exactly.
const EXACT_DIGITS: usize = 15;

/// Converts a filter that a user typed into a setting: an object if that loses nothing, otherwise
/// the text.
pub fn setting(text: &str) -> Value {
    match serde_json::from_str(text) {
        Ok(value) if is_lossless_object(&value, text) => value,
        _ => text.trim().into(),
    }
}

/// Whether `value` is an object that has every name and digit of the text it was parsed from.
fn is_lossless_object(value: &Value, text: &str) -> bool {
    let Ok(original) = Json::parse(text.to_owned().into()) else {
        return false;
    };
    let original_text = original.root().to_string();
    let value_text = value.to_string();

    value.is_object() && original_text == value_text && inexact_numbers(value, "where").is_empty()
}

/// What is wrong with a filter from a configuration file or a request, as paths and problems.
pub fn check_setting(filter: &Value) -> Vec<(String, String)> {
    let json = match Filter::try_from(filter) {
        Ok(filter) => serde_json::from_str(filter.as_str()).unwrap_or_default(),
        Err(errors) => {
            return errors
                .0
                .into_iter()
                .map(|error| (error.path, error.problem))
                .collect();
        }
    };

    let mut problems = Vec::new();
    for path in inexact_numbers(filter, "where") {
        let problem =
            "has too many digits to be stored exactly; write the whole filter as a string";
        problems.push((path, problem.to_owned()));
    }
    for path in empty_patterns(&json, "where") {
        let problem = "is empty, so it matches every object; add the missing condition, or write \
            {\"$exist\": true}";
        problems.push((path, problem.to_owned()));
    }
    problems
}

/// The paths of empty objects inside a filter, which match every object. They are usually a bug:
/// JavaScript serialises `{customer: undefined}` as `{}`, so one customer would get everyone's
/// events.
fn empty_patterns(value: &Value, path: &str) -> Vec<String> {
    match value {
        Value::Array(list) => list
            .iter()
            .enumerate()
            .flat_map(|(at, item)| nested_empty_patterns(item, format!("{path}[{at}]")))
            .collect(),
        Value::Object(members) => members
            .iter()
            .filter(|(name, _)| !name.starts_with('$') || matches!(name.as_str(), "$and" | "$or"))
            .flat_map(|(name, member)| nested_empty_patterns(member, format!("{path}.{name}")))
            .collect(),
        _ => Vec::new(),
    }
}

/// As [`empty_patterns`], but also reports the value itself. Only a whole filter may be `{}`.
fn nested_empty_patterns(value: &Value, path: String) -> Vec<String> {
    match value {
        Value::Object(members) if members.is_empty() => vec![path],
        _ => empty_patterns(value, &path),
    }
}

fn has_too_many_digits(number: f64) -> bool {
    let digits = number
        .to_string()
        .bytes()
        .filter(u8::is_ascii_digit)
        .count();
    digits > EXACT_DIGITS
}

/// The paths of the numbers that may have been rounded.
fn inexact_numbers(value: &Value, path: &str) -> Vec<String> {
    match value {
        Value::Number(number)
            if number.is_f64() && number.as_f64().is_some_and(has_too_many_digits) =>
        {
            vec![path.to_owned()]
        }
        Value::Array(list) => list
            .iter()
            .enumerate()
            .flat_map(|(at, element)| inexact_numbers(element, &format!("{path}[{at}]")))
            .collect(),
        Value::Object(members) => members
            .iter()
            .flat_map(|(name, member)| inexact_numbers(member, &format!("{path}.{name}")))
            .collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_numbers_are_kept_in_text_and_rejected_in_objects() {
        for (number, fits) in [
            ("18446744073709551615", true),
            ("-19.99", true),
            ("18446744073709551617", false),
            ("0.9474497007074875", false),
            ("1e+300", false),
        ] {
            let text = format!(r#"{{"body":[{number}]}}"#);

            let typed = setting(&text);
            assert_eq!(typed.is_object(), fits, "{text}");
            assert_eq!(check_setting(&typed), Vec::new(), "{text}");
            assert_eq!(Filter::try_from(&typed).expect("a filter").as_str(), text);

            let errors = check_setting(&serde_json::from_str(&text).expect("JSON"));
            assert_eq!(
                errors.iter().any(|(path, _)| path == "where.body[0]"),
                !fits,
                "{text}"
            );
        }
    }

    #[test]
    fn empty_pattern_inside_a_filter_is_rejected() {
        for (text, path) in [
            (r#"{"body":{"data":{}}}"#, Some("where.body.data")),
            (r#"{"$or":[{"type":"a"},{}]}"#, Some("where.$or[1]")),
            (r#"{"body":{"data":{"$exist":true}}}"#, None),
            ("{}", None),
        ] {
            for filter in [setting(text), text.into()] {
                assert_eq!(
                    check_setting(&filter)
                        .first()
                        .map(|(path, _)| path.as_str()),
                    path,
                    "{filter}"
                );
            }
        }
    }

    #[test]
    fn duplicate_name_is_reported() {
        assert_eq!(
            check_setting(&setting(r#"{"type": "a", "type": "b"}"#))[0].0,
            "where.type"
        );
    }
}
