//! Checks the content types that users configure or clients send.

/// Substrings of the content types that a browser runs as code or applies as a style sheet. The
/// first four cover every JavaScript type of the MIME Sniffing Standard. `multipart/` is listed
/// because each part of such a response can have any type.
const ACTIVE_CONTENT: [&str; 7] = [
    "javascript",
    "ecmascript",
    "jscript",
    "livescript",
    "application/wasm",
    "text/css",
    "multipart/",
];

/// Whether a page could load a response of this content type as code or as a style sheet.
///
/// Searches the whole value, because browsers use the last of several types.
pub fn is_active_content(content_type: &str) -> bool {
    let content_type = content_type.to_ascii_lowercase();
    ACTIVE_CONTENT
        .iter()
        .any(|part| content_type.contains(part))
}
