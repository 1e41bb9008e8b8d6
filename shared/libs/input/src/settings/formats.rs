//! Formats of values, for `#[serde(with = "…")]`. Each reads a plain field, checks its range, and
//! describes itself in the JSON Schema.
//!
//! In a schema, `title` is the name of a type in the reference, and `description` explains it.

use crate::FieldError;
use crate::duration::{self, ExactDuration};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{Error, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

/// A second, as a limit of a [`Span`].
pub const SECOND: u64 = 1_000;
/// A minute, as a limit of a [`Span`].
pub const MINUTE: u64 = 60 * SECOND;
/// An hour, as a limit of a [`Span`].
pub const HOUR: u64 = 60 * MINUTE;
/// A day, as a limit of a [`Span`].
pub const DAY: u64 = 24 * HOUR;
/// One MiB, as the limit of a [`Size`].
pub const MEBIBYTE: u64 = 1 << 20;

/// Reads a string and converts it with `parse`.
///
/// # Errors
/// If the value is no string, or `parse` fails.
pub fn parsed<'de, D: Deserializer<'de>, T, E: fmt::Display>(
    from: D,
    parse: impl FnOnce(&str) -> Result<T, E>,
) -> Result<T, D::Error> {
    parse(&String::deserialize(from)?).map_err(D::Error::custom)
}

/// Implements `JsonSchema` for a type of values: `schema!(Type, "name", |generator| {…})`.
#[macro_export]
macro_rules! schema {
    ($type:ty, $name:literal, |$generator:pat_param| $schema:tt) => {
        impl schemars::JsonSchema for $type {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                $name.into()
            }

            fn json_schema($generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
                schemars::json_schema!($schema)
            }
        }
    };
}

/// In a schema, a string with a reference to an environment variable.
#[derive(Debug)]
pub struct Variable;

schema!(Variable, "variable", |_| {
    "title": "string",
    "type": "string",
    "pattern": r"\$\{[A-Za-z_][A-Za-z0-9_]*(:-[^}]*)?\}",
});

/// A string that is a secret.
#[derive(Clone, Deserialize)]
pub struct SecretText(pub String);

impl fmt::Debug for SecretText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecretText").finish_non_exhaustive()
    }
}

schema!(SecretText, "secret", |_| {
    "title": "secret",
    "description": "A string. Quote it, because YAML reads `1234e10` and `0x12ab` as numbers. \
        Prefer a variable or a file.",
    "type": "string",
    "minLength": 1,
});

/// In a schema, an id that may look like a number.
#[derive(Debug)]
pub struct Id;

schema!(Id, "id", |_| {"title": "string or integer", "type": ["string", "integer"]});

/// An http or https URL without a slash at the end, for a `String` or an `Option` of one.
#[derive(Debug)]
pub struct HttpUrl;

impl HttpUrl {
    /// Checks a URL, and removes slashes from its end.
    ///
    /// # Errors
    /// If the text is not an http or https URL.
    pub fn parse(text: &str) -> Result<String, FieldError> {
        let is_valid = url::Url::parse(text)
            .is_ok_and(|url| matches!(url.scheme(), "http" | "https") && url.has_host());
        if !is_valid {
            let message = format!(
                "`{text}` is not an absolute URL: use one such as https://hooks.example.com"
            );
            return Err(message.into());
        }

        Ok(text.trim_end_matches('/').to_owned())
    }

    /// Reads the URL.
    ///
    /// # Errors
    /// As [`Self::parse`].
    pub fn deserialize<'de, D: Deserializer<'de>, T: From<String>>(from: D) -> Result<T, D::Error> {
        parsed(from, Self::parse).map(T::from)
    }

    /// Writes the default into the schema.
    ///
    /// # Errors
    /// As the serializer.
    pub fn serialize<S: Serializer>(url: &impl Serialize, to: S) -> Result<S::Ok, S::Error> {
        url.serialize(to)
    }
}

schema!(HttpUrl, "url", |generator| {
    "title": "URL",
    "anyOf": [{"type": "string", "pattern": "^https?://"}, generator.subschema_for::<Variable>()],
});

/// A whole number from `MIN` to `MAX`, for a field of any integer type or an `Option<u64>`.
#[derive(Debug)]
pub struct Count<const MIN: u64, const MAX: u64>;

impl<const MIN: u64, const MAX: u64> Count<MIN, MAX> {
    /// Reads the number.
    ///
    /// # Errors
    /// If the value is no whole number in the range.
    pub fn deserialize<'de, D: Deserializer<'de>, T: TryFrom<u64>>(from: D) -> Result<T, D::Error> {
        let number = from.deserialize_u64(Self)?;
        T::try_from(number).map_err(|_| D::Error::custom("is too large"))
    }

    /// Writes the default into the schema.
    ///
    /// # Errors
    /// As the serializer.
    pub fn serialize<S: Serializer>(number: &impl Serialize, to: S) -> Result<S::Ok, S::Error> {
        number.serialize(to)
    }
}

impl<const MIN: u64, const MAX: u64> Visitor<'_> for Count<MIN, MAX> {
    type Value = u64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a whole number from {MIN} to {MAX}")
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<u64, E> {
        if !(MIN..=MAX).contains(&number) {
            return Err(E::invalid_value(Unexpected::Unsigned(number), &self));
        }
        Ok(number)
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<u64, E> {
        Err(E::invalid_value(Unexpected::Signed(number), &self))
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<u64, E> {
        Err(E::invalid_value(Unexpected::Float(number), &self))
    }
}

impl<const MIN: u64, const MAX: u64> JsonSchema for Count<MIN, MAX> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "count".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "integer", "minimum": MIN, "maximum": MAX})
    }
}

/// A duration such as `30s`, from `MIN` to `MAX` milliseconds, for a `Duration` or an `Option` of
/// one.
#[derive(Debug)]
pub struct Span<const MIN: u64, const MAX: u64 = { u64::MAX }>;

impl<const MIN: u64, const MAX: u64> Span<MIN, MAX> {
    /// Reads the duration.
    ///
    /// # Errors
    /// If the value is no duration in the range.
    pub fn deserialize<'de, D: Deserializer<'de>, T: From<Duration>>(
        from: D,
    ) -> Result<T, D::Error> {
        parsed(from, Self::parse).map(T::from)
    }

    fn parse(text: &str) -> Result<Duration, FieldError> {
        let duration = duration::parse(text)?;
        let [min, max] = [MIN, MAX].map(Duration::from_millis);
        if (min..=max).contains(&duration) {
            return Ok(duration);
        }

        let [min, max] = [min, max].map(ExactDuration::from);
        if MAX == u64::MAX {
            Err(format!("must be at least {min}").into())
        } else {
            Err(format!("must be from {min} to {max}").into())
        }
    }

    /// Writes the default into the schema.
    ///
    /// # Errors
    /// As the serializer.
    pub fn serialize<S: Serializer, T: Copy + Into<Option<Duration>>>(
        duration: &T,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        let duration: Option<Duration> = (*duration).into();
        let text = duration.map(|duration| ExactDuration::from(duration).to_string());
        text.serialize(to)
    }
}

impl<const MIN: u64, const MAX: u64> JsonSchema for Span<MIN, MAX> {
    fn schema_name() -> Cow<'static, str> {
        "duration".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "title": "duration",
            "description": "A whole number with the unit `ms`, `s`, `m`, `h` or `d`, such as `90s` \
                or `1h30m`.",
            "anyOf": [
                {"type": "string", "pattern": "^(0|([0-9]+(ms|s|m|h|d))+)$"},
                {"const": 0},
                generator.subschema_for::<Variable>(),
            ],
        })
    }
}

/// A size such as `1MiB`, of at least `MIN` bytes, for a `u64` or an `Option` of one.
#[derive(Debug)]
pub struct Size<const MIN: u64>;

impl<const MIN: u64> Size<MIN> {
    /// Reads the size, in bytes.
    ///
    /// # Errors
    /// If the value is no size, or too small.
    pub fn deserialize<'de, D: Deserializer<'de>, T: From<u64>>(from: D) -> Result<T, D::Error> {
        let bytes = parsed(from, crate::size::parse)?;
        if bytes < MIN {
            let message = format!("must be at least {}", write_size(MIN));
            return Err(D::Error::custom(message));
        }
        Ok(bytes.into())
    }

    /// Writes the default into the schema.
    ///
    /// # Errors
    /// As the serializer.
    pub fn serialize<S: Serializer, T: Copy + Into<Option<u64>>>(
        bytes: &T,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        let bytes: Option<u64> = (*bytes).into();
        bytes.map(write_size).serialize(to)
    }
}

fn write_size(bytes: u64) -> String {
    if bytes.is_multiple_of(MEBIBYTE) {
        format!("{}MiB", bytes / MEBIBYTE)
    } else {
        bytes.to_string()
    }
}

impl<const MIN: u64> JsonSchema for Size<MIN> {
    fn schema_name() -> Cow<'static, str> {
        "size".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "title": "size",
            "description": "A number of bytes, or a number with a unit, such as `512KiB`, `1MiB` \
                or `25MB`.",
            "anyOf": [
                {"type": "integer", "minimum": 0},
                {"type": "string", "pattern": r"^[0-9]+(\.[0-9]+)? *([KMGTPkmgtp][Ii]?)?[Bb]?$"},
                generator.subschema_for::<Variable>(),
            ],
        })
    }
}
