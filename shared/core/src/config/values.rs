//! Parses sizes and references to environment variables.

use crate::FieldError;
use serde_json::Value;

/// Looks up an environment variable. Tests pass their own function.
pub type Env<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Parses `1048576`, `64KiB`, `1MiB`, `25MB` or `2GiB` into bytes.
///
/// # Errors
/// If the text is not a number of bytes with an optional unit.
pub fn size(text: &str) -> Result<u64, FieldError> {
    let bytesize::ByteSize(bytes) = text.trim().parse().map_err(|_| {
        format!(
            "`{text}` is not a size: use a number of bytes, or a unit such as in 512KiB, 1MiB \
                 or 25MB"
        )
    })?;
    Ok(bytes)
}

/// Replaces `${NAME}` and `${NAME:-default}`. The default applies if the variable is unset or
/// empty. `$${` produces the characters `${`. All other dollar signs stay as they are, so that most
/// secrets need no escaping.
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

/// Checks an http or https URL, and removes slashes from its end.
///
/// # Errors
/// If the text is not such a URL.
pub fn absolute_url(text: &str) -> Result<String, FieldError> {
    let is_valid = url::Url::parse(text)
        .is_ok_and(|url| matches!(url.scheme(), "http" | "https") && url.has_host());
    if !is_valid {
        let message =
            format!("`{text}` is not an absolute URL: use one such as https://hooks.example.com");
        return Err(message.into());
    }

    Ok(text.trim_end_matches('/').to_owned())
}

/// The name in a value that is exactly `${NAME}` or `${NAME:-default}`.
pub(super) fn variable_name(value: &Value) -> Option<String> {
    let reference = value.as_str()?.strip_prefix("${")?.strip_suffix('}')?;
    let (name, _default) = reference.split_once(":-").unwrap_or((reference, ""));
    Some(name.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_accept_binary_and_decimal_units() {
        assert_eq!(size("1MiB"), Ok(1_048_576));
        assert_eq!(size("25MB"), Ok(25_000_000));
        assert_eq!(size("10"), Ok(10));
        for bad in ["", "MiB", "-1", "1 apple"] {
            assert!(size(bad).is_err(), "{bad}");
        }
    }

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
