//! The deserializer for settings.

use super::error::below;
use crate::unknown::shown_key;
use crate::variables::{Env, interpolate, variable_name};
use crate::{FieldError, type_name};
use serde::de::value::StrDeserializer;
use serde::de::{DeserializeOwned, DeserializeSeed, MapAccess, SeqAccess, Visitor};
use serde::{Deserializer, forward_to_deserialize_any};
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use std::fmt;

/// The name by which the reader recognises a [`super::Written`].
pub(super) const WRITTEN: &str = "$written";
/// The name by which the reader recognises an [`super::Expanded`].
const EXPANDED: &str = "$expanded";

/// How many errors [`Reader::read_all`] reports, because it reads the mapping again for each.
const MAX_ERRORS: usize = 20;

/// Reads settings from a parsed document. Every reader takes a single string for a list of one.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    is_lenient: bool,
    /// Without an environment, `${…}` is ordinary text.
    env: Option<Env<'a>>,
}

impl fmt::Debug for Reader<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reader").finish_non_exhaustive()
    }
}

impl<'a> Reader<'a> {
    /// Converts nothing. `null` is a value like any other, which only `Option<Option<T>>` and
    /// `Value` accept.
    pub const STRICT: Self = Self {
        is_lenient: false,
        env: None,
    };

    /// Converts between strings, numbers and booleans, and takes a key with `null` for a missing
    /// one.
    pub const LENIENT: Self = Self {
        is_lenient: true,
        env: None,
    };

    /// Like [`Self::LENIENT`], and replaces the variables in each string that it reads.
    pub fn with_variables(env: Env<'a>) -> Self {
        Self {
            is_lenient: true,
            env: Some(env),
        }
    }

    /// The value of an environment variable, unless it is empty or this reader has no variables.
    pub fn variable(self, name: &str) -> Option<String> {
        let env = self.env?;
        env(name).filter(|value| !value.is_empty())
    }

    /// Reads `value`, which is at `path` in its document.
    ///
    /// # Errors
    /// The first invalid value or unknown key, with its whole path.
    pub fn read<T: DeserializeOwned>(self, path: &str, value: &Value) -> Result<T, FieldError> {
        T::deserialize(self.at(value)).map_err(|error| below(path, error))
    }

    /// Reads a mapping whose keys are all optional, and returns the errors of up to 20 keys. An
    /// invalid key counts as missing, so that the caller can go on to find more errors.
    ///
    /// # Panics
    /// If `T` has a required key.
    pub fn read_all<T: DeserializeOwned>(self, mapping: &Value) -> (T, Vec<FieldError>) {
        let mut remaining = Cow::Borrowed(mapping);
        let mut errors = Vec::new();

        while errors.len() < MAX_ERRORS {
            let error = match self.read("", &remaining) {
                Ok(settings) => return (settings, errors),
                Err(error) => error,
            };

            let was_removed = remove_key(remaining.to_mut(), &error.field).is_some();
            errors.push(error);
            if !was_removed {
                break;
            }
        }

        let defaults = self.read("", &json!({}));
        (defaults.expect("only optional keys"), errors)
    }

    fn at(self, value: &'a Value) -> Node<'a> {
        Node {
            reader: self,
            value,
            is_optional: false,
        }
    }
}

/// Removes the key at which `path` begins. An unknown key may itself contain a dot.
fn remove_key(mapping: &mut Value, path: &str) -> Option<Value> {
    let map = mapping.as_object_mut()?;
    let unknown = map.keys().find(|key| shown_key(key) == path).cloned();
    let first_step = path.split(['.', '[']).next()?;
    map.shift_remove(unknown.as_deref().unwrap_or(first_step))
}

/// One value of the document.
#[derive(Clone, Copy)]
struct Node<'a> {
    reader: Reader<'a>,
    value: &'a Value,
    /// Whether an `Option` has already been entered for this value.
    is_optional: bool,
}

impl<'a> Node<'a> {
    fn mismatch(self, expected: &str) -> FieldError {
        format!("must be {expected}, not {}", type_name(self.value)).into()
    }

    /// The value as a string, with its variables replaced.
    fn text(self, expected: &str) -> Result<Cow<'a, str>, FieldError> {
        match (self.value, self.reader.env) {
            (Value::String(text), Some(env)) => interpolate(text, env).map(Cow::Owned),
            (Value::String(text), None) => Ok(Cow::Borrowed(text)),
            (Value::Number(_) | Value::Bool(_), _) if self.reader.is_lenient => {
                Ok(Cow::Owned(self.value.to_string()))
            }
            _ => Err(self.mismatch(expected)),
        }
    }

    /// Visits a mapping. A lenient reader leaves out those of `fields` that are null.
    fn visit_entries<'de, V: Visitor<'de>>(
        self,
        fields: &[&str],
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        let is_lenient = self.reader.is_lenient;
        let empty = Map::new();
        let map = match self.value {
            Value::Object(map) => map,
            Value::Null if is_lenient => &empty,
            _ => return Err(self.mismatch("a mapping")),
        };

        let is_missing =
            |key: &str, value: &Value| is_lenient && value.is_null() && fields.contains(&key);
        visitor.visit_map(Entries {
            reader: self.reader,
            remaining: map.iter().filter(|(key, value)| !is_missing(key, value)),
            current: None,
        })
    }

    fn items(self, items: &'a [Value]) -> Items<'a> {
        Items {
            reader: self.reader,
            remaining: items.iter().enumerate(),
        }
    }
}

impl<'de> Deserializer<'de> for Node<'_> {
    type Error = FieldError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        match self.value {
            Value::Null => visitor.visit_unit(),
            Value::Bool(flag) => visitor.visit_bool(*flag),
            Value::Number(number) => match (number.as_u64(), number.as_i64()) {
                (Some(unsigned), _) => visitor.visit_u64(unsigned),
                (None, Some(signed)) => visitor.visit_i64(signed),
                (None, None) => visitor.visit_f64(number.as_f64().unwrap_or(f64::NAN)),
            },
            Value::String(_) => self.deserialize_str(visitor),
            Value::Array(items) => visitor.visit_seq(self.items(items)),
            Value::Object(_) => self.visit_entries(&[], visitor),
        }
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        visitor.visit_str(&self.text("a string")?)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        if let Value::Bool(flag) = self.value {
            return visitor.visit_bool(*flag);
        }
        if !self.reader.is_lenient {
            return Err(self.mismatch("true or false"));
        }

        match self.text("true or false")?.parse() {
            Ok(flag) => visitor.visit_bool(flag),
            Err(_) => Err("must be true or false".into()),
        }
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        if self.reader.is_lenient
            && self.value.is_string()
            && let Ok(number) = self.text("a whole number")?.parse()
        {
            return visitor.visit_u64(number);
        }
        self.deserialize_any(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        if self.value.is_null() && (self.reader.is_lenient || self.is_optional) {
            return visitor.visit_none();
        }
        visitor.visit_some(Node {
            is_optional: true,
            ..self
        })
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        match self.value {
            Value::Array(items) => visitor.visit_seq(self.items(items)),
            Value::String(_) | Value::Number(_) => {
                // The user wrote no list, so the path of an error has no index.
                let single = self.items(std::slice::from_ref(self.value));
                let without_index = |error: FieldError| FieldError::new("", error.message);
                visitor.visit_seq(single).map_err(without_index)
            }
            _ => Err(self.mismatch("a list")),
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        self.visit_entries(&[], visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        if name == EXPANDED {
            let is_unset = |name| self.reader.variable(name).is_none();
            let expanded = json!({
                "text": self.text("a string")?,
                "lacks_variable": variable_name(self.value).is_some_and(is_unset),
            });
            return Reader::STRICT.at(&expanded).visit_entries(fields, visitor);
        }
        self.visit_entries(fields, visitor)
    }

    /// Only enums without data can be read.
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        visitor.visit_enum(StrDeserializer::new(&self.text("a string")?))
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        if name == WRITTEN {
            return visitor.visit_newtype_struct(Reader::STRICT.at(self.value));
        }
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        visitor.visit_unit()
    }

    forward_to_deserialize_any! {
        i8 i16 i32 i64 u8 u16 u32 f32 f64 char bytes byte_buf unit unit_struct tuple tuple_struct
        identifier
    }
}

/// The items of a list.
struct Items<'a> {
    reader: Reader<'a>,
    remaining: std::iter::Enumerate<std::slice::Iter<'a, Value>>,
}

impl<'de> SeqAccess<'de> for Items<'_> {
    type Error = FieldError;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, FieldError> {
        let Some((index, item)) = self.remaining.next() else {
            return Ok(None);
        };

        // A lenient reader converts numbers in a list, but not booleans.
        let reader = Reader {
            is_lenient: self.reader.is_lenient && !item.is_boolean(),
            ..self.reader
        };
        seed.deserialize(reader.at(item))
            .map(Some)
            .map_err(|error| below(&format!("[{index}]"), error))
    }
}

/// The entries of a mapping.
struct Entries<'a, I> {
    reader: Reader<'a>,
    remaining: I,
    current: Option<(&'a String, &'a Value)>,
}

impl<'de, 'a, I: Iterator<Item = (&'a String, &'a Value)>> MapAccess<'de> for Entries<'a, I> {
    type Error = FieldError;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, FieldError> {
        self.current = self.remaining.next();
        let Some((key, _)) = self.current else {
            return Ok(None);
        };

        seed.deserialize(StrDeserializer::new(key))
            .map(Some)
            .map_err(|error| below(&shown_key(key), error))
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<S::Value, FieldError> {
        let (key, value) = self.current.expect("serde reads a key before its value");
        seed.deserialize(self.reader.at(value))
            .map_err(|error| below(key, error))
    }
}
