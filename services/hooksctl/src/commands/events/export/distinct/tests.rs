use super::rule::*;
use hooks_filter::BodyFormat;
use serde_json::{Value, json};

/// Numbers pairs of a type and a body from 1, and chooses among them.
fn choose(events: impl IntoIterator<Item = (usize, String)>) -> Distinct {
    let format = BodyFormat::from_headers(&[]);
    let mut chooser = Chooser::default();
    for (sequence, (event_type, body)) in (1..).zip(events) {
        chooser.add(
            sequence,
            Some(event_type.to_string()),
            &format,
            &body.into(),
        );
    }
    chooser.finish()
}

/// The numbers that are kept of these bodies of one type.
fn kept(bodies: impl IntoIterator<Item = impl ToString>) -> Vec<i64> {
    let distinct = choose(bodies.into_iter().map(|body| (0, body.to_string())));
    assert_eq!(distinct.limits_reached, [].into());
    distinct.events.into_keys().collect()
}

fn object_with(fields: usize) -> String {
    Value::from_iter((0..fields).map(|n| (n.to_string(), 1))).to_string()
}

#[test]
fn only_the_first_value_of_each_kind_is_kept() {
    let pairs = [
        ["null", "null"],
        ["true", "true"],
        ["false", "false"],
        ["0", "12345678901234567890123"],
        ["1.0", "1e3"],
        ["-1", "-0.5"],
        [r#""""#, r#""""#],
        [r#""null""#, r#""1""#],
        [r#""é""#, r#""\uffff""#],
        [r#""\ud83d\ude00""#, r#""é😀""#],
        ["{}", "{ }"],
        [r#"{"a":1}"#, r#"{"a":2}"#],
        ["[]", "[ ]"],
        ["[1]", "[2]"],
        ["[1,2]", "[1,2,3]"],
    ];
    let bodies = pairs
        .as_flattened()
        .iter()
        .map(|value| format!(r#"{{"v":{value}}}"#));

    assert_eq!(kept(bodies), Vec::from_iter((1..30).step_by(2)));
}

#[test]
fn missing_field_counts_only_if_its_object_has_always_had_it() {
    let bodies = [
        r#"{"a":1,"b":1,"c":1}"#,
        r#"{"a":1,"b":1,"c":1,"late":1}"#,
        r#"{"c":1,"b":1,"a":1}"#,
        r#"{"a":1,"b":1}"#,
        r#"{"a":1,"b":1}"#,
        r#"{"a":1,"a":1,"c":1,"late":1}"#,
        r#"{"a":1}"#,
    ];
    assert_eq!(kept(bodies), [1, 2, 4, 6]);
}

#[test]
fn positions_in_lists_do_not_count() {
    let bodies = [
        r#"[{"a":1,"b":1},null]"#,
        r#"[null,null,{"a":1,"b":1}]"#,
        r#"[{"a":1,"b":1},{"a":1}]"#,
    ];
    assert_eq!(kept(bodies), [1, 3]);
}

#[test]
fn map_with_ever_new_keys_gives_twenty_events_and_hides_no_other_field() {
    let body = |n| json!({"stock": {format!("sku_{n}"): {"count": n}}, "is_last": n == 5_000});

    assert_eq!(
        kept((1..=5_000).map(body)),
        Vec::from_iter((1..=20).chain([5_000]))
    );
}

#[test]
fn all_of_35_currencies_are_kept_although_most_occur_once() {
    let body = |n| {
        let currency = if n % 100 == 0 { n / 100 } else { 0 };
        json!({"id": format!("ch_{n}"), "lines": [{"currency": format!("c{currency}")}]})
    };

    assert_eq!(
        kept((0..3_500).map(body)),
        Vec::from_iter((1..3_500).step_by(100))
    );
}

#[test]
fn choice_has_at_most_50_short_words_that_occur_ten_times_on_average() {
    let count = |events: usize, words: usize, prefix: &str| {
        kept((0..events).map(|n| json!([format!("{prefix}{}", n % words)]))).len()
    };

    assert_eq!(count(500, 50, "a_b.c-"), 50);
    assert_eq!(count(499, 50, ""), 1);
    assert_eq!(count(5_000, 51, ""), 1);
    assert_eq!(count(100, 2, &"é".repeat(39)), 2);
    assert_eq!(count(100, 2, &"a".repeat(40)), 1);
    assert_eq!(count(100, 2, "two words"), 1);
}

#[test]
fn each_type_keeps_one_empty_and_one_unreadable_body() {
    let events = [(1, ""), (1, "<a/>"), (1, "{"), (1, ""), (2, "<a/>")];
    let distinct = choose(events.map(|(event_type, body)| (event_type, body.to_owned())));

    assert_eq!(Vec::from_iter(distinct.events.into_keys()), [1, 2, 5]);
    assert_eq!(distinct.unreadable_events, 3);
}

#[test]
fn known_types_are_still_compared_after_too_many_types() {
    let types = (0..MAX_TYPES + 5).map(|n| (n, "{}".to_owned()));
    let distinct = choose(types.chain([(0, "[]".to_owned())]));

    assert_eq!(distinct.events.len(), MAX_TYPES + 1);
    assert_eq!(distinct.limits_reached, [(Limit::Types, 1_001)].into());
}

#[test]
fn fields_are_limited_for_each_type_and_for_the_source() {
    let body = object_with(MAX_FIELDS_PER_TYPE + 1);
    let distinct = choose((0..25).map(|n| (n, body.clone())));

    let expected = [(Limit::FieldsPerType, 1), (Limit::FieldsPerSource, 21)];
    assert_eq!(distinct.limits_reached, expected.into());
    assert_eq!(distinct.events.len(), 25);
}

#[test]
fn deep_nesting_and_long_names_reach_the_limit_for_paths() {
    let depth = 100_000;
    for body in [
        "[".repeat(depth) + &"]".repeat(depth),
        r#"{"":"#.repeat(depth) + "1" + &"}".repeat(depth),
        json!({"a".repeat(1_000): 1}).to_string(),
    ] {
        assert_eq!(
            choose([(0, body)]).limits_reached,
            [(Limit::PathLength, 1)].into()
        );
    }
}
