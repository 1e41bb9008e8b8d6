//! The search index's keys (*terms*): hashes of a word, of a value, of a header or field name, or of both.

use super::postings::{FIRST_HASH, Term};
use super::{INDEX_LIMITS, MAX_INDEXED_BODY};
use crate::events::store::index::Table;
use hooks_core::event::search::with_searchable;
use hooks_filter::{Document, EventParts, SearchableEvent, fold_case, split_types};
use hooks_verify::Locations;
use siphasher::sip::SipHasher13;
use std::borrow::Cow;
use std::hash::Hasher;

/// Marks an event whose body is not indexed completely.
pub const PARTIAL: Term = 0;
/// Marks an event on whose body no condition can decide.
pub const UNREADABLE_BODY: Term = 1;
/// Marks an event that has no type, and a body that is or may be broken.
pub const UNKNOWN_TYPE: Term = 2;
/// Marks an event in whose body not even words can be found.
pub const UNDECODABLE_BODY: Term = 3;

/// An `f64` represents every integer of up to this many digits exactly.
const MAX_EXACT_DIGITS: usize = 15;

/// Hashes a name and a value. `kind` keeps the terms of headers, bodies and so on apart.
///
/// A collision only adds an event to check against the search, so the hash needs no secret key.
fn term(kind: u8, name: &str, value: Option<&str>) -> Term {
    let mut hasher = SipHasher13::new();
    hasher.write_u8(kind);
    hasher.write(name.as_bytes());
    if let Some(value) = value {
        hasher.write_u8(0);
        hasher.write(canonical(value).as_bytes());
    }

    FIRST_HASH + hasher.finish() as Term % (Term::MAX - FIRST_HASH)
}

/// Spells a number in one way, so that `1.0` and `1` get the same term. Other text stays as it is.
fn canonical(value: &str) -> Cow<'_, str> {
    let is_short_integer =
        value.len() <= MAX_EXACT_DIGITS && value.bytes().all(|byte| byte.is_ascii_digit());
    let may_differ =
        !is_short_integer && value.starts_with(|c: char| c == '-' || c.is_ascii_digit());

    if may_differ && let Ok(number) = value.parse::<f64>() {
        // Adding zero turns `-0` into `0`.
        return (number + 0.0).to_string().into();
    }
    value.into()
}

/// The term of a whole value, which a search finds in any field and ignoring case. Such values are
/// compared as text, so numbers keep their spelling.
pub fn bare_term(value: &str) -> Term {
    term(b'v', &fold_case(value), None)
}

/// The term of a folded word, in [`Table::Words`].
pub fn word_term(word: &str) -> Term {
    term(b'w', word, None)
}

/// The term of an event id, a provider id or an event type.
pub fn key_term(key: &str) -> Term {
    term(b'k', "", Some(key))
}

/// The term of a header, with or without its value. The name must be in lower case.
pub fn header_term(name: &str, value: Option<&str>) -> Term {
    term(b'h', name, value)
}

/// The term of a field of the body, with or without its value. `path` has the names that lead to
/// it.
pub fn field_term(path: &str, value: Option<&str>) -> Term {
    term(b'b', path, value)
}

/// The terms of an event for each of the tables, sorted. `has_body` is false if the body was too
/// long to be read.
///
/// Credentials are not indexed as bare values or words. A page of results ends after a fixed number
/// of candidates (events that have the terms), so an early end would confirm a guessed credential.
pub fn event_terms(
    tables: &[Table],
    ids: &[&str],
    event: &EventParts<'_>,
    has_body: bool,
    locations: &Locations,
) -> Vec<Vec<Term>> {
    with_searchable(ids, event, locations, |whole, event| {
        let document = whole.document;
        let indexes_body = has_body && document.body_bytes() as i64 <= MAX_INDEXED_BODY;
        let searchable = SearchableEvent {
            is_credential: &|name| !indexes_body || (whole.is_credential)(name),
            ..*whole
        };

        let of_table = |table: &Table| {
            let mut terms = Vec::new();
            let is_complete = match table {
                Table::Words => {
                    searchable.each_word(&mut |word| terms.push(word_term(word)));
                    indexes_body
                }
                Table::Values => {
                    searchable.each_whole_value(&mut |value| terms.push(bare_term(value)));
                    add_keys_and_headers(ids, event, &mut terms);
                    if event.event_type.is_none() && (!indexes_body || document.has_unknown_type())
                    {
                        terms.push(UNKNOWN_TYPE);
                    }
                    indexes_body && add_fields(document, &mut terms)
                }
            };
            if !is_complete {
                terms.push(PARTIAL);
            } else if document.undecodable().is_some() {
                terms.push(UNDECODABLE_BODY);
            }

            terms.sort_unstable();
            terms.dedup();
            terms
        };
        tables.iter().map(of_table).collect()
    })
}

fn add_keys_and_headers(ids: &[&str], event: &EventParts<'_>, terms: &mut Vec<Term>) {
    let types = event
        .event_type
        .into_iter()
        .flat_map(|all| split_types(all).chain([all]));
    terms.extend(ids.iter().copied().chain(types).map(key_term));

    for (name, value) in event.headers {
        let name = String::from_utf8_lossy(name).to_ascii_lowercase();
        let value = String::from_utf8_lossy(value.trim_ascii());
        terms.extend([header_term(&name, None), header_term(&name, Some(&value))]);
    }
}

/// Adds the terms of the body's fields. Returns false if it has left some out.
fn add_fields(document: &Document, terms: &mut Vec<Term>) -> bool {
    if !document.has_body() && document.unreadable().is_some() {
        terms.push(UNREADABLE_BODY);
    }

    document.each_value(INDEX_LIMITS, &mut |path, value| {
        terms.push(field_term(path, None));
        terms.extend(value.map(|value| field_term(path, Some(value))));
        true
    })
}
