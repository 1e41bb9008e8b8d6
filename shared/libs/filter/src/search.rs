//! A search for stored events: a filter, bare values, or both.

use crate::document::Document;
use crate::error::FilterErrors;
use crate::filter::Filter;
use crate::short::{ShortForm, Term};

/// What a user searches for, such as `cus_123 type=invoice.paid`. All parts must match.
///
/// A *bare value* is a word without a field or operator, such as `cus_123`. It matches one of the
/// event's ids, or a value that [`Document::each_bare_value`] visits. The whole value is compared
/// as text, ignoring case, so `1.5` doesn't match `1.50`. A [`Filter`] rejects bare values, because
/// in a filter they are typos.
#[derive(Debug, Clone, Default)]
pub struct EventSearch {
    text: String,
    values: Vec<String>,
    conditions: Vec<Term>,
    filter: Option<Filter>,
    mistake: Option<String>,
    whole_values: bool,
}

/// An event as a search sees it.
#[derive(derive_more::Debug, Clone, Copy)]
pub struct SearchableEvent<'a> {
    /// The event's ids, such as its own and the provider's.
    pub ids: &'a [&'a str],
    /// The event's content. The caller must have masked the credentials in headers and query.
    #[debug(skip)]
    pub document: &'a Document,
    /// Says whether the body field with this name holds a credential.
    #[debug(skip)]
    pub is_credential: &'a dyn Fn(&str) -> bool,
}

impl EventSearch {
    /// Reads the short form, with or without bare values, or a filter as JSON. An empty text
    /// matches every event. A term that is not a valid condition counts as a bare value.
    ///
    /// # Errors
    /// The text is too long or has `or`, or its conditions do not make a valid filter.
    pub fn parse(text: &str) -> Result<Self, FilterErrors> {
        if text.trim_start().starts_with('{') {
            return Ok(Self {
                filter: Some(Filter::parse(text)?),
                ..Self::default()
            });
        }

        let (terms, mistake) = ShortForm::parse_leniently(text)
            .map_err(|error| FilterErrors::single("search", error.to_string()))?;

        let mut search = Self {
            text: text.to_owned(),
            mistake,
            ..Self::default()
        };
        for term in terms.0 {
            match term {
                Term::Word(value) => search.values.push(value),
                Term::Field { .. } => search.conditions.push(term),
            }
        }

        if !search.conditions.is_empty() {
            let json = ShortForm(search.conditions.clone()).to_json()?;
            search.filter = Some(Filter::parse(&json)?);
        }
        Ok(search)
    }

    /// Sets whether a bare value must be the whole value of a field.
    pub fn with_whole_values(mut self, whole_values: bool) -> Self {
        self.whole_values = whole_values;
        self
    }

    /// Whether a bare value must be the whole value of a field.
    pub fn wants_whole_values(&self) -> bool {
        self.whole_values
    }

    /// The short form as it was typed. Empty for a filter in JSON.
    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Advice on a term that looks like a mistake.
    pub(crate) fn mistake(&self) -> Option<&str> {
        self.mistake.as_deref()
    }

    /// The bare values, without their quotes.
    pub fn values(&self) -> &[String] {
        &self.values
    }

    /// The conditions on fields. Empty for a filter in JSON.
    pub fn conditions(&self) -> &[Term] {
        &self.conditions
    }

    /// The search's conditions as a filter, without the bare values.
    pub fn filter(&self) -> Option<&Filter> {
        self.filter.as_ref()
    }

    /// Whether every event matches.
    pub fn is_empty(&self) -> bool {
        self.values.is_empty() && self.filter.is_none()
    }

    /// Whether [`Self::matches`] may look at the body.
    pub fn needs_body(&self) -> bool {
        !self.values.is_empty() || self.filter.as_ref().is_some_and(Filter::needs_body)
    }

    /// Whether the event has all bare values and matches the filter.
    pub fn matches(&self, event: &SearchableEvent<'_>) -> bool {
        if let Some(filter) = &self.filter
            && !filter.matches(event.document)
        {
            return false;
        }
        self.has_values(event)
    }

    fn has_values(&self, event: &SearchableEvent<'_>) -> bool {
        let mut missing: Vec<&str> = self.values.iter().map(String::as_str).collect();
        missing.retain(|value| !event.ids.iter().any(|id| is_same(value, id)));

        if !missing.is_empty() {
            event
                .document
                .each_bare_value(event.is_credential, &mut |candidate| {
                    missing.retain(|value| !is_same(value, candidate));
                    !missing.is_empty()
                });
        }
        missing.is_empty()
    }
}

/// Normalises text for comparing it without regard to case. It uses upper case, because that
/// unifies spellings that stay different in lower case, such as `ß` and `ss`.
pub fn fold_case(text: &str) -> String {
    text.to_uppercase()
}

/// Compares as [`fold_case`] does, but copies nothing and stops at the first difference.
fn is_same(one: &str, other: &str) -> bool {
    one.chars()
        .flat_map(char::to_uppercase)
        .eq(other.chars().flat_map(char::to_uppercase))
}
