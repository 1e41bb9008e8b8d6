//! The ways to write one text.

use hooks_filter::Folding;
use std::ops::Range;

/// Folds the spellings of a searched text, and drops those that become equal.
pub fn fold_all(folding: Folding, spellings: &[String]) -> Vec<String> {
    let mut folded: Vec<String> = spellings
        .iter()
        .map(|spelling| folding.fold(spelling).trim().to_owned())
        .collect();
    folded.sort();
    folded.dedup();
    folded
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
