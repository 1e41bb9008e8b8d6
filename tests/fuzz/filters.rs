//! Applies random filters to random events.

use crate::bodies;
use crate::random::Random;
use hooks_filter::{Document, EventParts, Filter, ShortForm};
use serde_json::{Value, json};

const OPERATORS: [&str; 15] = [
    "$eq",
    "$neq",
    "$gt",
    "$gte",
    "$lt",
    "$lte",
    "$in",
    "$nin",
    "$startsWith",
    "$endsWith",
    "$exist",
    "$or",
    "$and",
    "$not",
    "$ref",
];

/// A JSON value matches itself as a filter, in whatever way it is written, and does not match the
/// negation.
pub fn run(random: &mut Random) {
    let value = bodies::json_value(random, 5);
    let text = if random.one_in(2) {
        value.to_string()
    } else {
        format!("{value:#}")
    };
    let document = Document::json(text.clone()).expect("valid JSON");

    // Names such as `$x` and large values are not valid in filters.
    if let Ok(filter) = Filter::for_json(&value.to_string()) {
        assert!(filter.matches(&document), "{filter} does not match itself");
        assert_eq!(filter.explain(&document), None);

        let not = Filter::for_json(&json!({"$not": value}).to_string());
        assert!(
            not.is_err() || not.is_ok_and(|not| !not.matches(&document)),
            "{value} matches its negation"
        );
    }

    any_event(random);
}

/// Nothing panics, and an event has a reason for its exclusion exactly if the filter does not
/// match.
fn any_event(random: &mut Random) {
    let types = [
        "application/json",
        "application/x-www-form-urlencoded",
        "text/plain",
    ];
    let content_type = random.pick(&types).as_bytes().to_vec();
    let headers = [
        (b"Content-Type".to_vec(), content_type),
        (random.bytes(8), random.bytes(8)),
    ];
    let target = random.bytes(20);
    let body = body(random);
    let event = EventParts {
        event_type: None,
        method: "POST",
        target: &target,
        headers: &headers,
        body: body.into(),
    };
    let document = Document::event(&event);

    let mut filter = json!({"body": condition(random, 4)})
        .to_string()
        .into_bytes();
    if random.one_in(8) {
        random.mutate(&mut filter);
    }
    let filter = String::from_utf8_lossy(&filter).into_owned();

    for filter in [Filter::read(&filter), Filter::read(&random.text(40))]
        .into_iter()
        .flatten()
    {
        assert_eq!(
            filter.decide(&document).is_match(),
            filter.explain(&document).is_none(),
            "{filter}"
        );
        assert_eq!(Filter::parse(filter.as_str()).as_ref(), Ok(&filter));
    }

    let _ = ShortForm::parse(&random.text(40));
}

/// Returns a random body. Some are nested 10,000 levels deep, and a few have 25 MB.
fn body(random: &mut Random) -> Vec<u8> {
    let (before, after) = match random.below(1_000) {
        0 => (
            format!(r#"{{"a":"{}","b":"#, "x".repeat(25_000_000)),
            "}".to_owned(),
        ),
        1..10 => ("[".repeat(10_000), "]".repeat(10_000)),
        10..20 => (r#"{"a":["#.repeat(5_000), "]}".repeat(5_000)),
        _ => return bodies::any(random),
    };
    [before.into_bytes(), bodies::any(random), after.into_bytes()].concat()
}

fn condition(random: &mut Random, depth: usize) -> Value {
    if depth == 0 || random.one_in(3) {
        return bodies::json_value(random, 1);
    }

    let operator = *random.pick(&OPERATORS);
    let operand = match operator {
        "$or" | "$and" => (0..random.below(3))
            .map(|_| condition(random, depth - 1))
            .collect(),
        "$exist" => json!(random.one_in(2)),
        "$not" => condition(random, depth - 1),
        _ => bodies::json_value(random, 1),
    };

    match random.below(3) {
        0 => json!({operator: operand, "a": condition(random, depth - 1)}),
        1 => json!({"b": {operator: operand}}),
        _ => json!({operator: operand}),
    }
}
