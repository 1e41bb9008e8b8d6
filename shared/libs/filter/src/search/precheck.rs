//! Rules out a body without parsing it, because it lacks a word that a match needs.
//!
//! Most of a body is plain ASCII, in which a fast search finds the word. Only the few places with
//! other characters or with `\u` escapes are decoded and folded.

use super::folding::Folding;
use super::words::is_separator;
use hooks_decode::escapes::Escapes;
use memchr::memmem;

/// How often escapes are decoded: once for the body, and once for JSON inside one of its strings.
const ESCAPE_LEVELS: usize = 2;
/// How many bytes are tested at once for being ASCII.
const CHUNK_BYTES: usize = 64;

/// A folded text that a body must have.
#[derive(Debug, Clone)]
pub(super) struct Needle {
    text: String,
    /// Whether no letter or digit may follow, so that `CUS_1` isn't found in `CUS_10`.
    ends_word: bool,
}

impl Needle {
    /// A text that may stand inside a word.
    pub fn part(text: String) -> Self {
        Self {
            text,
            ends_word: false,
        }
    }

    /// A text that ends a word.
    pub fn word(text: String) -> Self {
        // The search skips overlapping matches, so `AA` would miss the end of `AAA`.
        let bytes = text.as_bytes();
        let can_overlap = (1..bytes.len()).any(|start| bytes.starts_with(&bytes[start..]));
        Self {
            ends_word: text.is_ascii() && !can_overlap,
            text,
        }
    }
}

/// The text of a body, prepared for [`Self::may_have`].
pub(super) struct Precheck {
    upper_case: Vec<u8>,
    /// The folded forms of the places that are not plain ASCII, separated by spaces.
    folded_places: String,
}

impl Precheck {
    /// `text` is JSON or plain text, but not a form, which has other escapes.
    pub fn new(text: &[u8]) -> Self {
        let mut folded_places = String::new();
        let mut add = |place: &[u8]| add_folded(place, &mut folded_places);
        each_place(text, find_non_ascii, &mut add);
        each_place(text, |rest| memmem::find(rest, br"\u"), &mut add);

        Self {
            upper_case: text.to_ascii_uppercase(),
            folded_places,
        }
    }

    /// False only if no name or value of the body contains this folded text.
    pub fn may_have(&self, needle: &Needle) -> bool {
        let text = needle.text.as_bytes();
        let finder = memmem::Finder::new(text);
        let is_end = |at: usize| {
            let rest = &self.upper_case[at + text.len()..];
            !rest.first().is_some_and(u8::is_ascii_alphanumeric)
        };
        if finder
            .find_iter(&self.upper_case)
            .any(|at| !needle.ends_word || is_end(at))
        {
            return true;
        }
        finder.find(self.folded_places.as_bytes()).is_some()
    }
}

fn find_non_ascii(text: &[u8]) -> Option<usize> {
    let chunks = text
        .chunks(CHUNK_BYTES)
        .position(|chunk| !chunk.is_ascii())?;
    let start = chunks * CHUNK_BYTES;
    Some(start + text[start..].iter().position(|byte| !byte.is_ascii())?)
}

/// Visits the text around each position that `find` returns, up to the separators on both sides.
/// No word and no escape reaches beyond such a place.
fn each_place(
    mut text: &[u8],
    find: impl Fn(&[u8]) -> Option<usize>,
    visit: &mut impl FnMut(&[u8]),
) {
    let ends_place = |byte: &u8| is_separator(*byte) && *byte != b'\\';

    while let Some(at) = find(text) {
        let before = text[..at].iter().rposition(ends_place);
        let length = text[at..].iter().position(ends_place);
        let (place, rest) = text.split_at(length.map_or(text.len(), |length| at + length));

        visit(&place[before.map_or(0, |separator| separator + 1)..]);
        text = rest;
    }
}

/// Adds the folded forms of a place: as it is written, and after each level of decoding.
fn add_folded(place: &[u8], folded: &mut String) {
    let mut place = String::from_utf8_lossy(place);
    for _ in 0..=ESCAPE_LEVELS {
        folded.push_str(&Folding::Strict.fold(&place));
        folded.push(' ');
        let Some(decoded) = Escapes::Json.decode(&place) else {
            return;
        };
        place = decoded.into();
    }
}
