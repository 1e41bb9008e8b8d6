//! Makes untrusted text safe for a terminal.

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(printable("a\u{1b}[2Jb\u{202e}c"), "a\\u{1b}[2Jb\\u{202e}c");
        assert_eq!(excerpt(b"{\n  \"a\": \x1b\n}"), "{ \"a\": \\u{1b} }");
        assert_eq!(excerpt(b"\x1f\x8b\xff"), "(binary)");
    }
}
