//! Finds the sections that contain all words of a query. The documents are too small to need an
//! index.

use crate::manual::{Document, INDEX, Manual, Section};
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::HashSet;

/// The maximum number of words in a query, because each word costs a pass over all documents.
const MAX_WORDS: usize = 12;
/// The maximum number of results that are shown. They fill about three screens.
const MAX_RESULTS: usize = 25;
/// The length of an excerpt: about two lines.
const EXCERPT_WORDS: usize = 30;
/// [`stem`] removes an ending only if at least this many bytes remain.
const MIN_STEM_BYTES: usize = 4;

/// The points for a word in a section's heading. They outweigh any number of matches in its text.
const HEADING_POINTS: usize = 6;
/// The extra points if the heading has every word. A page covers several tasks, so its title says
/// less about a section than the section's own heading.
const WHOLE_HEADING_POINTS: usize = 6;
/// The points for a word in the document's title.
const TITLE_POINTS: usize = 3;
/// Each occurrence of a word in the text gives one point, up to this many.
const MAX_TEXT_POINTS: usize = 3;
/// The extra points of a guide, which rank it above a reference page with a similar score.
const GUIDE_POINTS: usize = 2;

/// A section that contains all words of the query.
struct SearchHit {
    score: usize,
    document: &'static Document,
    section: &'static Section,
}

pub fn form(query: &str) -> Html {
    html! { form.lookup action=(INDEX) role="search" {
        input type="search" name="q" value=(query) aria-label="Search the guide"
            placeholder="Search the guide";
        button { "Search" }
    } }
}

pub fn results(manual: &'static Manual, query: &str) -> Html {
    let query = query.to_ascii_lowercase();
    let stems: Vec<&str> = query.split_whitespace().map(stem).collect();
    if stems.len() > MAX_WORDS {
        return html! { p { "Search for at most " (MAX_WORDS) " words." } };
    }

    let hits = search(manual, &stems);
    html! {
        @if hits.is_empty() {
            p {
                "No section contains all of these words. Try fewer words, or see "
                a href=(INDEX) { "all pages" } "."
            }
        } @else if hits.len() > MAX_RESULTS {
            p.quiet {
                "The best " (MAX_RESULTS) " of " (hits.len())
                " results. Add a word to narrow the search."
            }
        }
        @for SearchHit { document, section, .. } in hits.into_iter().take(MAX_RESULTS) {
            div.found {
                h2 { a href=(document.link_to(section)) {
                    (document.title)
                    @if section.heading != document.title { " › " (section.heading) }
                } }
                p { (excerpt(&section.text, &stems)) }
            }
        }
    }
}

/// A link to a section of the guide.
#[derive(Debug)]
pub struct SectionLink {
    pub path: String,
    pub heading: &'static str,
    /// The title of its document.
    pub title: &'static str,
}

/// Links to the `limit` documents that match best, each at its best section.
pub fn best_sections(manual: &'static Manual, query: &str, limit: usize) -> Vec<SectionLink> {
    let query = query.to_ascii_lowercase();
    let stems: Vec<&str> = query.split_whitespace().take(MAX_WORDS).map(stem).collect();

    let link = |hit: SearchHit| SectionLink {
        path: hit.document.link_to(hit.section),
        heading: &hit.section.heading,
        title: &hit.document.title,
    };

    let mut hits = search(manual, &stems);
    let mut documents = HashSet::new();
    hits.retain(|hit| documents.insert(&hit.document.path));
    hits.into_iter().take(limit).map(link).collect()
}

/// The sections that contain all stems, the best first.
fn search(manual: &'static Manual, stems: &[&str]) -> Vec<SearchHit> {
    let mut hits = Vec::new();
    for document in manual
        .documents
        .iter()
        .filter(|document| document.path != INDEX)
    {
        for section in &document.sections {
            if let Some(score) = score(document, section, stems) {
                hits.push(SearchHit {
                    score,
                    document,
                    section,
                });
            }
        }
    }

    hits.sort_by_key(|hit| Reverse(hit.score));
    hits
}

/// Removes punctuation and a common ending, so that "retries" also finds "retry". Short words stay
/// whole.
fn stem(word: &str) -> &str {
    let word = match word.trim_matches(['"', '`', '?', ',', '.']) {
        "" => word,
        without_punctuation => without_punctuation,
    };

    ["ies", "ing", "ed", "es", "s", "e", "y"]
        .into_iter()
        .filter_map(|ending| word.strip_suffix(ending))
        .find(|stem| stem.len() >= MIN_STEM_BYTES)
        .unwrap_or(word)
}

/// Rates how well a section matches. None if a word is missing.
fn score(document: &Document, section: &Section, stems: &[&str]) -> Option<usize> {
    let title = document.title.to_ascii_lowercase();
    let heading = section.heading.to_ascii_lowercase();
    let text = section.text.to_ascii_lowercase();

    let mut score = 0;
    for &stem in stems {
        let mut points = text.matches(stem).take(MAX_TEXT_POINTS).count();
        if heading.contains(stem) {
            points += HEADING_POINTS;
        }
        if title.contains(stem) {
            points += TITLE_POINTS;
        }

        if points == 0 {
            return None;
        }
        score += points;
    }

    if stems.iter().all(|stem| heading.contains(stem)) {
        score += WHOLE_HEADING_POINTS;
    }
    if document.path.contains("/guides/") || document.path.contains("/operate/") {
        score += GUIDE_POINTS;
    }
    Some(score)
}

fn contains_stem(word: &str, stems: &[&str]) -> bool {
    let word = word.to_ascii_lowercase();
    stems.iter().any(|&stem| word.contains(stem))
}

/// The words around the first match.
fn excerpt(text: &str, stems: &[&str]) -> Html {
    let words: Vec<&str> = text.split_whitespace().collect();
    let first_match = words.iter().position(|word| contains_stem(word, stems));
    let start = first_match.unwrap_or(0).saturating_sub(EXCERPT_WORDS / 3);

    html! {
        @if start > 0 { "… " }
        @for word in words.iter().skip(start).take(EXCERPT_WORDS) {
            @if contains_stem(word, stems) { mark { (word) } } @else { (word) } " "
        }
        @if words.len() > start + EXCERPT_WORDS { "…" }
    }
}
