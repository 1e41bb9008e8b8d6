//! URLs as users write them.

use crate::FieldError;

/// Checks an http or https URL, and removes slashes from its end.
///
/// # Errors
/// If the text is not such a URL.
pub fn absolute_url(text: &str) -> Result<String, FieldError> {
    let is_valid = url::Url::parse(text)
        .is_ok_and(|url| matches!(url.scheme(), "http" | "https") && url.has_host());
    if !is_valid {
        let message =
            format!("`{text}` is not an absolute URL: use one such as https://hooks.example.com");
        return Err(message.into());
    }

    Ok(text.trim_end_matches('/').to_owned())
}
