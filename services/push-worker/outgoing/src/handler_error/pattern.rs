//! Computes the key that groups similar errors. The key is based on a message's *pattern*, which is
//! the message without the words that vary between events: "Order 42 not found" has the pattern
//! "Order # not found".

use sha2::{Digest as _, Sha256};
use std::collections::HashSet;
use std::sync::LazyLock;

/// The words of HTTP's reason phrases for errors, old and new, plus "exception". A text that has
/// only these words is *filler*: it says no more than the status code.
const FILLER_WORDS: &str = "\
    a acceptable allowed also authentication bad conflict content dependency detected early \
    entity error exception expectation extended failed fields for forbidden found gateway gone \
    header http implemented insufficient internal large legal length locked long loop many media \
    method misdirected negotiates network not payload payment precondition proxy range reasons \
    request requested requests required satisfiable server service storage supported teapot \
    timeout too type unauthorized unavailable unprocessable unsupported upgrade uri variant \
    version";
/// Sentences that production error pages show for every error. They are matched as a whole, because
/// adding their words to [`FILLER_WORDS`] would make real messages count as filler.
const APOLOGIES: [&str; 5] = [
    "The server encountered an internal error and was unable to complete your request",
    "Either the server is overloaded or there is an error in the application",
    "We're sorry, but something went wrong",
    "If you're the application owner check the logs for more information",
    "Something went wrong",
];
/// Patterns are cut to this length, because long messages tend to continue with the event's data.
const MAX_PATTERN_CHARACTERS: usize = 120;
/// Replaces the words that vary, such as ids.
const PLACEHOLDER: char = '#';

/// Hashes a message's pattern and the function that raised the error, and returns the first 64 bits
/// of that SHA-256. `None` if the message is generic, like "Something went wrong".
pub(super) fn key(message: &str, function: Option<&str>) -> Option<i64> {
    if !names_an_error(message) {
        return None;
    }

    let mut text = pattern(message);
    if let Some(function) = function {
        text = format!("{text}\n{function}");
    }

    let digest = Sha256::digest(text.as_bytes());
    let mut bytes = [0; 8];
    bytes.copy_from_slice(&digest[..8]);
    Some(i64::from_be_bytes(bytes))
}

/// Whether a message says anything besides [`FILLER_WORDS`] and [`APOLOGIES`].
fn names_an_error(message: &str) -> bool {
    let mut rest = message.replace('’', "'");
    for apology in APOLOGIES {
        rest = rest.replace(apology, "");
    }
    !is_filler(&rest)
}

/// Whether a text says no more than a status does, like "500 Internal Server Error".
pub(super) fn is_filler(text: &str) -> bool {
    static WORDS: LazyLock<HashSet<&str>> = LazyLock::new(|| FILLER_WORDS.split(' ').collect());

    let pattern = pattern(text).to_lowercase();
    pattern
        .split(|character: char| !character.is_alphabetic() && character != '_')
        .all(|word| word.is_empty() || WORDS.contains(word))
}

fn pattern(message: &str) -> String {
    // Ignore a printed object, such as ` {id: 7}`, and what follows it, because it varies by event.
    let before_dump = message.split(" {").next().unwrap_or_default();

    let mut pattern = String::new();
    for piece in before_dump.split_inclusive(ends_word) {
        let word = piece.trim_end_matches(ends_word);
        if varies(word) {
            push_placeholder(&mut pattern);
        } else {
            pattern.push_str(word);
        }

        let separator = &piece[word.len()..];
        if separator.starts_with(PLACEHOLDER) {
            push_placeholder(&mut pattern);
        } else {
            pattern.push_str(separator);
        }
    }
    pattern.chars().take(MAX_PATTERN_CHARACTERS).collect()
}

/// Appends a placeholder or merges it with its neighbour, so that lists of any length look alike.
fn push_placeholder(pattern: &mut String) {
    let end = pattern.trim_end_matches([' ', ',']).len();
    if pattern[..end].ends_with(PLACEHOLDER) {
        pattern.truncate(end);
    } else {
        pattern.push(PLACEHOLDER);
    }
}

fn ends_word(character: char) -> bool {
    !character.is_ascii_alphanumeric() && !"_.+@:/%-".contains(character)
}

/// Whether a word is likely to differ between events: a number, an email address, a URL, or an id
/// such as `cus_NffrFeUf`.
fn varies(word: &str) -> bool {
    let has_digit = word.bytes().any(|byte| byte.is_ascii_digit());
    let is_address = word.contains('@') || word.contains("://");
    has_digit || is_address || word.split('_').skip(1).any(begins_with_mixed_case)
}

fn begins_with_mixed_case(text: &str) -> bool {
    let letters = || text.bytes().take_while(u8::is_ascii_alphabetic);
    letters().any(|letter| letter.is_ascii_lowercase())
        && letters().any(|letter| letter.is_ascii_uppercase())
}
