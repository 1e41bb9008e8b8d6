//! `--state`: selects deliveries or events by their state. The option takes the words that hooksctl
//! prints in its lists, such as `given-up`, even where the API has another name (`failed`).

use clap::builder::{PossibleValuesParser, TypedValueParser};
use hooks_core::FieldError;
use std::str::FromStr;

/// The states that hooksctl names differently from the API, as (API value, hooksctl's word).
const WORDS: [(&str, &str); 3] = [
    ("pending", "backlog"),
    ("processing", "sending"),
    ("failed", "given-up"),
];

/// Translates a state's API value into the word that `--state` takes.
pub fn word(value: &'static str) -> &'static str {
    match WORDS.iter().find(|(known, _)| *known == value) {
        Some((_, word)) => word,
        None => value,
    }
}

/// A parser for `--state` that accepts the words for these states.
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
