//! A parsed search, together with the terms to look up in the index for it. `shared/libs/filter` defines
//! the syntax, in which a *bare value* is one without a field, such as `cus_123`.

use super::postings::Term;
use super::terms::{bare_term, field_term, header_term, word_term};
use super::with_masked;
use hooks_core::FieldError;
use hooks_filter::{
    EventParts, EventSearch, FieldTest, Filter, Operator, SearchableEvent, ShortForm,
    Term as Condition, split_types, write_value,
};
use hooks_verify::Locations;

/// Conditions that must all match.
#[derive(Debug, Clone, Default)]
pub struct Search {
    /// Each word must be the event's id, provider id or type. A bare value can also match other
    /// fields.
    words: Vec<String>,
    /// What the user has entered in the search box.
    query: EventSearch,
    /// The condition for a pattern of event types, or a list of them.
    types: EventSearch,
    /// Every event that matches has all these terms in the index.
    terms: Vec<Term>,
    /// Every event that matches also has these terms, unless its body is indexed only in part.
    body_terms: Vec<Term>,
}

impl Search {
    /// Parses what a user typed: the short form of a filter, with or without bare values, or a
    /// filter as JSON. The error is worded for that user.
    pub fn parse(text: &str) -> Result<Self, FieldError> {
        // Drop the prefix that names the field, because a syntax error already states its position.
        let query = EventSearch::parse(text)
            .map_err(|errors| errors.to_string().trim_start_matches("search: ").to_owned())?;

        let (in_body, outside_body): (Vec<_>, Vec<_>) = query
            .conditions()
            .iter()
            .partition(|part| is_about_body(part));
        let terms = outside_body.into_iter().flat_map(condition_terms).collect();
        let bare_terms = query.values().iter().map(|value| bare_term(value));
        let body_terms = in_body
            .into_iter()
            .flat_map(condition_terms)
            .chain(bare_terms)
            .collect();

        Ok(Self {
            words: Vec::new(),
            query,
            types: EventSearch::default(),
            terms,
            body_terms,
        })
    }

    /// Parses the parameters `q` and `type`.
    pub fn from_parameters(q: Option<&str>, event_type: Option<&str>) -> Result<Self, FieldError> {
        let search = Self::parse(q.unwrap_or_default()).map_err(|error| error.within("q"))?;
        match event_type {
            Some(text) => search.with_type(text).map_err(|error| error.within("type")),
            None => Ok(search),
        }
    }

    /// Adds an event id, a provider id or an event type.
    pub fn with_word(mut self, word: &str) -> Self {
        self.words.push(word.to_owned());
        self.terms.push(word_term(word));
        self
    }

    /// Adds an event type, or patterns such as `invoice.*,charge.failed`.
    pub fn with_type(mut self, text: &str) -> Result<Self, FieldError> {
        if !text.contains(['*', ',']) || text.contains(char::is_whitespace) {
            return Ok(self.with_word(text));
        }

        self.types = Self::parse(&format!("type={text}"))?.query;
        Ok(self)
    }

    pub fn is_empty(&self) -> bool {
        self.words.is_empty() && !self.needs_event()
    }

    /// Whether the event's content is needed, so that [`Search::matches`] must decide instead of
    /// [`Search::has_words`].
    pub fn needs_event(&self) -> bool {
        !self.query.is_empty() || !self.types.is_empty()
    }

    /// Whether this search could also be a subscription's filter.
    pub fn is_filter(&self) -> bool {
        self.words.is_empty() && self.query.values().is_empty() && self.query.filter().is_some()
    }

    /// What the user has entered in the search box.
    pub fn query(&self) -> &EventSearch {
        &self.query
    }

    pub fn terms(&self) -> &[Term] {
        &self.terms
    }

    pub fn body_terms(&self) -> &[Term] {
        &self.body_terms
    }

    /// Whether [`Search::matches`] looks at the body.
    pub fn needs_body(&self) -> bool {
        self.query.needs_body()
    }

    /// Whether a condition is about the body, and so could be used to guess a credential there.
    /// Bare values don't count, because they never match a field with a credential.
    pub fn tests_body(&self) -> bool {
        let filters = [self.query.filter(), self.types.filter()];
        filters.into_iter().flatten().any(Filter::needs_body)
    }

    /// Whether every word is one of these ids and types.
    pub fn has_words(&self, ids: &[&str], event_type: Option<&str>) -> bool {
        let is_type = |word: &str| event_type.is_some_and(|types| has_type(types, word));
        self.words
            .iter()
            .all(|word| ids.contains(&word.as_str()) || is_type(word))
    }

    /// Whether the event with these ids matches. `locations` names the credentials that the search
    /// must not see.
    pub fn matches(&self, ids: &[&str], event: &EventParts<'_>, locations: &Locations) -> bool {
        if !self.has_words(ids, event.event_type) {
            return false;
        }

        let fields = locations.credential_fields();
        let is_credential = &|name: &str| fields.contains(name);
        with_masked(event, locations, |_, document| {
            let event = SearchableEvent {
                ids,
                document,
                is_credential,
            };
            self.types.matches(&event) && self.query.matches(&event)
        })
    }
}

fn is_about_body(condition: &Condition) -> bool {
    matches!(condition, Condition::Field { path, .. } if path[0] == "body")
}

/// Whether `name` is the type of an event, or one of its types if it has several.
fn has_type(event_type: &str, name: &str) -> bool {
    event_type == name || split_types(event_type).any(|one_type| one_type == name)
}

/// Writes the search `path=value`, such as `body.id=42`. None if the short form can't express it.
pub fn search_for(path: &str, value: &str) -> Option<String> {
    let text = format!("{path}={}", write_value(value));

    // Parse the text again, to be sure that it means this one condition.
    let parts = ShortForm::parse(&text).ok()?.0;
    let [
        Condition::Field {
            name,
            test: FieldTest::Compare(Operator::Equal, parsed_value),
            ..
        },
    ] = &parts[..]
    else {
        return None;
    };

    // The search box of a browser drops control characters.
    if name != path || parsed_value.text != value || text.contains(char::is_control) {
        return None;
    }
    Some(text)
}

/// The terms that every event has if it matches the condition. Only `=` and `?` can use the index.
fn condition_terms(part: &Condition) -> Vec<Term> {
    let Condition::Field { path, test, .. } = part else {
        return Vec::new();
    };
    let value = match test {
        FieldTest::Exists(true) => None,
        FieldTest::Compare(Operator::Equal, value) => Some(value.text.as_str()),
        _ => return Vec::new(),
    };

    match (path[0].as_str(), &path[1..]) {
        ("body", names) => vec![field_term(&names.join("."), value)],
        ("headers", [name]) => vec![header_term(name, value)],
        ("type", []) => value.map(word_term).into_iter().collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::events::search::{PARTIAL, event_terms};

    #[test]
    fn index_and_comparison_agree() {
        let headers = [
            (b"X-Event".to_vec(), b"push".to_vec()),
            (b"X-Raw".to_vec(), vec![0xff]),
        ];
        let body = concat!(
            r#"{"data":{"id":"evt-1","n":5,"price":1.50,"ok":true,"none":null,"#,
            r#""items":[{"id":"a"},{"id":"b"}]}}"#
        );
        let event = EventParts {
            event_type: Some("deploy"),
            method: "POST",
            target: b"/ingest/a?b=c",
            headers: &headers,
            body: body.as_bytes().to_vec().into(),
        };
        let ids = ["evt_1"];
        let locations = Locations::default();
        let terms = event_terms(&ids, &event, true, &locations);

        for (query, expected) in [
            ("data.id = evt-1", true),
            ("data.id = evt-2", false),
            ("data.n = 5", true),
            ("data.n = 5.0", true),
            ("data.n >= 5 data.n < 6", true),
            ("data.n > 5", false),
            ("data.price = 1.5", true),
            ("data.ok = true and data.none = null", true),
            ("data.items[1].id = b", true),
            ("data.items.id = b", true),
            ("data.items[].id = c", false),
            ("data.items.id != c", true),
            ("header.x-event = push", true),
            ("header.x-event = Push", false),
            ("header.x-raw?", true),
            ("data.items?", true),
            ("data.nothing?", false),
            ("!data.nothing?", true),
            ("type = deploy and method = POST and query.b = c", true),
            ("deploy", true),
            ("evt-1 1.50 b push c", true),
            ("items", false),
            ("evt_1 and data.id = evt-1", true),
            (r#"{"body": {"data": {"n": {"$lte": 5}}}}"#, true),
            (r#"{"body": {"data": {"n": "5"}}}"#, false),
        ] {
            let search = Search::parse(query).expect(query);
            assert_eq!(
                search.matches(&ids, &event, &locations),
                expected,
                "{query}"
            );

            let by_index = search
                .terms()
                .iter()
                .chain(search.body_terms())
                .all(|term| terms.contains(term));
            assert!(by_index || !expected, "the index lacks: {query}");
            assert!(
                !by_index || expected || !query.contains(" = "),
                "the index has: {query}"
            );
        }
    }

    fn terms(body: Vec<u8>) -> Vec<Term> {
        let event = EventParts {
            event_type: None,
            method: "POST",
            target: b"/",
            headers: &[],
            body: body.into(),
        };
        event_terms(&[], &event, true, &Locations::default())
    }

    #[test]
    fn only_deep_and_long_bodies_are_indexed_in_part() {
        let deep = terms(format!("{}1{}", "[".repeat(100), "]".repeat(100)).into());
        assert!(deep.len() < 10 && deep.contains(&PARTIAL));

        assert_eq!(
            terms(format!("[{}1]", "{\"a\":1},".repeat(100_000)).into()),
            [PARTIAL]
        );

        let wide = terms(format!("{:?}", (0..5_000).collect::<Vec<_>>()).into());
        assert!(wide.contains(&bare_term("4999")) && !wide.contains(&PARTIAL));
        assert_eq!(terms(b"\xff{".to_vec()).len(), 0);
    }

    #[test]
    fn bodies_with_long_or_costly_paths_are_indexed_in_part() {
        for (letters, count, is_partial) in [(140, 10, false), (140, 30_000, true), (151, 1, true)]
        {
            let body = format!(r#"{{"{}": {:?}}}"#, "é".repeat(letters), vec![0; count]);

            assert_eq!(terms(body.into()).contains(&PARTIAL), is_partial);
        }
    }

    #[test]
    fn value_is_written_as_the_search_that_finds_it() {
        for (path, value, search) in [
            ("body.data.id", "ch_18", Some("body.data.id=ch_18")),
            (
                "body.items.name",
                "a and b",
                Some("body.items.name=\"a and b\""),
            ),
            ("body.a", "", Some("body.a=\"\"")),
            ("body.a", "'x", Some("body.a=\"'x\"")),
            ("body.a", "x=y", Some("body.a=x=y")),
            ("body.a", "5\"", Some("body.a=\"5\\\"\"")),
            ("body.\"a b\"", "1", Some("body.\"a b\"=1")),
            ("headers.x-event", "push", Some("headers.x-event=push")),
            ("body.a b", "1", None),
            ("body.a", "1\n2", None),
        ] {
            assert_eq!(search_for(path, value).as_deref(), search, "{path} {value}");
        }
    }

    #[test]
    fn invalid_searches_are_rejected() {
        for bad in ["a=1 or b=2", r#"{"a": 1}"#, &"x".repeat(9_000)] {
            assert!(Search::parse(bad).is_err(), "{bad}");
        }
    }
}
