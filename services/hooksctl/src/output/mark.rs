//! Symbols for results, and what to write if the terminal may not show them.

use super::{Colour, Paint, is_unicode};
use std::borrow::Cow;

/// The symbol before a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    Good,
    Bad,
    /// The attempt has failed, and will be retried.
    Retry,
    Warning,
    /// Neither a success nor a problem.
    Neutral,
}

impl Mark {
    /// Returns the symbol, or a word if the terminal may not show it.
    pub fn text(self, unicode: bool) -> &'static str {
        match (self, unicode) {
            (Mark::Good, true) => "✓",
            (Mark::Good, false) => "ok",
            (Mark::Bad, true) => "✕",
            (Mark::Bad, false) => "FAIL",
            (Mark::Retry, true) => "↻",
            (Mark::Retry, false) => "retry",
            (Mark::Warning, true) => "!",
            (Mark::Warning, false) => "warn",
            (Mark::Neutral, _) => "-",
        }
    }

    pub fn painted(self, paint: Paint, unicode: bool) -> String {
        let colour = match self {
            Mark::Good => Colour::Good,
            Mark::Bad => Colour::Bad,
            Mark::Retry | Mark::Warning => Colour::Warning,
            Mark::Neutral => Colour::Faint,
        };
        paint.paint(colour, self.text(unicode))
    }

    /// The painted mark for a column, in which all marks have the same width.
    pub fn padded(self, paint: Paint, unicode: bool) -> String {
        let width = |mark: Mark| mark.text(unicode).chars().count();
        let padding = width(Mark::Retry) - width(self);
        self.painted(paint, unicode) + &" ".repeat(padding)
    }
}

/// Replaces our own symbols by ASCII if the terminal may not show them.
pub fn displayable(text: &str) -> Cow<'_, str> {
    if text.is_ascii() || is_unicode() {
        return text.into();
    }

    with_ascii_symbols(text).into()
}

/// Replaces our own symbols by ASCII.
pub(super) fn with_ascii_symbols(text: &str) -> String {
    text.replace('→', "->")
        .replace('…', "...")
        .replace('·', "-")
}
