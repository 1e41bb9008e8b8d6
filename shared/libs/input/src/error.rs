//! The error for invalid input.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;

/// An invalid value in a request, a flag or a file of settings. The message is for the user who entered
/// the value, so no code may depend on its text.
///
/// ```
/// use hooks_input::FieldError;
///
/// let error = FieldError::from("must be a number").within("factor").within("retry");
/// assert_eq!(error.to_string(), "retry.factor: must be a number");
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldError {
    /// A dotted path, such as `server.port`. Empty if only the caller knows where the value came
    /// from.
    pub field: String,
    /// What was expected, and what to do.
    pub message: String,
}

impl FieldError {
    /// Creates an error for the value at the dotted path `field`.
    pub fn new(field: impl Into<String>, message: impl ToString) -> Self {
        Self {
            field: field.into(),
            message: message.to_string(),
        }
    }

    /// Prepends `parent` to the path.
    pub fn within(self, parent: &str) -> Self {
        let field = if self.field.is_empty() {
            parent.to_owned()
        } else {
            format!("{parent}.{}", self.field)
        };
        Self { field, ..self }
    }
}

impl<T: Into<String>> From<T> for FieldError {
    fn from(message: T) -> Self {
        Self {
            field: String::new(),
            message: message.into(),
        }
    }
}

impl fmt::Display for FieldError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.field.as_str() {
            "" => f.write_str(&self.message),
            field => write!(f, "{field}: {}", self.message),
        }
    }
}

impl std::error::Error for FieldError {}

/// The type of a value as error messages name it, such as `a list`.
pub fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "a mapping",
    }
}

/// The error `must be a, b or c`.
pub fn expected(choices: &[&str]) -> FieldError {
    match choices {
        [others @ .., last] if !others.is_empty() => {
            format!("must be {} or {last}", others.join(", ")).into()
        }
        _ => format!("must be {}", choices.concat()).into(),
    }
}
