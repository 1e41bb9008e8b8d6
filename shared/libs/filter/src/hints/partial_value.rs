//! The hint for a searched text that is only part of a field's value, such as a surname in a full
//! name. A bare value must match the whole value, so the hint suggests `*=` (contains) instead.

use super::{Hint, SampleEvent, name_in};
use crate::document::WalkLimits;
use crate::filter::Filter;
use crate::short::write_value;
use std::collections::BTreeSet;

/// The maximum number of conditions in a suggested search, so that it fits into the search box.
const MAX_PARTS: usize = 8;

/// A field that contains the searched text, and the text's spelling in that field. The spelling
/// matters because `*=` is case-sensitive, unlike a bare value.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PartialMatch {
    field: String,
    spelling: String,
}

impl PartialMatch {
    fn condition(&self) -> String {
        format!("{}*={}", self.field, write_value(&self.spelling))
    }
}

/// Suggests a search in those fields of the samples that contain the text, and warns that it covers
/// no other fields. `others` holds the remaining conditions of the original search.
pub(super) fn hint(text: &str, others: Option<&Filter>, samples: &[SampleEvent]) -> Option<Hint> {
    let parts = find_parts(text, samples);
    let search = search_for(&parts, others)?;

    let mut fields: Vec<String> = parts
        .iter()
        .map(|part| format!("`{}`", part.field))
        .collect();
    fields.dedup();

    // A search in JSON is too long for a sentence.
    let suggestion = if search.starts_with('{') {
        "The suggested search".to_owned()
    } else {
        format!("The search `{search}`")
    };
    let those = if fields.len() == 1 {
        "that field"
    } else {
        "those fields"
    };

    Some(Hint {
        text: format!(
            "A value must be complete. In a sample of recent events, this text is a part of {}. \
             {suggestion} covers only {those}, so it misses events that have the text elsewhere.",
            fields.join(", ")
        ),
        search: Some(search),
    })
}

/// The fields of the samples that contain the text, ignoring case. Credentials are skipped.
fn find_parts(text: &str, samples: &[SampleEvent]) -> BTreeSet<PartialMatch> {
    let mut parts = BTreeSet::new();

    for sample in samples.iter().filter(|sample| !(sample.is_credential)("")) {
        let mut found = BTreeSet::new();
        let document = &sample.document;
        document.each_value(WalkLimits::SAMPLE, &mut |path, value| {
            if let Some(spelling) = value.and_then(|value| spelling_in(value, text))
                && !path.split('.').any(&sample.is_credential)
            {
                found.insert((path.to_owned(), spelling.to_owned()));
            }
            found.len() < MAX_PARTS
        });

        for (path, spelling) in found {
            if parts.len() == MAX_PARTS {
                return parts;
            }
            parts.extend(name_in(document, &path).map(|field| PartialMatch { field, spelling }));
        }
    }
    parts
}

/// The text as the value spells it, which may be in another case.
fn spelling_in<'a>(value: &'a str, text: &str) -> Option<&'a str> {
    let start = lower_case(value).find(&lower_case(text))?;
    value.get(start..start + text.len())
}

/// The text in lower case. Letters whose length in bytes would change are left as they are, so that
/// offsets into the result are also valid in the original.
fn lower_case(text: &str) -> String {
    let lower = |letter: char| match letter.to_lowercase().next() {
        Some(lower) if lower.len_utf8() == letter.len_utf8() => lower,
        _ => letter,
    };
    text.chars().map(lower).collect()
}

/// A search for events that have any of these partial matches. The short form has no "or", so
/// several matches need a search in JSON.
fn search_for(parts: &BTreeSet<PartialMatch>, others: Option<&Filter>) -> Option<String> {
    let first = parts.first()?;
    if parts.len() == 1 && others.is_none() {
        return Some(first.condition());
    }

    let mut alternatives = Vec::new();
    for part in parts {
        alternatives.push(Filter::read(&part.condition()).ok()?.to_string());
    }
    let any = format!(r#"{{"$or":[{}]}}"#, alternatives.join(","));

    let search = match others {
        Some(others) => format!(r#"{{"$and":[{others},{any}]}}"#),
        None => any,
    };
    Filter::parse(&search).is_ok().then_some(search)
}
