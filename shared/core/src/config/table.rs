//! Reads typed values from a mapping of the configuration. Collects all errors instead of stopping
//! at the first, and remembers which keys were read, so that the others can be reported as unknown.

use super::rename_advice;
use crate::FieldError;
use hooks_input::type_name;
use hooks_input::variables::{Env, resolve};
use serde_json::{Map, Value};
use std::cell::RefCell;
use std::time::Duration;

/// The maximum value of `max_connections`. A larger number is almost certainly a typing error.
const MAX_CONNECTIONS: u64 = 10_000;

/// Collects the errors of a configuration.
#[derive(Debug, Default)]
pub(super) struct ErrorCollector(RefCell<Vec<FieldError>>);

impl ErrorCollector {
    pub fn add(&self, key: impl Into<String>, message: impl ToString) {
        self.0.borrow_mut().push(FieldError::new(key, message));
    }

    pub fn into_vec(self) -> Vec<FieldError> {
        self.0.into_inner()
    }
}

/// A mapping of the configuration, with its path.
///
/// Methods that read a key mark the key as known. They return None if its value is missing, null or
/// invalid, and also record an error if the value is invalid.
#[derive(derive_more::Debug)]
#[debug("Table({path})")]
pub struct ConfigTable<'a> {
    path: String,
    map: &'a Map<String, Value>,
    env: Env<'a>,
    /// Whether `${…}` is ordinary text.
    is_literal: bool,
    errors: &'a ErrorCollector,
    known_keys: RefCell<Vec<&'static str>>,
}

static EMPTY: std::sync::LazyLock<Map<String, Value>> = std::sync::LazyLock::new(Map::new);

impl<'a> ConfigTable<'a> {
    /// Wraps a mapping. A missing value or null is an empty table.
    pub(super) fn new(
        path: impl Into<String>,
        value: Option<&'a Value>,
        env: Env<'a>,
        errors: &'a ErrorCollector,
    ) -> Self {
        let path = path.into();
        let map = match value {
            Some(Value::Object(map)) => map,
            None | Some(Value::Null) => &EMPTY,
            Some(other) => {
                errors.add(
                    path.as_str(),
                    format!("must be a mapping, not {}", type_name(other)),
                );
                &EMPTY
            }
        };

        Self {
            path,
            map,
            env,
            is_literal: false,
            errors,
            known_keys: RefCell::default(),
        }
    }

    /// Creates a table in which `${…}` is ordinary text, not an environment variable.
    pub(super) fn literal(value: &'a Value, errors: &'a ErrorCollector) -> Self {
        Self {
            is_literal: true,
            ..Self::new("", Some(value), &|_| None, errors)
        }
    }

    /// The full path of a key of this table, such as `push.retry`.
    pub fn path_of(&self, key: &str) -> String {
        if self.path.is_empty() {
            key.to_owned()
        } else {
            format!("{}.{key}", self.path)
        }
    }

    /// Records an error for a key.
    pub fn reject(&self, key: &str, message: impl ToString) {
        self.errors.add(self.path_of(key), message);
    }

    /// Whether a key is present and not null. This does not mark it as known.
    pub fn has(&self, key: &str) -> bool {
        self.map.get(key).is_some_and(|value| !value.is_null())
    }

    /// Marks keys as known without reading them, because only other services need them.
    pub fn skip(&self, keys: &[&'static str]) {
        self.known_keys.borrow_mut().extend_from_slice(keys);
    }

    /// Returns the value with its variables replaced, or None if it is missing or null.
    pub fn value(&self, key: &'static str) -> Option<Value> {
        let value = self.raw(key)?;
        // The error's field is empty or has its own separator, as in `.name` or `[0]`.
        self.resolve(value)
            .map_err(|error| self.reject(&format!("{key}{}", error.field), error.message))
            .ok()
    }

    /// Replaces the variables in a value, unless the table is literal.
    ///
    /// # Errors
    /// If a reference is malformed, or its variable is not set.
    pub fn resolve(&self, value: &Value) -> Result<Value, FieldError> {
        if self.is_literal {
            Ok(value.clone())
        } else {
            resolve(value, self.env)
        }
    }

    /// Returns the value with its variables unreplaced.
    pub fn raw(&self, key: &'static str) -> Option<&'a Value> {
        self.known_keys.borrow_mut().push(key);
        self.map.get(key).filter(|value| !value.is_null())
    }

    /// Reads a string. Numbers and booleans are converted.
    pub fn text(&self, key: &'static str) -> Option<String> {
        match self.value(key)? {
            Value::String(text) => Some(text),
            Value::Number(number) => Some(number.to_string()),
            Value::Bool(flag) => Some(flag.to_string()),
            other => {
                self.reject(key, format!("must be a string, not {}", type_name(&other)));
                None
            }
        }
    }

    /// Reads a string and converts it with `parse`.
    pub fn parsed<T>(
        &self,
        key: &'static str,
        parse: impl Fn(&str) -> Result<T, FieldError>,
    ) -> Option<T> {
        let text = self.text(key)?;
        parse(&text)
            .map_err(|message| self.reject(key, message))
            .ok()
    }

    /// Reads a duration, such as `30s`.
    pub fn duration(&self, key: &'static str) -> Option<Duration> {
        self.parsed(key, hooks_input::duration::parse)
    }

    /// Reads a size, such as `1MiB`, and returns it in bytes.
    pub fn size(&self, key: &'static str) -> Option<u64> {
        self.parsed(key, hooks_input::size::parse)
    }

    /// Reads a whole number from `min` to `max`, both included.
    pub fn count(&self, key: &'static str, min: u64, max: u64) -> Option<u64> {
        self.parsed(key, |text| match text.parse::<u64>() {
            Ok(number) if (min..=max).contains(&number) => Ok(number),
            _ => Err(format!("must be a whole number from {min} to {max}, not `{text}`").into()),
        })
    }

    /// Reads `true` or `false`.
    pub fn flag(&self, key: &'static str) -> Option<bool> {
        self.parsed(key, |text| match text {
            "true" => Ok(true),
            "false" => Ok(false),
            _ => Err(format!("must be true or false, not `{text}`").into()),
        })
    }

    /// Reads a list of strings. A single string counts as a list with one element.
    pub fn texts(&self, key: &'static str) -> Option<Vec<String>> {
        let items = match self.value(key)? {
            Value::Array(items) => items,
            single @ (Value::String(_) | Value::Number(_)) => vec![single],
            other => {
                self.reject(
                    key,
                    format!("must be a list of strings, not {}", type_name(&other)),
                );
                return None;
            }
        };

        let mut texts = Vec::with_capacity(items.len());
        for (index, item) in items.into_iter().enumerate() {
            match item {
                Value::String(text) => texts.push(text),
                Value::Number(number) => texts.push(number.to_string()),
                other => {
                    self.reject(
                        &format!("{key}[{index}]"),
                        format!("must be a string, not {}", type_name(&other)),
                    );
                }
            }
        }
        Some(texts)
    }

    /// Reads a nested mapping. A missing mapping counts as empty.
    pub fn table(&self, key: &'static str) -> ConfigTable<'a> {
        ConfigTable {
            is_literal: self.is_literal,
            ..ConfigTable::new(self.path_of(key), self.raw(key), self.env, self.errors)
        }
    }

    /// All keys as they are written. This marks none of them as known.
    pub fn raw_entries(&self) -> &'a Map<String, Value> {
        self.map
    }

    /// Reads `max_connections`, the maximum number of database connections of one process.
    pub fn max_connections(&self, min: u64, default: usize) -> u32 {
        self.count("max_connections", min, MAX_CONNECTIONS)
            .unwrap_or(default as u64) as u32
    }

    /// Reports secrets that are not strings, at any depth below `key`.
    pub fn reject_unquoted_secrets(&self, key: &'static str) {
        if let Some(value) = self.raw(key) {
            reject_unquoted_secrets(&self.path_of(key), value, self.errors);
        }
    }

    /// The function that looks up environment variables.
    pub fn env(&self) -> Env<'a> {
        self.env
    }

    /// Reports every key that was not read.
    pub fn finish(self) {
        let known_keys = self.known_keys.borrow();
        for key in self
            .map
            .keys()
            .filter(|key| !known_keys.contains(&key.as_str()))
        {
            let message = rename_advice(key, &known_keys).unwrap_or_else(|| {
                let valid_keys = list_alphabetically(&known_keys);
                format!("unknown key; valid keys here: {valid_keys}")
            });
            self.errors.add(self.path_of(key), message);
        }
    }
}

fn list_alphabetically(known_keys: &[&'static str]) -> String {
    let mut names = known_keys.to_vec();
    names.sort_unstable();
    names.dedup();
    names.join(", ")
}

/// The settings whose values are secrets, at any depth.
const SECRET_KEYS: [&str; 3] = ["secret", "secrets", "verify_token"];

/// Reports secrets that are not strings, because YAML changes a secret that looks like a number:
/// `0x12ab` becomes 4779, and `123.10` becomes 123.1.
fn reject_unquoted_secrets(path: &str, value: &Value, errors: &ErrorCollector) {
    let Value::Object(map) = value else {
        return;
    };

    for (key, value) in map {
        let path = format!("{path}.{key}");
        let items = match value {
            Value::Array(items) => items.as_slice(),
            single => std::slice::from_ref(single),
        };

        let has_unquoted_item = items
            .iter()
            .any(|item| item.is_number() || item.is_boolean());
        if SECRET_KEYS.contains(&key.as_str()) && has_unquoted_item {
            errors.add(path, hooks_input::yaml::NOT_A_STRING);
            continue;
        }

        for item in items {
            reject_unquoted_secrets(&path, item, errors);
        }
    }
}
