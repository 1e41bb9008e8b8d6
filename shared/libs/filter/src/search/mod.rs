//! A search for stored events: a filter, bare values, or both.

mod event;
mod folding;
mod phrase;
mod precheck;
mod words;

pub use event::SearchableEvent;
pub use folding::Folding;
pub use words::{is_in_word, is_mark, unspaced_script};

use crate::error::FilterErrors;
use crate::filter::{Decision, Filter};
use crate::required::{RequiredContent, RequiredField};
use crate::short::{ShortForm, Term};
use phrase::Phrase;
use precheck::{Needle, Precheck};
use serde::de::IgnoredAny;

/// The most alternatives of one condition that the precheck looks for. Each costs a pass over the
/// body, so with more of them, parsing is faster.
const MAX_ALTERNATIVES: usize = 8;
/// The most conditions that the precheck looks at, for the same reason.
const MAX_PRECHECKED: usize = 4;

/// What a user searches for, such as `cus_123 type=invoice.paid`. All parts must match.
///
/// A *bare value* is a word or a quoted phrase without a field or operator. It matches where it
/// stands as whole words in a value of the body, in any case and Unicode normal form. An id, a type,
/// a header or a query parameter must be the value as a whole. A [`Filter`] rejects bare values,
/// because in a filter they are typos.
#[derive(Debug, Clone, Default)]
pub struct EventSearch {
    text: String,
    values: Vec<String>,
    /// Each of the `values`, prepared for comparing it as words.
    phrases: Vec<Phrase>,
    conditions: Vec<Term>,
    filter: Option<Filter>,
    /// For the precheck: a body that matches the filter has one word of each list.
    filter_words: Vec<Vec<Needle>>,
    mistake: Option<String>,
    whole_values: bool,
}

impl EventSearch {
    /// Reads the short form or a filter as JSON, each with or without bare values. An empty text
    /// matches every event. A term that is not a valid condition counts as a bare value.
    ///
    /// # Errors
    /// The text is too long or has `or`, or its conditions do not make a valid filter.
    pub fn parse(text: &str) -> Result<Self, FilterErrors> {
        if text.trim_start().starts_with('{') {
            return Self::parse_json(text);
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
                Term::Word(value) => {
                    search.phrases.push(Phrase::new(&value));
                    search.values.push(value);
                }
                Term::Field { .. } => search.conditions.push(term),
            }
        }

        if !search.conditions.is_empty() {
            let json = ShortForm(search.conditions.clone()).to_json()?;
            search = search.with_filter(Filter::parse(&json)?);
        }
        Ok(search)
    }

    /// Reads a filter as JSON, and the bare values that follow it.
    fn parse_json(text: &str) -> Result<Self, FilterErrors> {
        let mut json = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
        let (json, rest) = match json.next() {
            Some(Ok(_)) => text.split_at(json.byte_offset()),
            _ => (text, ""),
        };
        let filter = Filter::parse(json)?;

        let refusal = || FilterErrors::single("search", "only words can follow a filter in JSON");
        if rest.trim_start().starts_with(['{', '}', ']', ',']) {
            return Err(refusal());
        }
        let values = Self::parse(rest)?;
        if values.filter.is_some() {
            return Err(refusal());
        }

        let text = String::new();
        Ok(Self { text, ..values }.with_filter(filter))
    }

    fn with_filter(mut self, filter: Filter) -> Self {
        let requirements = filter.requirements().into_iter();
        self.filter_words = requirements
            .filter(|fields| fields.len() <= MAX_ALTERNATIVES)
            .filter_map(|fields| fields.iter().map(required_word).collect())
            .take(MAX_PRECHECKED)
            .collect();
        self.filter = Some(filter);
        self
    }

    /// Sets whether a bare value must be the whole value of a field. It is then compared as text,
    /// ignoring only case, so `Ada` doesn't match `Ada Lovelace`.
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

    /// The folded words of the bare values. An event that matches has them all among those that
    /// [`SearchableEvent::each_word`] visits.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.phrases.iter().flat_map(Phrase::words)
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

    /// Whether [`Self::decide`] may look at the body.
    pub fn needs_body(&self) -> bool {
        !self.values.is_empty() || self.tests_body()
    }

    /// Whether a condition is about the body, and so could be used to guess a credential there.
    /// Bare values don't count, because they never match a field with a credential.
    pub fn tests_body(&self) -> bool {
        self.filter.as_ref().is_some_and(Filter::needs_body)
    }

    /// Whether the event has all bare values, and what the filter makes of it.
    pub fn decide(&self, event: &SearchableEvent<'_>) -> Decision {
        // The time of the precheck would reveal whether a text is a part of a credential.
        self.decide_after(event, !event.has_credential_in_body)
    }

    /// Like [`Self::decide`]. `may_precheck` changes only the speed, and never the result.
    pub(crate) fn decide_after(&self, event: &SearchableEvent<'_>, may_precheck: bool) -> Decision {
        let mut missing: Vec<usize> = (0..self.values.len()).collect();
        // The dash in `Müller – Jürgen` is no word to look for.
        if !self.whole_values && self.words().next().is_some() {
            missing.retain(|at| !self.phrases[*at].is_punctuation());
        }
        if !missing.is_empty() {
            event.each_value_outside_body(&mut |candidate| {
                self.remove_found(&mut missing, candidate, Phrase::equals)
            });
        }

        if may_precheck && self.fails_precheck(event, &missing) {
            return Decision::Excluded;
        }
        let decision = match &self.filter {
            Some(filter) => filter.decide(event.document),
            None => Decision::Match,
        };
        if missing.is_empty() || decision == Decision::Excluded {
            return decision;
        }

        let visit =
            &mut |candidate: &str| self.remove_found(&mut missing, candidate, Phrase::stands_in);
        if self.whole_values {
            event.each_body_value(visit);
        } else {
            event.each_body_text(visit);
        }
        if missing.is_empty() {
            return decision;
        }
        let hidden = event.document.undecodable();
        hidden.map_or(Decision::Excluded, Decision::Unreadable)
    }

    /// Removes the bare values that match `candidate` from `missing`, which has their positions.
    /// Returns whether any are left.
    fn remove_found(
        &self,
        missing: &mut Vec<usize>,
        candidate: &str,
        is_found: fn(&Phrase, &str) -> bool,
    ) -> bool {
        if self.whole_values {
            missing.retain(|at| !is_same(&self.values[*at], candidate));
        } else {
            let folded = Folding::Strict.fold(candidate);
            missing.retain(|at| !is_found(&self.phrases[*at], &folded));
        }
        !missing.is_empty()
    }

    /// Whether the body certainly lacks a word that the filter or a missing bare value needs.
    fn fails_precheck(&self, event: &SearchableEvent<'_>, missing: &[usize]) -> bool {
        if missing.is_empty() && self.filter_words.is_empty() {
            return false;
        }
        let Some(text) = event.document.body_text() else {
            return false;
        };

        let decoded = event::decode_markup(&text);
        let body = Precheck::new(decoded.as_ref().map_or(&text[..], String::as_bytes));
        let of_values = missing.iter().flat_map(|at| &self.phrases[*at].needles);
        let lacks = |word: &Needle| !body.may_have(word);
        if of_values.take(MAX_ALTERNATIVES).any(lacks) {
            return true;
        }

        // In an unreadable body, a missing word decides no condition.
        let fails_filter = (self.filter_words.iter()).any(|words| words.iter().all(lacks));
        fails_filter && is_json_container(&text)
    }
}

/// Whether the text is a valid JSON object or list. That is quicker to find out than to parse it.
fn is_json_container(text: &[u8]) -> bool {
    matches!(text.trim_ascii_start().first(), Some(b'{' | b'['))
        && serde_json::from_slice::<IgnoredAny>(text).is_ok()
}

/// A folded word that a body with this field has, in the field's value or else in its name. None
/// for a field outside the body.
fn required_word(field: &RequiredField) -> Option<Needle> {
    let names = field.path.strip_prefix(&["body".to_owned()])?;
    let value = match &field.content {
        RequiredContent::Part(text) | RequiredContent::Text(text) => Some(text),
        RequiredContent::Anything | RequiredContent::Number(_) => None,
    };

    // Only ASCII is folded in the same way wherever it stands.
    let longest_word = |text: &String| {
        let words = text.split(|c: char| !c.is_ascii() || words::is_separator(c as u8));
        let longest = words.max_by_key(|word| word.len())?;
        (!longest.is_empty()).then(|| longest.to_ascii_uppercase())
    };
    let word = value
        .into_iter()
        .chain(names.last())
        .find_map(longest_word)?;
    Some(match field.content {
        RequiredContent::Part(_) => Needle::part(word),
        _ => Needle::word(word),
    })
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
