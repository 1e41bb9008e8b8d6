//! Reads a table (a mapping in the configuration) key by key, and collects every error with its key
//! path. Unknown keys are errors too.

use crate::SettingsError;
use serde_json::{Map, Value};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

/// All errors and warnings of one source.
#[derive(Debug, Default)]
pub(crate) struct ValidationReport {
    errors: RefCell<Vec<SettingsError>>,
    warnings: RefCell<Vec<String>>,
    /// Whether a scheme has no secret yet, in a source that may get its secret later.
    pub(crate) needs_secret: Cell<bool>,
}

impl ValidationReport {
    pub(crate) fn error(&self, key: impl Into<String>, message: impl ToString) {
        add_once(&self.errors, SettingsError::new(key, message.to_string()));
    }

    pub(crate) fn warn(&self, message: impl Into<String>) {
        add_once(&self.warnings, message.into());
    }

    /// Returns the errors and the warnings.
    pub(crate) fn into_parts(self) -> (Vec<SettingsError>, Vec<String>) {
        (self.errors.into_inner(), self.warnings.into_inner())
    }
}

fn add_once<T: PartialEq>(list: &RefCell<Vec<T>>, item: T) {
    if !list.borrow().contains(&item) {
        list.borrow_mut().push(item);
    }
}

/// Reads one table, and remembers which keys were read so that it can report the rest as unknown.
pub(crate) struct Fields<'a> {
    /// The table's key path, such as `verifier.timestamp`.
    path: String,
    map: &'a Map<String, Value>,
    read_keys: RefCell<BTreeSet<String>>,
    pub(crate) report: &'a ValidationReport,
}

impl<'a> Fields<'a> {
    pub(crate) fn new(
        path: impl Into<String>,
        map: &'a Map<String, Value>,
        report: &'a ValidationReport,
    ) -> Self {
        Self {
            path: path.into(),
            map,
            read_keys: RefCell::default(),
            report,
        }
    }

    /// Starts to read a value that must be a table. Call [`Self::finish`] at the end.
    pub(crate) fn from_value(
        path: impl Into<String>,
        value: &'a Value,
        report: &'a ValidationReport,
    ) -> Option<Self> {
        if let Value::Object(map) = value {
            return Some(Self::new(path, map, report));
        }

        report.error(path, "must be a mapping");
        None
    }

    /// The value of a key, even if it is `null`.
    pub(crate) fn raw(&self, key: &str) -> Option<&'a Value> {
        self.read_keys.borrow_mut().insert(key.to_owned());
        self.map.get(key)
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.map.contains_key(key)
    }

    pub(crate) fn key_path(&self, key: &str) -> String {
        format!("{}.{key}", self.path)
    }

    pub(crate) fn error(&self, key: &str, message: impl ToString) {
        self.report.error(self.key_path(key), message);
    }

    /// Reads a key with `read`. If that returns `None`, reports `requirement` as the error.
    pub(crate) fn typed<T>(
        &self,
        key: &str,
        requirement: &str,
        read: impl Fn(&'a Value) -> Option<T>,
    ) -> Option<T> {
        let value = read(self.raw(key)?);
        if value.is_none() {
            self.error(key, requirement);
        }
        value
    }

    pub(crate) fn text(&self, key: &str) -> Option<&'a str> {
        self.typed(key, "must be a string", Value::as_str)
    }

    pub(crate) fn flag(&self, key: &str, default: bool) -> bool {
        self.typed(key, "must be true or false", Value::as_bool)
            .unwrap_or(default)
    }

    /// Reads a string or a list of strings. A missing key is an empty list.
    pub(crate) fn texts(&self, key: &str) -> Vec<&'a str> {
        self.typed(key, "must be a string or a list of strings", texts)
            .unwrap_or_default()
    }

    /// As [`Self::texts`], but copies the strings.
    pub(crate) fn owned_texts(&self, key: &str) -> Vec<String> {
        self.texts(key).into_iter().map(str::to_owned).collect()
    }

    /// Starts to read a nested table. Call [`Self::finish`] on it too.
    pub(crate) fn table(&self, key: &str) -> Option<Fields<'a>> {
        Self::from_value(self.key_path(key), self.raw(key)?, self.report)
    }

    /// Reads a string that must be one of the names in `values`, and returns that name's value.
    pub(crate) fn one_of<T: Copy>(&self, key: &str, values: &[(&str, T)]) -> Option<T> {
        let text = self.text(key)?;
        let value = values
            .iter()
            .find(|(name, _)| *name == text)
            .map(|(_, value)| *value);

        if value.is_none() {
            let names: Vec<&str> = values.iter().map(|(name, _)| *name).collect();
            self.error(key, format!("`{text}` is not one of {}", names.join(", ")));
        }
        value
    }

    /// Parses a key's string, or each string in its list. Reports those that fail to parse.
    pub(crate) fn parsed<T>(
        &self,
        key: &str,
        parse: impl Fn(&str) -> Result<T, SettingsError>,
    ) -> Vec<T> {
        self.valid(key, self.texts(key).into_iter().map(parse))
    }

    /// Reads every entry of a mapping. Entries that cannot be read become errors.
    pub(crate) fn entries<T>(
        &self,
        key: &str,
        requirement: &str,
        read: impl Fn(&str, &Value) -> Result<T, SettingsError>,
    ) -> Vec<T> {
        let entries = self
            .typed(key, requirement, Value::as_object)
            .into_iter()
            .flatten();
        self.valid(key, entries.map(|(name, value)| read(name, value)))
    }

    /// Returns the successful results, and reports the others as errors of this key.
    pub(crate) fn valid<T>(
        &self,
        key: &str,
        results: impl Iterator<Item = Result<T, SettingsError>>,
    ) -> Vec<T> {
        results
            .filter_map(|result| result.map_err(|message| self.error(key, message)).ok())
            .collect()
    }

    /// Reports the keys that were never read. Call this last.
    pub(crate) fn finish(self) {
        let read_keys = self.read_keys.borrow();
        for key in self.map.keys().filter(|key| !read_keys.contains(*key)) {
            let valid: Vec<&str> = read_keys.iter().map(String::as_str).collect();
            self.error(
                key,
                format!(
                    "is not a key of this scheme; valid keys here: {}",
                    valid.join(", ")
                ),
            );
        }
    }
}

/// Reads a string or a list of strings. `None` for any other value.
pub(crate) fn texts(value: &Value) -> Option<Vec<&str>> {
    match value {
        Value::Array(list) => list.iter().map(Value::as_str).collect(),
        single => Some(vec![single.as_str()?]),
    }
}

/// The name that a value has in the configuration. This is the reverse of [`Fields::one_of`].
pub(crate) fn config_name<T: PartialEq>(values: &[(&'static str, T)], value: T) -> &'static str {
    values
        .iter()
        .find(|(_, other)| *other == value)
        .map_or("", |(name, _)| name)
}
