//! Makes the different ways to write one text equal.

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
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Folding {
    /// Case, Unicode normal form, invisible characters, and the kind of spaces, hyphens and
    /// apostrophes. Texts that differ only in these are the same.
    Strict,
    /// Also accents, and a plus instead of a space. Such texts may be the same.
    Loose,
}

impl Folding {
    pub fn fold(self, text: &str) -> String {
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

    /// Folds the spellings of a searched text, and drops those that become equal.
    pub fn fold_all(self, spellings: &[String]) -> Vec<String> {
        let mut folded: Vec<String> = spellings
            .iter()
            .map(|spelling| self.fold(spelling).trim().to_owned())
            .collect();
        folded.sort();
        folded.dedup();
        folded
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

/// The text, and the ways to write it that no folding makes equal to it.
pub fn variants(text: &str) -> Vec<String> {
    // Forms write a space as a plus.
    let mut variants = vec![text.to_owned(), text.replace(' ', "+")];

    // A domain such as `bücher.example` is also written `xn--bcher-kva.example`.
    if let Some((local_part, domain)) = text.rsplit_once('@')
        && let Ok(ascii) = idna::domain_to_ascii(domain)
        && let (unicode, Ok(())) = idna::domain_to_unicode(domain)
    {
        variants.extend([ascii, unicode].map(|domain| format!("{local_part}@{domain}")));
    }
    variants
}

/// Every place where a text has a part, including places that overlap.
pub fn occurrences(text: &str, part: &str) -> impl Iterator<Item = Range<usize>> {
    let step = part.chars().next().map_or(1, char::len_utf8);
    let starts = std::iter::successors(text.find(part), move |previous| {
        let from = previous + step;
        Some(from + text.get(from..)?.find(part)?)
    });
    starts.map(move |start| start..start + part.len())
}
