//! Collects the errors and warnings of a source's settings.

use crate::SettingsError;
use hooks_input::FieldError;
use hooks_input::settings::Reader;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::cell::{Cell, RefCell};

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

    /// Reads the value at `path`, or reports its first error.
    pub(crate) fn read<T: DeserializeOwned>(&self, path: &str, value: &Value) -> Option<T> {
        let read = Reader::STRICT.read(path, value);
        read.map_err(|error| self.error(error.field, error.message))
            .ok()
    }

    /// Reports errors that were found inside the value at `path`.
    pub(crate) fn errors_in(&self, path: &str, errors: Vec<FieldError>) {
        for error in errors {
            let error = error.within(path);
            self.error(error.field, error.message);
        }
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
