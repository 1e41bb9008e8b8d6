//! Shows a match with enough of its surroundings to judge whom it is about.

use hooks_verify::CredentialFields;
use hooks_verify::mask::MASK;
use std::ops::Range;

/// How many characters are shown on each side of a match.
const SHOWN_CHARS: usize = 20;
/// How many characters of the match itself are shown.
const MATCH_CHARS: usize = 100;
/// How many characters in front of a match are searched for the name of a credential.
const CHECKED_CHARS: usize = 1000;
/// What precedes the name of a field in JSON, a form or lines of text.
const FIELD_STARTS: [char; 4] = ['{', ',', '&', '\n'];
/// What follows the value of such a field.
const FIELD_ENDS: [char; 3] = ['"', '&', '\n'];

/// A match in a decoded text. Its surroundings end with its field, so they show no other field.
pub struct Hit {
    pub is_whole: bool,
    before: String,
    matched: String,
    after: String,
}

impl Hit {
    pub fn new(text: &str, range: Range<usize>, is_whole: bool) -> Self {
        let preceding = last_chars(&text[..range.start], CHECKED_CHARS);
        let before = preceding.rsplit(FIELD_STARTS).next().unwrap_or_default();

        let following = text[range.end..].split_inclusive(FIELD_ENDS).next();
        let after = following.unwrap_or_default().trim_end_matches('&');

        Self {
            is_whole,
            before: before.trim_start().to_owned(),
            matched: cut(&text[range], MATCH_CHARS),
            after: cut(after.trim_end(), SHOWN_CHARS),
        }
    }

    /// The match and its surroundings. Whatever follows the name of a credential is masked.
    pub fn excerpt(&self, credentials: &CredentialFields) -> String {
        let Self {
            before,
            matched,
            after,
            ..
        } = self;
        let names_credential = |text: &str| !text.is_empty() && credentials.forbids_quoting(text);
        if names_credential(before) {
            return format!("{MASK}{matched}{MASK}");
        }

        let shown = last_chars(before, SHOWN_CHARS);
        let ellipsis = if shown.len() < before.len() {
            "…"
        } else {
            ""
        };
        let after = if names_credential(after) { MASK } else { after };
        format!("{ellipsis}{shown}{matched}{after}")
    }
}

fn last_chars(text: &str, count: usize) -> &str {
    let first = text.char_indices().rev().take(count).last();
    first.map_or("", |(at, _)| &text[at..])
}

fn cut(text: &str, max_chars: usize) -> String {
    match text.char_indices().nth(max_chars) {
        Some((at, _)) => format!("{}…", &text[..at]),
        None => text.to_owned(),
    }
}
