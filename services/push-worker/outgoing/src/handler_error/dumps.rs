//! Recognises a *dump*: the part of an error response that lists the handler's environment, its
//! variables or the request's headers. Dumps must not be stored, because they can contain secrets
//! that we don't know and so can't mask.

/// The words that dumps are titled with.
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
/// Words that may accompany the [`DUMP_WORDS`], as in "Request headers" and `rawHeaders`.
const QUALIFIERS: [&str; 10] = [
    "data", "dump", "http", "local", "rack", "raw", "req", "request", "response", "server",
];
/// Django's name for its dump of headers and environment. Only upper case counts, because "meta" is
/// too common.
const DJANGO_DUMP: &str = "META";

/// Whether a heading, or the name of an element or a JSON member, introduces a dump.
pub(super) fn is_dump_name(name: &str) -> bool {
    if name.trim() == DJANGO_DUMP {
        return true;
    }

    let mut words = name
        .split(|character: char| !character.is_alphanumeric())
        .map(str::to_ascii_lowercase)
        .filter(|word| !word.is_empty() && !QUALIFIERS.contains(&word.as_str()))
        .peekable();
    words.peek().is_some() && words.all(|word| is_dump_word(&word))
}

/// Whether a word in lower case is one of [`DUMP_WORDS`], with or without a qualifier before it.
fn is_dump_word(word: &str) -> bool {
    DUMP_WORDS
        .iter()
        .filter_map(|dump_word| word.strip_suffix(dump_word))
        .any(|before| before.is_empty() || QUALIFIERS.contains(&before))
}

/// Whether a line of text begins a dump, as `HEADERS`, `headers: {` and `Cookies: a=1` do. A
/// sentence such as `Session: expired` doesn't.
pub(super) fn begins_dump(line: &str) -> bool {
    let (name, value) = line.split_once([':', '=']).unwrap_or((line, ""));
    let value = value.trim();

    let announces_list = value.is_empty() || value.starts_with('[') || value.contains(['{', '=']);
    announces_list && is_dump_name(name)
}

/// The lines of a plain text before its first dump. A single line always counts as a message.
pub(super) fn before_dump(text: &str) -> &str {
    if !text.trim().contains('\n') {
        return text;
    }

    let mut length = 0;
    for line in text.split_inclusive('\n') {
        if begins_dump(line) {
            return text[..length].trim_end();
        }
        length += line.len();
    }
    text
}
