//! Reads query strings.

use hooks_input::FieldError;
use serde::de::DeserializeOwned;

/// Reads a query string, without its `?`, into a struct.
///
/// # Errors
/// A parameter cannot be read. The error names that parameter, and says what was expected.
pub fn read_query<T: DeserializeOwned>(text: &str) -> Result<T, FieldError> {
    let form = serde_html_form::Deserializer::from_bytes(text.as_bytes());

    // The error can quote the name of an unknown parameter, and must stay on one line.
    let printable = |text: String| text.replace(char::is_control, "");
    serde_path_to_error::deserialize(form).map_err(|error| {
        FieldError::new(
            printable(error.path().to_string()),
            printable(error.inner().to_string()),
        )
    })
}
