//! Finds a bare value as whole words in a longer text.

use super::folding::Folding;
use super::precheck::Needle;
use super::words::{Words, without_punctuation};
use std::ops::Range;

/// A bare value, folded and divided into words.
#[derive(Debug, Clone)]
pub(super) struct Phrase {
    /// With the punctuation around it, which an id can have.
    whole: String,
    /// Without that punctuation, unless it has nothing else.
    text: String,
    words: Vec<Range<usize>>,
    /// The same words, for the precheck.
    pub needles: Vec<Needle>,
}

impl Phrase {
    pub fn new(value: &str) -> Self {
        let whole = Folding::Strict.fold(value).trim().to_owned();
        let text = match without_punctuation(&whole) {
            "" => whole.clone(),
            trimmed => trimmed.to_owned(),
        };
        let words: Vec<_> = Words::of(&text).collect();
        let needles = words
            .iter()
            .map(|word| Needle::word(text[word.clone()].to_owned()));
        Self {
            needles: needles.collect(),
            whole,
            text,
            words,
        }
    }

    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.words.iter().map(|word| &self.text[word.clone()])
    }

    pub fn is_punctuation(&self) -> bool {
        !self.whole.is_empty() && without_punctuation(&self.whole).is_empty()
    }

    /// Whether the phrase is all of a folded text.
    pub fn equals(&self, folded: &str) -> bool {
        [&self.whole, &self.text]
            .iter()
            .any(|text| folded.trim() == *text)
    }

    /// Whether a folded text has the phrase, and no word continues it there.
    pub fn stands_in(&self, folded: &str) -> bool {
        if self.text.is_empty() {
            return self.equals(folded);
        }
        if !folded.contains(&self.text) {
            return false;
        }
        let Some(first) = self.words.first() else {
            return true;
        };

        let mut words = Words::of(folded);
        while let Some(word) = words.next() {
            let Some(start) = word.start.checked_sub(first.start) else {
                continue;
            };
            if !folded.as_bytes()[start..].starts_with(self.text.as_bytes()) {
                continue;
            }

            let found = [word].into_iter().chain(words.clone());
            let found = found.map(|word| word.start - start..word.end - start);
            if found.take(self.words.len()).eq(self.words.iter().cloned()) {
                return true;
            }
        }
        false
    }
}
