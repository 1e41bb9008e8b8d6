//! Decides whether a match is a whole address, id or word, or only a part of a longer one.

use hooks_filter::{is_in_word, is_mark, unspaced_script};
use std::ops::Range;

/// The symbols that link the words on both sides of them, as in `mary.ada` or `cus_1-2`.
const LINKS: &[u8] = b".-+@'";
/// More of these symbols in a row are a decoration, such as `-----`.
const MAX_LINK_BYTES: usize = 3;
/// The maximum length of an address in front of its `@` (RFC 5321).
const MAX_LOCAL_PART: usize = 64;
/// The maximum number of marks on one letter (Unicode's stream-safe format).
const MAX_MARKS: usize = 30;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Edge {
    Start,
    End,
}

/// Whether nothing continues this range of a decoded and folded text.
///
/// An `@` at either end of the range leaves that end open, because `@example.com` asks for every
/// address of that domain.
pub fn is_whole(text: &str, range: Range<usize>) -> bool {
    let found = &text[range.clone()];
    let starts_cleanly = found.starts_with('@') || !splits_word(text, range.start, Edge::Start);
    let ends_cleanly = found.ends_with('@') || !splits_word(text, range.end, Edge::End);
    starts_cleanly && ends_cleanly
}

/// The character that ends what could be the rest of an address in front of its `@`.
pub fn end_of_local_part(text: &str) -> Option<char> {
    text.chars()
        .take(MAX_LOCAL_PART + 1)
        .find(|&character| !is_in_word(character) && !".-+'".contains(character))
}

/// Whether a position lies inside an address, id or word.
fn splits_word(text: &str, at: usize, edge: Edge) -> bool {
    let (before, after) = text.split_at(at);
    if after.starts_with(is_mark) {
        return true;
    }

    let link_start = at - link_length(before.bytes().rev());
    let link_end = at + link_length(after.bytes());
    let link = &text[link_start..link_end];

    let mut preceding = text[..link_start].chars().rev().take(MAX_MARKS + 1);
    let last = preceding.find(|character| !is_mark(*character));
    let next = text[link_end..].chars().next();
    let (Some(last), Some(next)) = (last, next) else {
        return false;
    };

    // Where the script changes, a word ends even without a space, as in `请联系ada@example.com`.
    if !is_in_word(last) || !is_in_word(next) || unspaced_script(last) != unspaced_script(next) {
        return false;
    }

    let is_punctuation = link.len() > MAX_LINK_BYTES || link.contains("..");
    let is_possessive = edge == Edge::End && link == "'";
    let is_space_of_form =
        link.contains('+') && end_of_local_part(&text[link_start..]) != Some('@');
    !(is_punctuation || is_possessive || is_space_of_form)
}

fn link_length(bytes: impl Iterator<Item = u8>) -> usize {
    bytes
        .take(MAX_LINK_BYTES + 1)
        .take_while(|byte| LINKS.contains(byte))
        .count()
}
