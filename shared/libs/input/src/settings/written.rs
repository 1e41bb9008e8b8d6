//! Values for which it matters how the user wrote them.

use super::reader::{Reader, WRITTEN};
use crate::FieldError;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::{DeserializeOwned, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;

/// A string, and whether anybody has chosen it. Only a [`Reader`] can read this type.
#[derive(Debug, Deserialize)]
#[serde(rename = "$expanded")]
pub struct Expanded {
    /// The string, with its variables replaced.
    pub text: String,
    /// Whether the value is a reference to a variable that is unset or empty.
    pub lacks_variable: bool,
}

/// A value as the user wrote it: unchecked, and with its variables unreplaced. Its schema is that
/// of `T`.
///
/// Use it for a key that only some programs need, so that the others start without its variables.
pub struct Written<T> {
    /// The value, which is null if the key is missing.
    pub value: Value,
    described_by: PhantomData<fn() -> T>,
}

impl<T> Written<T> {
    /// Whether the key is present and not null.
    pub fn is_set(&self) -> bool {
        !self.value.is_null()
    }
}

impl<T: DeserializeOwned> Written<T> {
    /// Reads the value, which is at `path`. None if it is not set.
    ///
    /// # Errors
    /// As [`Reader::read`].
    pub fn read(&self, reader: Reader<'_>, path: &str) -> Result<Option<T>, FieldError> {
        if !self.is_set() {
            return Ok(None);
        }
        reader.read(path, &self.value).map(Some)
    }
}

impl<T> From<Value> for Written<T> {
    fn from(value: Value) -> Self {
        Self {
            value,
            described_by: PhantomData,
        }
    }
}

impl<T> Default for Written<T> {
    fn default() -> Self {
        Value::Null.into()
    }
}

impl<T> Clone for Written<T> {
    fn clone(&self) -> Self {
        self.value.clone().into()
    }
}

/// Hides the value, which may be a secret.
impl<T> fmt::Debug for Written<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Written").finish_non_exhaustive()
    }
}

impl<'de, T> Deserialize<'de> for Written<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_newtype_struct(WRITTEN, AnyValue)
            .map(Self::from)
    }
}

struct AnyValue;

impl<'de> Visitor<'de> for AnyValue {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<Value, D::Error> {
        Value::deserialize(from)
    }
}

impl<T: JsonSchema> JsonSchema for Written<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        T::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        generator.subschema_for::<T>()
    }
}
