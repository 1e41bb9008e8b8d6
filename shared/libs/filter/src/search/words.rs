//! Divides a folded text into words. An address, an id or a number is one word.
//!
//! Callers store hashes of these words, so a change of the rules makes their indexes incomplete.

use icu_properties::CodePointMapData;
use icu_properties::props::{GeneralCategory, GeneralCategoryGroup, Script};
use std::ops::{Range, RangeInclusive};

/// The symbols that link the parts of an address or an id, as in `mary.ada` or `cus_1-2`.
const LINKS: &[u8] = b".-+@";
/// More of these symbols in a row are a decoration, such as `-----`.
const MAX_LINK_BYTES: usize = 3;
/// The scripts that put no space between words, or, in Korean, between a word and its particle.
const UNSPACED_SCRIPTS: [Script; 8] = [
    Script::Han,
    Script::Hiragana,
    Script::Katakana,
    Script::Hangul,
    Script::Thai,
    Script::Lao,
    Script::Khmer,
    Script::Myanmar,
];
/// The vowels and final consonants into which folding decomposes a Korean syllable.
const SYLLABLE_ENDS: RangeInclusive<char> = '\u{1160}'..='\u{11ff}';

/// The positions of the words in a folded text.
#[derive(Debug, Clone)]
pub(super) struct Words<'a> {
    text: &'a str,
    at: usize,
    /// The end of the last double name, such as `MÜLLER-LÜDENSCHEIDT`, whose parts are words.
    double_name_end: usize,
}

impl<'a> Words<'a> {
    pub fn of(text: &'a str) -> Self {
        Self {
            text,
            at: 0,
            double_name_end: 0,
        }
    }
}

impl Iterator for Words<'_> {
    type Item = Range<usize>;

    fn next(&mut self) -> Option<Range<usize>> {
        let start = self.at + self.text[self.at..].find(is_in_word)?;
        let rest = &self.text[start..];

        let length = if start < self.double_name_end {
            run_length(rest)
        } else if let Some(length) = unspaced_length(rest) {
            length
        } else {
            let linked = &rest[..linked_length(rest)];
            let is_in_name = |c: char| c == '-' || c.is_alphabetic() || is_mark(c);
            if linked.contains('-') && linked.chars().all(is_in_name) {
                self.double_name_end = start + linked.len();
                run_length(rest)
            } else {
                linked.len()
            }
        };

        self.at = start + length;
        Some(start..self.at)
    }
}

/// In a script without spaces, each character counts as a word, so that a name is found inside a
/// sentence. Returns its length with its marks, if the text begins with such a character.
fn unspaced_length(text: &str) -> Option<usize> {
    let mut characters = text.chars();
    unspaced_script(characters.next()?)?;

    let rest = characters.as_str();
    let rest = rest.trim_start_matches(|c| is_mark(c) || SYLLABLE_ENDS.contains(&c));
    Some(text.len() - rest.len())
}

/// The length of the letters, digits and underscores at the start of a text.
fn run_length(text: &str) -> usize {
    let ends_run = |c: char| !is_in_word(c) || unspaced_script(c).is_some();
    text.find(ends_run).unwrap_or(text.len())
}

/// The length of the first run, together with the runs that [`LINKS`] attach to it.
fn linked_length(text: &str) -> usize {
    let mut end = run_length(text);
    loop {
        let rest = &text[end..];
        let link = &rest[..rest.bytes().take_while(|byte| LINKS.contains(byte)).count()];
        if link.is_empty() || link.len() > MAX_LINK_BYTES || link.contains("..") {
            return end;
        }

        match run_length(&rest[link.len()..]) {
            0 => return end,
            length => end += link.len() + length,
        }
    }
}

/// Whether this byte of UTF-8 is never a part of a word, however the text is folded.
pub(super) fn is_separator(byte: u8) -> bool {
    byte.is_ascii() && !is_in_word(byte.into()) && !LINKS.contains(&byte)
}

/// Whether a character is a letter, a digit, an underscore or a mark.
pub fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_' || is_mark(character)
}

/// The text without the commas, quotes, brackets and the like around it. What begins `-5`, `.5`,
/// `#1001` or `@ada` is no punctuation.
pub(super) fn without_punctuation(text: &str) -> &str {
    let mut rest = text.trim_end_matches(is_punctuation);
    while let Some(after) = rest.strip_prefix(is_punctuation) {
        let begins_number =
            rest.starts_with(['-', '.']) && after.starts_with(|c: char| c.is_ascii_digit());
        if begins_number || rest.starts_with(['#', '@']) {
            break;
        }
        rest = after;
    }
    rest
}

fn is_punctuation(character: char) -> bool {
    let category = CodePointMapData::<GeneralCategory>::new().get(character);
    matches!(character, ' ' | '<' | '>')
        || (character != '_' && GeneralCategoryGroup::Punctuation.contains(category))
}

/// Whether a character, such as an accent, belongs to the letter before it.
pub fn is_mark(character: char) -> bool {
    !character.is_ascii()
        && GeneralCategoryGroup::Mark
            .contains(CodePointMapData::<GeneralCategory>::new().get(character))
}

/// The script of a character, if that script puts no space between words.
pub fn unspaced_script(character: char) -> Option<Script> {
    if character.is_ascii() {
        return None;
    }
    // Unicode assigns the sign for a long vowel to no script.
    if character == 'ー' {
        return Some(Script::Katakana);
    }

    let script = CodePointMapData::<Script>::new().get(character);
    UNSPACED_SCRIPTS.contains(&script).then_some(script)
}
