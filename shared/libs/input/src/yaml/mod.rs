//! Converts YAML to JSON. The YAML library is no longer maintained and may have to be replaced, so
//! no other module uses it.

mod expansion;

use crate::FieldError;
use serde_json::{Map, Value};

/// Why a text is not valid YAML.
#[derive(Debug)]
pub struct YamlError {
    /// The line, counted from 1, if it is known.
    pub line: Option<usize>,
    /// The key and the cause.
    pub error: FieldError,
}

/// The message for a value that YAML reads as a number or boolean although a string is meant.
pub const NOT_A_STRING: &str = "YAML does not read this value as a string: put it in quotes";

/// How many brackets may be open at the same time. The library limits nesting too, but takes
/// quadratic time to reject a text, so we check first. Our limit is higher than the library's,
/// because our check also counts brackets in strings and comments.
const MAX_OPEN_BRACKETS: usize = 1000;

/// Parses one YAML document. Resolves anchors and rejects tags.
///
/// # Errors
/// If the text is not valid YAML, is nested too deeply, or its aliases repeat too much.
pub fn parse(text: &str) -> Result<Value, YamlError> {
    if let Some(line) = first_too_deep_line(text) {
        let message = format!(
            "more than {MAX_OPEN_BRACKETS} brackets are open here: close them, or reduce the \
             nesting"
        );
        return Err(YamlError {
            line: Some(line),
            error: FieldError::new("", message),
        });
    }

    if expansion::is_too_large(text) {
        return Err(YamlError {
            line: None,
            error: FieldError::new("", expansion::TOO_LARGE),
        });
    }

    let tree: serde_yaml::Value = serde_yaml::from_str(text).map_err(|error| YamlError {
        line: error.location().map(|at| at.line()),
        error: without_value(&error.to_string()),
    })?;
    convert(tree).map_err(|error| YamlError {
        line: find_line(text, &error.field),
        error,
    })
}

/// Removes the value from an error of the library, because it may be a secret. The library quotes
/// values that it cannot represent, such as a number with thirty digits.
fn without_value(error: &str) -> FieldError {
    let rejected = ["invalid type: ", "invalid value: "]
        .iter()
        .find_map(|word| error.split_once(word));
    match rejected {
        Some((key, _)) => FieldError::new(key.trim_end_matches(": "), NOT_A_STRING),
        None => FieldError::new("", format!("not valid YAML: {error}")),
    }
}

/// The first line with too many open brackets.
fn first_too_deep_line(text: &str) -> Option<usize> {
    let mut open = 0_usize;
    let mut line = 1;

    for byte in text.bytes() {
        match byte {
            b'[' | b'{' => open += 1,
            b']' | b'}' => open = open.saturating_sub(1),
            b'\n' => line += 1,
            _ => {}
        }
        if open > MAX_OPEN_BRACKETS {
            return Some(line);
        }
    }
    None
}

fn convert(tree: serde_yaml::Value) -> Result<Value, FieldError> {
    Ok(match tree {
        serde_yaml::Value::Null => Value::Null,
        serde_yaml::Value::Bool(flag) => Value::Bool(flag),
        serde_yaml::Value::Number(number) => convert_number(&number)?,
        serde_yaml::Value::String(text) => Value::String(text),
        serde_yaml::Value::Sequence(items) => {
            Value::Array(items.into_iter().map(convert).collect::<Result<_, _>>()?)
        }
        serde_yaml::Value::Mapping(pairs) => {
            let mut map = Map::new();
            for (key, value) in pairs {
                let key = key_text(key)?;
                let value = convert(value).map_err(|error| error.within(&key))?;
                map.insert(key, value);
            }
            Value::Object(map)
        }
        serde_yaml::Value::Tagged(_) => {
            return Err(FieldError::new(
                "",
                "begins with `!`, which marks a tag in YAML: put it in quotes",
            ));
        }
    })
}

fn convert_number(number: &serde_yaml::Number) -> Result<Value, FieldError> {
    if let Some(whole) = number.as_i64() {
        Ok(whole.into())
    } else if let Some(whole) = number.as_u64() {
        Ok(whole.into())
    } else {
        number
            .as_f64()
            .and_then(serde_json::Number::from_f64)
            .map(Value::Number)
            .ok_or_else(|| {
                FieldError::new(
                    "",
                    "is not a finite number: if a string is meant, put it in quotes",
                )
            })
    }
}

fn key_text(key: serde_yaml::Value) -> Result<String, FieldError> {
    match key {
        serde_yaml::Value::String(text) => Ok(text),
        serde_yaml::Value::Number(number) => Ok(number.to_string()),
        serde_yaml::Value::Bool(flag) => Ok(flag.to_string()),
        _ => Err(FieldError::new(
            "",
            "keys must be strings, not lists or mappings",
        )),
    }
}

/// Finds the line of a dotted key path or, if the key is missing, of its nearest parent. Returns
/// None rather than guessing: flow style and quoted keys are not supported.
pub fn find_line(text: &str, path: &str) -> Option<usize> {
    let mut keys = path
        .split('.')
        .map(|part| part.split('[').next().unwrap_or(part))
        .peekable();
    let mut parent_indent: Option<usize> = None;
    let mut child_column = None;
    let mut line_number = None;

    for (index, line) in text.lines().enumerate() {
        let Some(name) = keys.peek() else { break };
        let indent = line.len() - line.trim_start().len();
        let body = line.trim_start().trim_start_matches("- ").trim_start();
        if matches!(body, "" | "-" | "---") || body.starts_with('#') {
            continue;
        }

        let has_left_parent = parent_indent.is_some_and(|parent_indent| indent <= parent_indent);
        if has_left_parent {
            break;
        }

        // All children of a parent begin in the same column as the first. Other lines are deeper.
        let column = line.len() - body.len();
        if column != *child_column.get_or_insert(column) {
            continue;
        }

        if let Some(rest) = body.strip_prefix(*name)
            && rest.starts_with(':')
        {
            line_number = Some(index + 1);
            parent_indent = Some(column);
            child_column = None;
            keys.next();
        }
    }

    line_number
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "\
database_url: x
sources:
  a:
    verifier: github
  b:
    # secret: no
    secret: s
";

    #[test]
    fn excessive_nesting_is_rejected_before_parsing() {
        for open in ["[", "{a: ", "[\n"] {
            let error = parse(&open.repeat(MAX_OPEN_BRACKETS + 1)).unwrap_err();
            assert!(
                error.error.message.contains("brackets are open"),
                "{error:?}"
            );
            assert_eq!(
                error.line,
                Some(if open.ends_with('\n') {
                    MAX_OPEN_BRACKETS + 1
                } else {
                    1
                })
            );
        }

        assert!(parse(&"- [{a: 1}]\n".repeat(MAX_OPEN_BRACKETS + 1)).is_ok());
    }

    #[test]
    fn line_of_existing_key_is_found() {
        assert_eq!(find_line(TEXT, "database_url"), Some(1));
        assert_eq!(find_line(TEXT, "sources.b.secret"), Some(7));
        assert_eq!(find_line(TEXT, "sources.a.verifier"), Some(4));
        assert_eq!(find_line(TEXT, "nothing"), None);
    }

    #[test]
    fn missing_key_has_line_of_nearest_parent() {
        assert_eq!(find_line(TEXT, "sources.a.secret"), Some(3));
    }

    #[test]
    fn deeper_key_with_the_same_name_is_ignored() {
        let text = "\
sources:
  a:
    retention: 1d
retention: 2d
list:
  - inner:
      url: x
    url: y
";

        assert_eq!(find_line(text, "retention"), Some(4));
        assert_eq!(find_line(text, "sources.retention"), Some(1));
        assert_eq!(find_line(text, "list[0].url"), Some(8));
    }

    #[test]
    fn duplicate_key_is_named_with_its_parent_and_without_its_values() {
        for (text, expected) in [
            (
                "x: hush\nx: hush\n",
                r#"YAML: duplicate entry with key "x""#,
            ),
            (
                "a:\n  b:\n    x: hush\n    \"x\": hush\n",
                r#"a.b: duplicate entry with key "x""#,
            ),
            (
                "a:\n  - x: 1\n  - {x: hush, x: hush}\n",
                r#"a[1]: duplicate entry with key "x""#,
            ),
        ] {
            let message = parse(text).expect_err(text).error.to_string();

            assert!(message.contains(expected), "{message}");
            assert!(!message.contains("hush"), "{message}");
        }
    }

    #[test]
    fn syntax_error_contains_line() {
        let error = parse("a: 1\nb: [1, 2\nc: 3\n").expect_err("an open bracket");
        assert!(error.line.is_some_and(|line| line >= 2), "{error:?}");
    }
}
