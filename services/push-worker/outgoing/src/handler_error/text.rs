//! Joins and cuts text.

pub(super) fn is_word_character(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// Whether a line is only the path of a file, such as `./app/hook/route.js:2:34`.
pub(super) fn is_file_location(line: &str) -> bool {
    let (_, file) = line.rsplit_once(['/', '\\']).unwrap_or_default();
    file.contains('.') && !line.contains(char::is_whitespace)
}

/// A text without the white space around it, and without the byte order mark that PHP may send.
pub(super) fn trimmed(text: &str) -> &str {
    text.trim_matches(|character: char| character.is_whitespace() || character == '\u{feff}')
}

/// The words of a text, with one space between them.
pub(super) fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

pub(super) fn indented(text: &str) -> String {
    format!("  {}", text.replace('\n', "\n  "))
}

/// Truncates a text to at most `max_bytes`, without splitting a character.
pub(super) fn cut(text: &str, max_bytes: usize) -> &str {
    &text[..text.floor_char_boundary(max_bytes)]
}

/// Cuts a result of [`one_line`] at a space, or inside its first word if even that is too long.
pub(super) fn cut_between_words(line: &str, max_bytes: usize) -> &str {
    if line.len() <= max_bytes {
        return line;
    }

    match cut(line, max_bytes + 1).rsplit_once(' ') {
        Some((words, _)) => words,
        None => cut(line, max_bytes),
    }
}

/// Removes the last word of a text that was cut off, because it may be the start of a secret. The
/// word stays if it is the only one, or too long to be a secret.
pub(super) fn without_last_word(text: &str) -> &str {
    /// Enough for an API key. A longer word is kept, because it may be the whole error message.
    const MAX_WORD_BYTES: usize = 256;

    let is_in_word = |last: char| !last.is_whitespace() && !"\"<>{}*".contains(last);
    let rest = text.trim_end_matches(is_in_word);
    if rest.is_empty() || text.len() - rest.len() > MAX_WORD_BYTES {
        return text;
    }
    rest
}
