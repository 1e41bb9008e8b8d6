//! `--state`: selects deliveries or events by the words that lists print.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use hooks_core::FieldError;
use std::str::FromStr;

/// The values of the API that lists print as another word, and that word.
const WORDS: [(&str, &str); 3] = [
    ("pending", "backlog"),
    ("processing", "sending"),
    ("failed", "given-up"),
];

/// The word that `--state` takes for a value of the API.
pub fn word(value: &'static str) -> &'static str {
    match WORDS.iter().find(|(known, _)| *known == value) {
        Some((_, word)) => word,
        None => value,
    }
}

/// A parser that accepts the words for these values of the API.
pub fn one_of<T>(states: &[T]) -> impl TypedValueParser<Value = T> + use<T>
where
    T: Into<&'static str> + FromStr<Err = FieldError> + Copy + Send + Sync + 'static,
{
    let words = states.iter().map(|&state| word(state.into()));

    PossibleValuesParser::new(words).try_map(|typed| {
        match WORDS.iter().find(|(_, word)| *word == typed) {
            Some((value, _)) => value.parse(),
            None => typed.parse(),
        }
    })
}
