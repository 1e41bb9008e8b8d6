//! Makes untrusted text safe for a terminal.

use hooks_input::json::tokens;

pub use hooks_inspector_api::shell::printable;

/// The beginning of a body on one line. The terminal's width limits it further.
pub fn excerpt(body: &[u8]) -> String {
    const MAX_BYTES: usize = 1000;

    let text = String::from_utf8_lossy(&body[..body.len().min(MAX_BYTES)]);
    if text.contains(char::REPLACEMENT_CHARACTER) && std::str::from_utf8(body).is_err() {
        return "(binary)".to_owned();
    }

    printable(&text.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// The [`excerpt`] without the spaces between JSON's tokens, so that more of it fits.
pub fn compact_excerpt(body: &[u8]) -> String {
    let text = excerpt(body);
    if !text.starts_with(['{', '[']) {
        return text;
    }

    // The excerpt may end anywhere, so it cannot be parsed.
    let mut compact = String::new();
    let mut copied_until = 0;
    for token in tokens(text.as_bytes()) {
        compact += &text[copied_until..token.start].replace(' ', "");
        compact += &text[token.range()];
        copied_until = token.end;
    }
    compact + &text[copied_until..].replace(' ', "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_spaces_between_tokens_are_removed() {
        let json = br#"{ "a b": [1, "c\" d\\", "e f"#;

        assert_eq!(compact_excerpt(json), r#"{"a b":[1,"c\" d\\","e f"#);
        assert_eq!(compact_excerpt(b"plain text"), "plain text");
    }

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(printable("a\u{1b}[2Jb\u{202e}c"), "a\\u{1b}[2Jb\\u{202e}c");
        assert_eq!(excerpt(b"{\n  \"a\": \x1b\n}"), "{ \"a\": \\u{1b} }");
        assert_eq!(excerpt(b"\x1f\x8b\xff"), "(binary)");
    }
}
