//! Compares the matcher, the search index and the scan with a plain reference, on random events and
//! filters in the short form. The reference follows docs/guides/filter.md, and shares no code
//! with them.

use super::{Judgement, Search, event_terms};
use crate::events::store::index::Table;
use hooks_filter::{Ambiguity, Decision, Document, DocumentIndex, EventParts, Filter};
use hooks_verify::Locations;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

/// Fields of the body that share no object below the top, and then two other parts of the request.
const FIELDS: [&str; 5] = ["a", "b.c", "d.e.f", "headers.x-n", "type"];
const OPERATORS: [&str; 11] = ["=", "!=", "<", "<=", ">", ">=", "^=", "$=", "*=", "?", "!?"];
const TEXTS: [&str; 12] = [
    "7",
    "007",
    "7.0",
    "20.00",
    "1500.00",
    "-3",
    "x",
    "xy",
    "yx",
    "true",
    "ü",
    "2026-01-02",
];

#[derive(Debug, Clone)]
struct Condition {
    field: &'static str,
    operator: &'static str,
    /// One value if it is quoted or a bound, and otherwise a list.
    values: Vec<&'static str>,
    is_quoted: bool,
}

#[derive(Debug, Clone)]
struct Event {
    event_type: Option<&'static str>,
    header: Option<&'static str>,
    /// An object, a batch of objects, or a string that stands for an unreadable body.
    body: Value,
}

// The reference.

/// Yes, no, or None for undecided.
fn reference(conditions: &[Condition], event: &Event) -> Option<bool> {
    let on_item = |item: &Value| {
        let answers: Vec<_> = conditions
            .iter()
            .map(|one| holds(one, event, item))
            .collect();
        if answers.contains(&Some(false)) {
            return Some(false);
        }
        answers.iter().all(Option::is_some).then_some(true)
    };

    match &event.body {
        Value::Array(items) => Some(items.iter().any(|item| on_item(item) == Some(true))),
        body => on_item(body),
    }
}

fn holds(condition: &Condition, event: &Event, body: &Value) -> Option<bool> {
    let is_broken = body.as_str().is_some_and(|text| text.starts_with('{'));
    let values = match condition.field {
        "type" if is_broken && event.event_type.is_none() && condition.operator != "!?" => {
            return None;
        }
        "type" => Vec::from_iter(event.event_type.map(Value::from)),
        "headers.x-n" => Vec::from_iter(event.header.map(Value::from)),
        _ if body.is_string() => return None,
        path => values_at(body, &Vec::from_iter(path.split('.'))),
    };

    let any = |operator| {
        values
            .iter()
            .any(|value| passes(value, operator, condition))
    };
    Some(match condition.operator {
        "?" => !values.is_empty(),
        "!?" => values.is_empty(),
        "!=" => !any("="),
        operator => any(operator),
    })
}

/// The values at a path. A list stands for itself and for its elements.
fn values_at(value: &Value, path: &[&str]) -> Vec<Value> {
    let mut values = match path {
        [] => vec![value.clone()],
        [name, rest @ ..] => value
            .get(name)
            .map_or(Vec::new(), |inner| values_at(inner, rest)),
    };
    for element in value.as_array().into_iter().flatten() {
        values.extend(values_at(element, path));
    }
    values
}

fn passes(value: &Value, operator: &str, condition: &Condition) -> bool {
    condition.values.iter().any(|operand| {
        let text = value.as_str();
        let literal = serde_json::from_str::<Value>(operand)
            .ok()
            .filter(|_| !condition.is_quoted);
        let bound = operand.parse::<f64>().ok().filter(|_| !condition.is_quoted);
        let order = match bound {
            Some(bound) => {
                (value.as_f64().or_else(|| text?.parse().ok())).map(|n| n.total_cmp(&bound))
            }
            None => text.map(|text| text.cmp(operand)),
        };

        match operator {
            "=" if value.is_number() => literal.and_then(|it| it.as_f64()) == value.as_f64(),
            "=" => text == Some(operand) || literal.as_ref() == Some(value),
            "<" => order.is_some_and(|order| order.is_lt()),
            "<=" => order.is_some_and(|order| order.is_le()),
            ">" => order.is_some_and(|order| order.is_gt()),
            ">=" => order.is_some_and(|order| order.is_ge()),
            "^=" => text.is_some_and(|text| text.starts_with(operand)),
            "$=" => text.is_some_and(|text| text.ends_with(operand)),
            _ => text.is_some_and(|text| text.contains(operand)),
        }
    })
}

// Random filters and events.

fn condition(field: &'static str) -> impl Strategy<Value = Condition> {
    let values = prop::collection::vec(select(&TEXTS[..]), 1..3);
    (select(&OPERATORS[..]), values, prop::bool::weighted(0.2)).prop_map(
        move |(operator, mut values, is_quoted)| {
            if is_quoted || operator.starts_with(['<', '>']) {
                values.truncate(1);
            }
            Condition {
                field,
                operator,
                values,
                is_quoted,
            }
        },
    )
}

fn conditions() -> impl Strategy<Value = Vec<Condition>> {
    prop::sample::subsequence(&FIELDS[..], 1..3)
        .prop_flat_map(|fields| Vec::from_iter(fields.into_iter().map(condition)))
}

fn write(conditions: &[Condition]) -> String {
    let write = |Condition {
                     field,
                     operator,
                     values,
                     is_quoted,
                 }: &Condition| match *operator {
        "?" => format!("{field}?"),
        "!?" => format!("!{field}?"),
        _ if *is_quoted => format!("{field}{operator}\"{}\"", values[0]),
        _ => format!("{field}{operator}{}", values.join(",")),
    };
    Vec::from_iter(conditions.iter().map(write)).join(" ")
}

/// A value at this path, or a list of them, or something else, or nothing.
fn object_with(path: &'static [&'static str]) -> BoxedStrategy<Value> {
    let others = [
        json!(7),
        json!(20.5),
        json!(-3),
        json!(true),
        json!(null),
        json!({}),
    ];
    let scalar = prop_oneof![
        select(&TEXTS[..]).prop_map(Value::from),
        select(others.to_vec())
    ];
    let one = match path {
        [] => scalar.boxed(),
        [name, rest @ ..] => {
            prop_oneof![5 => object_with(rest).prop_map(move |inner| json!({*name: inner})), 1 => scalar].boxed()
        }
    };
    prop_oneof![3 => one.clone(), 1 => prop::collection::vec(one, 0..3).prop_map(Value::from)]
        .boxed()
}

fn event() -> impl Strategy<Value = Event> {
    let member = |path| prop::option::weighted(0.8, object_with(path));
    let object = (member(&[]), member(&["c"]), member(&["e", "f"])).prop_map(|(a, b, d)| {
        let members = [("a", a), ("b", b), ("d", d)].into_iter();
        Value::from_iter(members.filter_map(|(name, value)| Some((name, value?))))
    });
    let body = prop_oneof![
        6 => object.clone(),
        2 => prop::collection::vec(object, 1..4).prop_map(Value::from),
        1 => select(vec![json!("<a>7</a>"), json!(r#"{"a": NaN}"#)]),
    ];
    let text = || prop::option::of(select(&TEXTS[..]));
    (text(), text(), body).prop_map(|(event_type, header, body)| Event {
        event_type,
        header,
        body,
    })
}

fn answer(decision: Decision) -> Option<bool> {
    (!decision.is_unreadable()).then_some(decision.is_match())
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 3000,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn matcher_index_and_scan_agree_with_the_reference(conditions in conditions(), event in event()) {
        let text = write(&conditions);
        let expected = reference(&conditions, &event);
        let headers = Vec::from_iter(event.header.map(|value| ("X-N".into(), value.into())));
        let parts = EventParts {
            event_type: event.event_type,
            method: "POST",
            target: b"/",
            headers: &headers,
            body: event.body.as_str().map_or(event.body.to_string(), str::to_owned).into(),
        };
        let decide = |text: &str| answer(Filter::read(text).expect(text).decide(&Document::event(&parts)));

        // Subscriptions and streams, and the index with which workers skip events.
        prop_assert_eq!(decide(&text), expected, "{}", text);
        let filter = Filter::read(&text).expect("a filter");
        let document = Document::event(&parts);
        let candidates = DocumentIndex::default().candidates(&filter, [&document].into_iter());
        prop_assert!(expected == Some(false) || candidates == [0], "{}", text);

        // What `forward` asks the server for.
        let widened = filter.or_unreadable().expect("a filter");
        prop_assert!(expected == Some(false) || widened.matches(&document), "{}", text);

        // The scan, and the search index.
        let search = Search::parse(&text).expect("a search");
        let judgement = search.judge(&[], &parts, &Locations::default());
        let scanned = (judgement != Judgement::Unreadable).then_some(judgement == Judgement::Match);
        prop_assert_eq!(scanned, expected, "{}", text);
        let terms = event_terms(&[Table::Values], &[], &parts, true, &Locations::default()).concat();
        let is_candidate = (search.clauses().iter())
            .all(|clause| clause.terms.iter().any(|term| terms.contains(term)));
        prop_assert!(expected == Some(false) || is_candidate, "{}", text);

        // An erasure or a replay reaches no event that it didn't reach when negations needed the field.
        if let Some(ambiguity) = Ambiguity::of_filter(&filter) {
            let judgement = search.refusing_ambiguity().judge(&[], &parts, &Locations::default());
            prop_assert!(judgement != Judgement::Match || ambiguity.narrow().matches(&document));
        }

        // `!=` is the opposite of `=`, except in a batch, in which each item can meet one of them.
        if !event.body.is_array() {
            let with = |operator| decide(&write(&[Condition { operator, ..conditions[0].clone() }]));
            prop_assert_eq!(with("!="), with("=").map(|matches| !matches), "{}", text);
        }
    }
}
