//! JSON that every client reads as one line.
//!
//! JSON allows U+0085, U+2028 and U+2029 in strings, but Python's `splitlines` and `iter_lines` end
//! a line there.

use std::fmt::Write as _;

const LINE_BREAKS: [char; 3] = ['\u{85}', '\u{2028}', '\u{2029}'];

/// Escapes Unicode's line breaks in serialised JSON. Other text stays as it is, so `grep` finds it
/// in a file.
///
/// ```
/// let json = "\"é\u{2028}\"".to_owned();
/// assert_eq!(hooks_subscribe_api::json_line::escape_line_breaks(json), r#""é\u2028""#);
/// ```
pub fn escape_line_breaks(json: String) -> String {
    escape(json, |character| LINE_BREAKS.contains(&character))
}

/// Escapes everything outside ASCII in serialised JSON, for server-sent events.
///
/// Python's `requests` decodes `text/event-stream` as Latin-1. The last byte of `✅` then becomes
/// U+0085, at which it ends the line.
///
/// ```
/// let json = r#""✅🎉""#.to_owned();
/// assert_eq!(hooks_subscribe_api::json_line::escape_non_ascii(json), r#""\u2705\ud83c\udf89""#);
/// ```
pub fn escape_non_ascii(json: String) -> String {
    escape(json, |character| !character.is_ascii())
}

/// Replaces the selected characters with `\u` escapes. `needs_escape` must select only characters
/// outside ASCII, because in JSON those occur only in strings, where an escape has the same
/// meaning.
fn escape(json: String, needs_escape: impl Fn(char) -> bool) -> String {
    if json.is_ascii() || !json.contains(&needs_escape) {
        return json;
    }

    let mut escaped = String::with_capacity(json.len());
    for character in json.chars() {
        if !needs_escape(character) {
            escaped.push(character);
            continue;
        }
        for unit in character.encode_utf16(&mut [0; 2]) {
            let _ = write!(escaped, "\\u{unit:04x}");
        }
    }
    escaped
}
