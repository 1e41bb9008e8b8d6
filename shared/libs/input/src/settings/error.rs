//! Words serde's errors. Its own messages quote the wrong value, which may be a secret.

use crate::FieldError;
use crate::unknown::{shown_key, suggestion};
use serde::de::{self, Expected, Unexpected};
use std::fmt::Display;

impl de::Error for FieldError {
    fn custom<T: Display>(message: T) -> Self {
        Self::new("", message)
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        let found = match found {
            Unexpected::Unit => "null",
            Unexpected::Bool(_) => "a boolean",
            Unexpected::Unsigned(_) | Unexpected::Signed(_) | Unexpected::Float(_) => "a number",
            Unexpected::Seq => "a list",
            Unexpected::Map => "a mapping",
            _ => "a string",
        };
        format!("must be {expected}, not {found}").into()
    }

    fn invalid_value(_: Unexpected<'_>, expected: &dyn Expected) -> Self {
        format!("must be {expected}").into()
    }

    fn unknown_variant(written: &str, valid: &'static [&'static str]) -> Self {
        let suggestion = suggestion(written, valid);
        format!("is not one of {}{suggestion}", valid.join(", ")).into()
    }

    /// The reader adds the key to the path.
    fn unknown_field(key: &str, valid: &'static [&'static str]) -> Self {
        unknown_key(key, valid).message.into()
    }

    fn missing_field(key: &'static str) -> Self {
        Self::new(key, "is missing")
    }
}

/// The error for a key that is not among `valid`. It lists them, and suggests the nearest.
pub fn unknown_key(key: &str, valid: &[&str]) -> FieldError {
    let key = shown_key(key);
    let suggestion = suggestion(&key, valid);
    let mut names = valid.to_vec();
    names.sort_unstable();

    let names = names.join(", ");
    FieldError::new(
        key,
        format!("unknown key{suggestion}; valid keys here: {names}"),
    )
}

/// Puts a key, an index such as `[0]`, or a whole path before the path of an error.
pub(super) fn below(parent: &str, error: FieldError) -> FieldError {
    if parent.is_empty() || error.field.starts_with('[') {
        return FieldError::new(format!("{parent}{}", error.field), error.message);
    }
    error.within(parent)
}
