//! Settings and destinations of push subscriptions, for the worker, the inspector and hooksctl.

pub mod backlog;
pub mod declared;
pub mod destination;
pub mod proxied;
pub mod settings;
pub mod window;

use serde::Serialize;
use std::fmt;

/// An invalid field in a request or in `hooks.yaml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FieldFault {
    pub field: String,
    pub message: String,
}

impl FieldFault {
    pub fn new(field: &str, message: impl ToString) -> Self {
        Self { field: field.to_owned(), message: message.to_string() }
    }
}

impl fmt::Display for FieldFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.field, self.message)
    }
}
