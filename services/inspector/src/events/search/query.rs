//! A parsed search, together with the terms to look up in the index for it. `shared/libs/filter` defines
//! the syntax, in which a *bare value* is one without a field, such as `cus_123`.

use super::postings::Term;
use super::terms::{
    UNDECODABLE_BODY, UNKNOWN_TYPE, UNREADABLE_BODY, bare_term, field_term, header_term, key_term,
    word_term,
};
use crate::events::store::index::Table;
use hooks_core::FieldError;
use hooks_core::event::search::with_searchable;
use hooks_filter::{
    Ambiguity, Decision, EventParts, EventSearch, FieldTest, Filter, Operator, RequiredContent,
    RequiredField, ShortForm, Term as Condition, split_types, write_value,
};
use hooks_verify::Locations;

/// The most clauses that are looked up, because each makes a search read more of the index.
const MAX_CLAUSES: usize = 16;

/// Terms in one table of the index, of which every matching event has at least one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TermClause {
    pub table: Table,
    pub terms: Vec<Term>,
    /// Whether an event may also match without them, if its body is indexed only in part.
    pub may_be_in_body: bool,
}

/// Conditions that must all match.
#[derive(Debug, Clone, Default)]
pub struct Search {
    /// Each key must be the event's id, provider id or type.
    keys: Vec<String>,
    /// What the user has entered in the search box.
    query: EventSearch,
    /// The condition for a pattern of event types, or a list of them.
    types: EventSearch,
    clauses: Vec<TermClause>,
    /// Whether the index may rule out the events on which the conditions can't decide.
    skips_unreadable: bool,
    /// The meanings of the conditions, if an event must match in both.
    ambiguity: Option<Ambiguity>,
}

/// What a search makes of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Judgement {
    Match,
    /// It matches only because it lacks a negated field. See [`Search::refusing_ambiguity`].
    Ambiguous,
    /// It may match, but a condition cannot read its body.
    Unreadable,
    Excluded,
}

impl Search {
    /// Parses what a user typed: the short form of a filter, with or without bare values, or a
    /// filter as JSON. The error is worded for that user.
    pub fn parse(text: &str) -> Result<Self, FieldError> {
        // Drop the prefix that names the field, because a syntax error already states its position.
        let query = EventSearch::parse(text)
            .map_err(|errors| errors.to_string().trim_start_matches("search: ").to_owned())?;

        let search = Self {
            query,
            ..Self::default()
        };
        Ok(search.with_clauses())
    }

    /// Sets whether a bare value must be the whole value of a field, instead of words in it.
    pub fn with_whole_values(mut self, whole_values: bool) -> Self {
        self.query = self.query.with_whole_values(whole_values);
        self.with_clauses()
    }

    /// For erasures and replays: makes a selection fail if an event would belong to it only because
    /// it lacks a negated field.
    pub fn refusing_ambiguity(mut self) -> Self {
        self.ambiguity = Ambiguity::of_search(&self.query);
        self
    }

    /// The meanings of the conditions, if the search refuses to choose.
    pub fn ambiguity(&self) -> Option<&Ambiguity> {
        self.ambiguity.as_ref()
    }

    /// The same search, which no longer looks for events on which it can't decide.
    pub fn skipping_unreadable(mut self) -> Self {
        self.skips_unreadable = true;
        self.with_clauses()
    }

    /// Whether the search looks for events on which it can't decide, to name them.
    pub fn finds_unreadable(&self) -> bool {
        !self.skips_unreadable && !self.query.is_empty()
    }

    /// Derives `clauses` from the other fields.
    fn with_clauses(mut self) -> Self {
        let undecodable = self.finds_unreadable().then_some(UNDECODABLE_BODY);
        let one = |table, term, may_be_in_body: bool| TermClause {
            table,
            terms: (undecodable.filter(|_| may_be_in_body).into_iter())
                .chain([term])
                .collect(),
            may_be_in_body,
        };

        let keys = self.keys.iter();
        let mut clauses = Vec::from_iter(keys.map(|key| one(Table::Values, key_term(key), false)));
        if self.query.wants_whole_values() {
            let values = self.query.values().iter();
            clauses.extend(values.map(|value| one(Table::Values, bare_term(value), true)));
        } else {
            let words = self.query.words();
            clauses.extend(words.map(|word| one(Table::Words, word_term(word), true)));
        }

        for (search, finds_unreadable) in
            [(&self.query, self.finds_unreadable()), (&self.types, false)]
        {
            let requirements = search
                .filter()
                .map(Filter::requirements)
                .unwrap_or_default();
            let of_fields = |fields: &Vec<RequiredField>| field_clause(fields, finds_unreadable);
            clauses.extend(requirements.iter().filter_map(of_fields));
        }

        clauses.truncate(MAX_CLAUSES);
        self.clauses = clauses;
        self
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
    pub fn with_key(mut self, key: &str) -> Self {
        self.keys.push(key.to_owned());
        self.with_clauses()
    }

    /// Adds an event type, or patterns such as `invoice.*,charge.failed`.
    pub fn with_type(mut self, text: &str) -> Result<Self, FieldError> {
        if !text.contains(['*', ',']) || text.contains(char::is_whitespace) {
            return Ok(self.with_key(text));
        }

        self.types = Self::parse(&format!("type={text}"))?.query;
        Ok(self.with_clauses())
    }

    pub fn is_empty(&self) -> bool {
        self.keys.is_empty() && !self.needs_event()
    }

    /// Whether the event's content is needed, so that [`Search::judge`] must decide instead of
    /// [`Search::has_keys`].
    pub fn needs_event(&self) -> bool {
        !self.query.is_empty() || !self.types.is_empty()
    }

    /// Whether this search could also be a subscription's filter.
    pub fn is_filter(&self) -> bool {
        self.keys.is_empty() && self.query.values().is_empty() && self.query.filter().is_some()
    }

    /// What the user has entered in the search box.
    pub fn query(&self) -> &EventSearch {
        &self.query
    }

    /// What the index must have for an event to match.
    pub fn clauses(&self) -> &[TermClause] {
        &self.clauses
    }

    /// Whether [`Search::judge`] looks at the body of an event with this type. A missing type may
    /// be in a broken body.
    pub fn needs_body(&self, event_type: Option<&str>) -> bool {
        let needs_type = self.query.filter().is_some_and(Filter::needs_type);
        self.query.needs_body() || (needs_type && event_type.is_none())
    }

    /// Whether every key is one of these ids and types.
    pub fn has_keys(&self, ids: &[&str], event_type: Option<&str>) -> bool {
        let is_type = |key: &str| event_type.is_some_and(|types| has_type(types, key));
        self.keys
            .iter()
            .all(|key| ids.contains(&key.as_str()) || is_type(key))
    }

    /// Applies the search to the event with these ids. `locations` names the credentials that the
    /// search must not see.
    pub fn judge(&self, ids: &[&str], event: &EventParts<'_>, locations: &Locations) -> Judgement {
        if !self.has_keys(ids, event.event_type) {
            return Judgement::Excluded;
        }
        if !self.needs_event() {
            return Judgement::Match;
        }

        with_searchable(ids, event, locations, |event, _| {
            if !self.types.decide(event).is_match() {
                return Judgement::Excluded;
            }
            let concerns = |ambiguity: &Ambiguity| ambiguity.concerns(event.document);
            match self.query.decide(event) {
                Decision::Match if self.ambiguity().is_some_and(concerns) => Judgement::Ambiguous,
                Decision::Match => Judgement::Match,
                Decision::Unreadable(_) => Judgement::Unreadable,
                Decision::Excluded => Judgement::Excluded,
            }
        })
    }
}

/// The clause for an event that has one of these fields. None if the index doesn't know them all.
fn field_clause(fields: &[RequiredField], finds_unreadable: bool) -> Option<TermClause> {
    let is_about = |member: &str| fields.iter().any(|field| field.path[0] == member);

    let mut terms: Vec<Term> = fields.iter().map(required_term).collect::<Option<_>>()?;
    for (member, mark) in [("body", UNREADABLE_BODY), ("type", UNKNOWN_TYPE)] {
        terms.extend((finds_unreadable && is_about(member)).then_some(mark));
    }
    Some(TermClause {
        table: Table::Values,
        terms,
        may_be_in_body: is_about("body"),
    })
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

/// A term that every event with this field has. None if the index doesn't know such fields.
fn required_term(field: &RequiredField) -> Option<Term> {
    let value = match &field.content {
        RequiredContent::Text(text) | RequiredContent::Number(text) => Some(text.as_str()),
        RequiredContent::Anything | RequiredContent::Part(_) => None,
    };

    let (root, names) = field.path.split_first()?;
    match (root.as_str(), names) {
        // The index's paths leave out an empty first name.
        ("body", [first, ..]) if first.is_empty() => None,
        ("body", names) => Some(field_term(&names.join("."), value)),
        ("headers", [name]) => Some(header_term(name, value)),
        ("type", []) => value.map(key_term),
        _ => None,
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
            r#""items":[{"id":"a"},{"id":"b"}],"name":"J\u00fcrgen Müller"}}"#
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
        let terms = event_terms(&Table::ALL, &ids, &event, true, &locations);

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
            ("MÜLLER jürgen", true),
            ("data.id = evt-0,evt-1", true),
            ("data.id = evt-0,evt-2", false),
            (
                r#"{"$or": [{"type": "a"}, {"body": {"data": {"price": 15e-1}}}]}"#,
                true,
            ),
            ("evt_1 and data.id = evt-1", true),
            (r#"{"body": {"data": {"n": {"$lte": 5}}}}"#, true),
            (r#"{"body": {"data": {"n": "5"}}}"#, false),
        ] {
            let search = Search::parse(query).expect(query);
            assert_eq!(
                search.judge(&ids, &event, &locations) == Judgement::Match,
                expected,
                "{query}"
            );

            let by_index = search.clauses().iter().all(|clause| {
                let stored = &terms[usize::from(clause.table == Table::Words)];
                clause.terms.iter().any(|term| stored.contains(term))
            });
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
        event_terms(&[Table::Values], &[], &event, true, &Locations::default()).concat()
    }

    #[test]
    fn only_deep_and_long_bodies_are_indexed_in_part() {
        let deep = terms(format!("{}1{}", "[".repeat(100), "]".repeat(100)).into());
        assert!(deep.len() < 10 && deep.contains(&PARTIAL));

        assert_eq!(
            terms(format!("[{}1]", "{\"a\":1},".repeat(100_000)).into()),
            [PARTIAL, UNKNOWN_TYPE]
        );

        let wide = terms(format!("{:?}", (0..5_000).collect::<Vec<_>>()).into());
        assert!(wide.contains(&bare_term("4999")) && !wide.contains(&PARTIAL));
        assert_eq!(terms(b"\xff{".to_vec()), [UNREADABLE_BODY]);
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
