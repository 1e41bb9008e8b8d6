//! Finds the sections that contain all words of a query. The documents are too small to need an index.

use super::document::{DOCUMENTS, Document, INDEX, Section};
use maud::{Markup, html};
use std::cmp::Reverse;

/// Each word costs one pass over all documents.
const MAX_WORDS: usize = 12;
/// About three screens.
const MAX_RESULTS: usize = 25;
/// About two lines.
const EXCERPT_WORDS: usize = 30;

pub fn form(query: &str) -> Markup {
    html! { form.lookup action=(INDEX) role="search" {
        input type="search" name="q" value=(query) aria-label="Search the guide" placeholder="Search the guide";
        button { "Search" }
    } }
}

pub fn results(query: &str) -> Markup {
    let query = query.to_ascii_lowercase();
    let stems: Vec<&str> = query.split_whitespace().map(stem).collect();
    if stems.len() > MAX_WORDS {
        return html! { p { "Search for at most " (MAX_WORDS) " words." } };
    }
    let mut found = Vec::new();
    for document in DOCUMENTS.iter().filter(|document| document.path != INDEX) {
        for section in &document.sections {
            found.extend(score(document, section, &stems).map(|score| (score, document, section)));
        }
    }
    found.sort_by_key(|(score, ..)| Reverse(*score));
    html! {
        @if found.is_empty() {
            p { "No section contains all of these words. Try fewer words, or see " a href=(INDEX) { "all pages" } "." }
        } @else if found.len() > MAX_RESULTS {
            p.faint { "The best " (MAX_RESULTS) " of " (found.len()) " results. Add a word to narrow the search." }
        }
        @for (_, document, section) in found.into_iter().take(MAX_RESULTS) {
            div.found {
                h2 { a href=(document.link_to(section)) {
                    (document.title) @if section.heading != document.title { " › " (section.heading) }
                } }
                p { (excerpt(&section.text, &stems)) }
            }
        }
    }
}

/// Removes punctuation and a common ending, so that "retries" also finds "retry". Short words stay whole.
fn stem(word: &str) -> &str {
    let word = Some(word.trim_matches(['"', '`', '?', ',', '.']))
        .filter(|rest| !rest.is_empty())
        .unwrap_or(word);
    let mut stems = ["ies", "ing", "ed", "es", "s", "e", "y"]
        .into_iter()
        .filter_map(|end| word.strip_suffix(end));
    stems.find(|stem| stem.len() > 3).unwrap_or(word)
}

/// None if a word is missing. A heading counts more than any repetition in the text, and guides win a close race.
fn score(document: &Document, section: &Section, stems: &[&str]) -> Option<usize> {
    let [title, heading, text] =
        [&document.title, &section.heading, &section.text].map(|text| text.to_ascii_lowercase());
    let points = stems.iter().map(|&stem| {
        let named = 6 * usize::from(heading.contains(stem)) + 3 * usize::from(title.contains(stem));
        Some(named + text.matches(stem).take(3).count()).filter(|points| *points > 0)
    });
    Some(points.sum::<Option<usize>>()? + 2 * usize::from(document.path.contains("/guides/")))
}

/// The words around the first match.
fn excerpt(text: &str, stems: &[&str]) -> Markup {
    let is_match = |word: &str| {
        stems
            .iter()
            .any(|&stem| word.to_ascii_lowercase().contains(stem))
    };
    let words: Vec<&str> = text.split_whitespace().collect();
    let start = words
        .iter()
        .position(|word| is_match(word))
        .unwrap_or(0)
        .saturating_sub(EXCERPT_WORDS / 3);
    html! {
        @if start > 0 { "… " }
        @for word in words.iter().skip(start).take(EXCERPT_WORDS) {
            @if is_match(word) { mark { (word) } } @else { (word) } " "
        }
        @if words.len() > start + EXCERPT_WORDS { "…" }
    }
}
