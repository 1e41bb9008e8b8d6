//! Keeps an erasure or a replay from reaching events only because they lack a field.
//!
//! `app!=other` also matches every event without an `app`. That is what a subscription wants, but an
//! action that can't be undone must not guess.

use crate::document::Document;
use crate::filter::Filter;
use crate::search::EventSearch;
use crate::short::{ShortForm, Term, Translation, write_value};

/// The two meanings of a text in the short form that has a negation.
#[derive(Debug, Clone)]
pub struct Ambiguity {
    wide: Filter,
    narrow: Filter,
    /// The names of the negated fields, for the message.
    fields: String,
    /// The search's bare values, each after a space.
    values: String,
}

impl Ambiguity {
    /// The meanings of a search. None if it has only one.
    pub fn of_search(search: &EventSearch) -> Option<Self> {
        let conditions = ShortForm(search.conditions().to_vec());
        let requiring = conditions.translate(Translation::RequiringFields).ok()?;
        let requiring = Filter::parse(&requiring).ok()?;
        let wide = search.filter().filter(|wide| **wide != requiring)?.clone();
        // Alone, that filter also matches a list in which only some elements have the value.
        let narrow =
            Filter::parse(&format!(r#"{{"$and":[{requiring},{wide}]}}"#)).unwrap_or(requiring);

        let fields = conditions.0.iter().filter_map(|term| match term {
            Term::Field { name, path, test } => test.opposite(path).map(|_| name.as_str()),
            Term::Word(_) => None,
        });

        let values = search.values().iter();
        let values = values.map(|value| format!(" {}", write_bare(value)));
        Some(Self {
            wide,
            narrow,
            fields: Vec::from_iter(fields).join(" or "),
            values: values.collect(),
        })
    }

    /// The meanings of a filter. None if it has only one, as a filter in JSON always has.
    pub fn of_filter(filter: &Filter) -> Option<Self> {
        Self::of_search(&EventSearch::parse(filter.as_written()).ok()?)
    }

    /// The meaning that requires the negated fields.
    pub fn narrow(&self) -> &Filter {
        &self.narrow
    }

    /// Whether an event that matches does so only in the wide meaning.
    pub fn concerns(&self, document: &Document) -> bool {
        !self.narrow.matches(document)
    }

    /// Says why the text is refused for this event, and what to write for each meaning.
    pub fn refusal(&self, event: impl std::fmt::Display) -> String {
        let Self {
            wide,
            narrow,
            fields,
            values,
        } = self;
        format!(
            "the event {event} matches only because it lacks a part of the path {fields}. To leave \
             out such events, write `{narrow}{values}`. To include them, write `{wide}{values}`"
        )
    }
}

/// Writes a bare value so that it can't be read as a condition.
fn write_bare(value: &str) -> String {
    let written = write_value(value);
    if written.starts_with('"') {
        return written;
    }
    format!("\"{}\"", written.replace('\\', "\\\\"))
}
