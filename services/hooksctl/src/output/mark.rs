//! Symbols for results, and what to write if the terminal may not show them.

use super::{Colour, Paint};
use std::borrow::Cow;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    Good,
    Bad,
    /// It failed and is tried again.
    Retry,
    Warning,
}

impl Mark {
    /// Uses a word if the terminal may not show the symbol.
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
        }
    }

    pub fn painted(self, paint: Paint, unicode: bool) -> String {
        let colour = match self {
            Mark::Good => Colour::Good,
            Mark::Bad => Colour::Bad,
            Mark::Retry | Mark::Warning => Colour::Warning,
        };
        paint.paint(colour, self.text(unicode))
    }
}

/// True if the terminal and the locale support more than ASCII.
pub fn is_unicode() -> bool {
    let set = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let locale = set("LC_ALL")
        .or_else(|| set("LC_CTYPE"))
        .or_else(|| set("LANG"))
        .unwrap_or_default();
    let locale = locale.to_ascii_lowercase();
    set("TERM").is_none_or(|term| term != "dumb")
        && (locale.contains("utf-8") || locale.contains("utf8"))
}

/// Replaces our own symbols by ASCII if the terminal may not show them.
pub fn displayable(text: &str) -> Cow<'_, str> {
    if text.is_ascii() || is_unicode() {
        return text.into();
    }
    text.replace('→', "->")
        .replace('…', "...")
        .replace('·', "-")
        .into()
}
