//! Reads the JSON bodies of requests. Every error names the member (a key of a JSON object) and
//! says what its value must be. An error for a wrong type never quotes the value, which may be a
//! secret.

use crate::FieldError;
use crate::unknown::{shown_key, suggestion};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// How many characters of an unknown member's name an error quotes.
const MAX_QUOTED_NAME_CHARS: usize = 40;

/// Reads a whole body. An empty body counts as `{}`.
///
/// # Errors
/// The body is not a JSON object, or a member is unknown, missing or invalid.
pub fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, FieldError> {
    // serde would also read a struct from a list of its fields' values, which no client means.
    if body.trim_ascii_start().starts_with(b"[") {
        return Err("the body must be a JSON object, not a list".into());
    }

    let json = if body.is_empty() { b"{}" } else { body };
    let mut reader = serde_json::Deserializer::from_slice(json);
    let value =
        serde_path_to_error::deserialize(&mut reader).map_err(|error| locate("", &error))?;
    reader.end().map_err(|error| describe("", &error))?;
    Ok(value)
}

/// Removes and reads one member, for types that tell a missing member from null.
///
/// # Errors
/// The member is invalid.
pub fn take<T: DeserializeOwned>(
    members: &mut Map<String, Value>,
    name: &str,
) -> Result<Option<T>, FieldError> {
    members
        .remove(name)
        .map(serde_path_to_error::deserialize)
        .transpose()
        .map_err(|error| locate(name, &error))
}

/// The error for a member that must be given.
pub fn missing(name: &str) -> FieldError {
    FieldError::new(name, "is required")
}

/// The error for a member that is not among `known`.
pub fn unknown(name: &str, known: &[&str]) -> FieldError {
    let name: String = shown_key(name)
        .chars()
        .filter(|c| !c.is_control())
        .take(MAX_QUOTED_NAME_CHARS)
        .collect();

    let suggestion = suggestion(&name, known);
    match known {
        [] => FieldError::new(name, "is not a member; there are none"),
        known => FieldError::new(
            name,
            format!(
                "is not a member{suggestion}; valid ones: {}",
                known.join(", ")
            ),
        ),
    }
}

/// Describes an error whose path starts at the member `parent`.
fn locate(parent: &str, error: &serde_path_to_error::Error<serde_json::Error>) -> FieldError {
    let path = error.path().to_string();
    let separator = if path.starts_with('[') { "" } else { "." };
    describe(
        format!("{parent}{separator}{path}").trim_matches('.'),
        error.inner(),
    )
}

/// Describes an error at `path` without the names of Rust types. serde offers its errors only as
/// text, and the tests below fail if that text changes.
pub fn describe(path: &str, error: &serde_json::Error) -> FieldError {
    let line = error.line();
    let column = error.column();
    if !error.is_data() {
        return format!("the body is not valid JSON: line {line}, column {column}").into();
    }

    let text = error.to_string();
    let text = text
        .strip_suffix(&format!(" at line {line} column {column}"))
        .unwrap_or(&text);

    if let Some(name) = text.strip_prefix("missing field `") {
        return within(missing(name.trim_end_matches('`')), path);
    }
    if let Some(error) = describe_unknown_member(path, text) {
        return error;
    }

    let is_wrong_type = text.starts_with("invalid type: ") || text.starts_with("invalid value: ");
    if is_wrong_type && let Some((_, expected)) = text.rsplit_once(", expected ") {
        if path.is_empty() {
            return "the body must be a JSON object".into();
        }
        return FieldError::new(path, format!("must be {}", type_in_words(expected)));
    }

    FieldError::new(path, text)
}

/// Translates serde's message about an unknown field. Returns None for any other message.
fn describe_unknown_member(path: &str, message: &str) -> Option<FieldError> {
    let rest = message.strip_prefix("unknown field `")?;
    let (name, choices) = rest
        .rsplit_once("`, expected ")
        .or_else(|| rest.rsplit_once("`, there are no"))?;

    // `choices` lists the valid names in backticks, so every second piece is a name.
    let valid_names: Vec<&str> = choices.split('`').skip(1).step_by(2).collect();
    let parent = path
        .strip_suffix(name)
        .unwrap_or(path)
        .trim_end_matches('.');
    Some(within(unknown(name, &valid_names), parent))
}

/// Prepends `parent` to the error's path. `parent` is empty at the top level of the body.
fn within(error: FieldError, parent: &str) -> FieldError {
    if parent.is_empty() {
        error
    } else {
        error.within(parent)
    }
}

fn type_in_words(expected: &str) -> &str {
    match expected {
        "a boolean" => "true or false",
        "a sequence" => "a list",
        "a map" => "an object",
        "f32" | "f64" => "a number",
        "i64" => "a whole number",
        "i32" => "a whole number from -2147483648 to 2147483647",
        "u32" => "a whole number from 0 to 4294967295",
        "u64" | "usize" => "a whole number from 0",
        _ if expected.starts_with("struct ") => "an object",
        _ => expected,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;

    #[derive(Debug, Deserialize)]
    #[serde(deny_unknown_fields)]
    #[expect(dead_code)]
    struct Body {
        a: u32,
        b: Option<Vec<Nothing>>,
    }

    #[derive(Debug, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Nothing {}

    #[test]
    fn error_names_the_member_and_what_it_must_be() {
        for (body, expected) in [
            ("", "a: is required"),
            (
                r#"{"a": "hunter2"}"#,
                "a: must be a whole number from 0 to 4294967295",
            ),
            (
                r#"{"a": -1}"#,
                "a: must be a whole number from 0 to 4294967295",
            ),
            (r#"{"b": 1}"#, "b: must be a list"),
            (r#"{"b": [1]}"#, "b[0]: must be an object"),
            (r#"{"c": 1}"#, "c: is not a member; valid ones: a, b"),
            (
                r#"{"c:hunter2": null}"#,
                "c:…: is not a member; valid ones: a, b",
            ),
            (
                r#"{"b": [{"c": 1}]}"#,
                "b[0].c: is not a member; there are none",
            ),
            // A name that looks like part of serde's message.
            (
                r#"{"x`, expected `y": 1}"#,
                "x`, expected `y: is not a member; valid ones: a, b",
            ),
            ("[1]", "the body must be a JSON object, not a list"),
            ("1", "the body must be a JSON object"),
            (
                r#"{"a": 1} x"#,
                "the body is not valid JSON: line 1, column 10",
            ),
        ] {
            assert_eq!(
                read::<Body>(body.as_bytes()).expect_err(body).to_string(),
                expected
            );
        }
    }

    #[test]
    fn unknown_member_gets_the_nearest_one() {
        assert_eq!(
            unknown("scheduel", &["factor", "schedule"]).message,
            "is not a member (did you mean `schedule`?); valid ones: factor, schedule"
        );
    }

    #[test]
    fn single_member_gets_the_same_error_as_in_a_whole_body() {
        let body = br#"{"b": [1]}"#;
        let mut members = read(body).expect("an object");

        assert_eq!(
            take::<Vec<Nothing>>(&mut members, "b").err(),
            read::<Body>(body).err()
        );
    }
}
