//! Recognises where a response lists the handler's environment or the request, whose secrets nobody
//! can mask.

/// What such lists are called.
const DUMP_WORDS: [&str; 9] = [
    "cookies",
    "env",
    "environ",
    "environment",
    "headers",
    "locals",
    "session",
    "variables",
    "vars",
];
/// What may stand beside those words, as in "Request headers".
const QUALIFIERS: [&str; 7] = [
    "data", "dump", "http", "local", "request", "response", "server",
];

/// Whether a heading or the name of a JSON member announces such a list.
pub(super) fn is_dump_name(name: &str) -> bool {
    let is_among =
        |known: &[&str], word: &str| known.iter().any(|one| one.eq_ignore_ascii_case(word));

    let mut words = name
        .split(|character: char| !character.is_alphanumeric())
        .filter(|word| !word.is_empty() && !is_among(&QUALIFIERS, word))
        .peekable();
    words.peek().is_some() && words.all(|word| is_among(&DUMP_WORDS, word))
}
