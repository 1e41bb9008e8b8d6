//! Makes the different ways to write one text equal.
//!
//! Callers store hashes of strictly folded words, so a change makes their indexes incomplete.

use icu_normalizer::DecomposingNormalizerBorrowed as Normalizer;
use icu_properties::props::DefaultIgnorableCodePoint;
use icu_properties::{CodePointSetData, CodePointSetDataBorrowed};
use std::ops::{Range, RangeInclusive};

static NFKD: Normalizer<'static> = Normalizer::new_nfkd();
/// Characters that are not displayed, such as the soft hyphen.
static INVISIBLE: CodePointSetDataBorrowed<'static> =
    CodePointSetData::new::<DefaultIgnorableCodePoint>();
/// The accents of Latin, Greek and Cyrillic letters.
const ACCENTS: RangeInclusive<char> = '\u{300}'..='\u{36f}';
/// What distinguishes the Turkish `İ`, whose lower case is a plain `i`, from `I`.
const DOT_ABOVE: char = '\u{307}';

/// Which differences between two texts are ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Folding {
    /// Case, Unicode normal form, invisible characters, and the kind of spaces, hyphens and
    /// apostrophes. Texts that differ only in these are the same.
    Strict,
    /// Also accents, and a plus instead of a space. Such texts may be the same.
    Loose,
}

impl Folding {
    /// The text without these differences, in upper case.
    pub fn fold(self, text: &str) -> String {
        // Most values need no more than this.
        if self == Self::Strict && text.bytes().all(|byte| byte.is_ascii_graphic()) {
            return text.to_ascii_uppercase();
        }

        let mut folded = String::with_capacity(text.len());
        for character in text.chars() {
            self.push(character, &mut folded);
        }

        if folded.is_ascii() {
            return folded;
        }
        // This only sorts the marks of each letter, so it doesn't move what `locate` looks for.
        NFKD.normalize(&folded).into_owned()
    }

    /// Finds the part of `text` that became this range of its folded form.
    pub fn locate(self, text: &str, range: Range<usize>) -> Range<usize> {
        let mut folded = String::new();
        let mut start = 0;
        for (at, character) in text.char_indices() {
            let length_before = folded.len();
            self.push(character, &mut folded);

            if length_before <= range.start {
                start = at;
            }
            if length_before >= range.end && folded.len() > length_before {
                return start..at;
            }
        }
        start..text.len()
    }

    fn push(self, character: char, folded: &mut String) {
        if character.is_ascii() {
            return self.push_upper_case(character.to_ascii_uppercase(), folded);
        }
        if INVISIBLE.contains(character) {
            return;
        }

        // Lower case comes first, because the capital `ẞ` becomes `SS` only by way of `ß`.
        let mut buffer = [0; 4];
        NFKD.normalize(character.encode_utf8(&mut buffer))
            .chars()
            .flat_map(char::to_lowercase)
            .flat_map(char::to_uppercase)
            .for_each(|upper| self.push_upper_case(upper, folded));
    }

    fn push_upper_case(self, character: char, folded: &mut String) {
        let is_loose = self == Self::Loose;
        match character {
            '’' | 'ʼ' => folded.push('\''),
            '\u{2010}' => folded.push('-'),
            DOT_ABOVE if folded.ends_with('I') => {}
            _ if is_loose && ACCENTS.contains(&character) => {}
            _ if character.is_whitespace() || (is_loose && character == '+') => {
                if !folded.ends_with(' ') {
                    folded.push(' ');
                }
            }
            _ => folded.push(character),
        }
    }
}
