//! Replaces references to environment variables.

use crate::FieldError;
use serde_json::{Map, Value};
use std::collections::HashMap;

/// Looks up an environment variable. Tests pass their own function.
pub type Env<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Replaces `${NAME}` and `${NAME:-default}`. The default applies if the variable is unset or
/// empty. `$${` produces the characters `${`. All other dollar signs stay as they are, so that most
/// secrets need no escaping.
///
/// # Errors
/// If a reference is malformed, or its variable is not set.
pub fn interpolate(text: &str, env: Env<'_>) -> Result<String, FieldError> {
    let mut result = String::with_capacity(text.len());
    let mut rest = text;

    while let Some(dollar) = rest.find('$') {
        result.push_str(&rest[..dollar]);
        rest = &rest[dollar + 1..];

        if let Some(after) = rest.strip_prefix("${") {
            result.push_str("${");
            rest = after;
        } else if let Some(after) = rest.strip_prefix('{') {
            let end = after
                .find('}')
                .ok_or("`${` has no closing `}`; for the characters `${` themselves, use `$${`")?;
            result.push_str(&resolve_reference(&after[..end], env)?);
            rest = &after[end + 1..];
        } else {
            result.push('$');
        }
    }

    result.push_str(rest);
    Ok(result)
}

/// The value for the text between `${` and `}`.
fn resolve_reference(inner: &str, env: Env<'_>) -> Result<String, FieldError> {
    let (name, default) = match inner.split_once(":-") {
        Some((name, default)) => (name, Some(default)),
        None => (inner, None),
    };

    let is_valid_name = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && name.chars().next().is_some_and(|c| !c.is_ascii_digit());
    if !is_valid_name {
        // The message must not contain the text, because it may be part of a secret.
        return Err(
            "`${…}` does not contain the name of an environment variable; for the characters `${` \
                    themselves, use `$${`"
                .into(),
        );
    }

    // hooksctl reads the hooks.yaml in the current folder, which may come from a stranger's
    // repository. Such a file must not be able to read the user's token.
    if name == "HOOKS_TOKEN" {
        return Err(
            "HOOKS_TOKEN is the token of hooksctl, which a file cannot use: use another variable"
                .into(),
        );
    }

    match (env(name), default) {
        (Some(value), Some(default)) if value.is_empty() => Ok(default.to_owned()),
        (Some(value), _) => Ok(value),
        (None, Some(default)) => Ok(default.to_owned()),
        (None, None) => Err(FieldError::from(format!(
            "the environment variable {name} is not set: set it before you start this program, or \
             add a default: ${{{name}:-default}}"
        ))),
    }
}

/// Replaces the variables in all strings of a value.
///
/// # Errors
/// If a reference is malformed, or its variable is not set. The error's field is the path below the
/// value.
pub fn resolve(value: &Value, env: Env<'_>) -> Result<Value, FieldError> {
    Ok(match value {
        Value::String(text) => {
            Value::String(interpolate(text, env).map_err(|error| FieldError::new("", error))?)
        }
        Value::Array(items) => {
            let mut resolved = Vec::with_capacity(items.len());
            for (index, item) in items.iter().enumerate() {
                resolved.push(
                    resolve(item, env)
                        .map_err(|error| prepend_step(format!("[{index}]"), error))?,
                );
            }
            Value::Array(resolved)
        }
        Value::Object(map) => {
            let mut resolved = Map::new();
            for (key, item) in map {
                resolved.insert(
                    key.clone(),
                    resolve(item, env).map_err(|error| prepend_step(format!(".{key}"), error))?,
                );
            }
            Value::Object(resolved)
        }
        other => other.clone(),
    })
}

/// Puts a step such as `[0]` or `.name` before the path of an error.
fn prepend_step(step: String, error: FieldError) -> FieldError {
    FieldError::new(step + &error.field, error.message)
}

/// Where an error quotes the result of a string with variables, quotes the string as it stands in
/// `written` instead. A variable in the wrong setting may hold a secret.
pub fn conceal(errors: &mut [FieldError], written: &Value, env: Env<'_>) {
    let mut written_by_result = HashMap::new();
    let mut pending = vec![written];
    while let Some(value) = pending.pop() {
        match value {
            Value::String(text) if text.contains("${") => {
                if let Ok(result) = interpolate(text, env)
                    && !result.is_empty()
                {
                    written_by_result.insert(result, text.as_str());
                }
            }
            Value::Array(items) => pending.extend(items),
            Value::Object(map) => pending.extend(map.values()),
            _ => {}
        }
    }

    for error in errors {
        let pieces: Vec<&str> = error
            .message
            .split('`')
            .map(|piece| written_by_result.get(piece).copied().unwrap_or(piece))
            .collect();
        error.message = pieces.join("`");
    }
}

/// The name in a value that is exactly `${NAME}` or `${NAME:-default}`.
pub fn variable_name(value: &Value) -> Option<&str> {
    let reference = value.as_str()?.strip_prefix("${")?.strip_suffix('}')?;
    let (name, _default) = reference.split_once(":-").unwrap_or((reference, ""));
    Some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_replaced_and_missing_ones_reported_by_name() {
        let env = |name: &str| match name {
            "A" => Some("x".to_owned()),
            "EMPTY" => Some(String::new()),
            _ => None,
        };

        assert_eq!(interpolate("${A}-${B:-y}", &env), Ok("x-y".to_owned()));
        assert_eq!(
            interpolate("${EMPTY}|${EMPTY:-d}", &env),
            Ok("|d".to_owned())
        );

        let error = interpolate("${GONE}", &env).expect_err("unset");
        assert!(error.message.contains("GONE"), "{error}");

        for open in ["${A", "${1234567890}"] {
            let error = interpolate(open, &env).expect_err(open);
            assert!(
                error.message.contains("$${") && !error.message.contains("1234567890"),
                "{error}"
            );
        }
    }

    #[test]
    fn dollar_signs_outside_references_are_unchanged() {
        let env = |_: &str| Some("x".to_owned());
        for (written, read) in [
            ("pa$$word$", "pa$$word$"),
            ("$A$$", "$A$$"),
            ("$${A}", "${A}"),
            ("$$${A}", "$${A}"),
            ("$$-${A}", "$$-x"),
        ] {
            assert_eq!(interpolate(written, &env), Ok(read.to_owned()), "{written}");
        }
    }
}
