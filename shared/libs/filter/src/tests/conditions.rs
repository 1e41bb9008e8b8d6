//! What the vectors do not cover: lists of lists, missing members, numbers, and `$or`, `$and`,
//! `$not` at every level.

use super::matches;

/// Checks cases that consist of a document, a filter, and whether the filter matches.
#[track_caller]
fn check(cases: &[(&str, &str, bool)]) {
    for (document, filter, expected) in cases {
        assert_eq!(matches(document, filter), *expected, "{document} {filter}");
    }
}

#[test]
fn missing_members_match_only_a_condition_that_asks_for_them() {
    let document = r#"{"b": null}"#;

    check(&[
        (document, r#"{"a": {"$exist": false}}"#, true),
        (document, r#"{"a": {"$not": {"$exist": true}}}"#, false),
        (document, r#"{"a": {"$not": {"$exist": false}}}"#, false),
        (document, r#"{"a": {"$or": [{"$exist": false}, 5]}}"#, true),
        (document, r#"{"a": {"$or": [{"$exist": true}, 5]}}"#, false),
        (
            document,
            r#"{"a": {"$and": [{"$exist": false}, 5]}}"#,
            false,
        ),
        (document, r#"{"a": {"$and": [{"$exist": false}]}}"#, true),
        (document, r#"{"a": {"$and": []}}"#, false),
        (document, r#"{"a": {"$not": 1}}"#, false),
        (document, r#"{"a": {"$not": {"$not": 1}}}"#, false),
        (document, r#"{"a": {"$nin": [1]}}"#, false),
        (document, r#"{"a": {"$nin": "x"}}"#, false),
        (document, r#"{"a": {}}"#, false),
        (document, r#"{"a": []}"#, false),
        (document, r#"{"a": {"b": {"$exist": false}}}"#, false),
        (document, r#"{"$not": {"a": {"b": 1}}}"#, true),
        (document, r#"{"$not": {"a": {"$neq": 1}}}"#, true),
        (document, r#"{"b": {"$exist": false}}"#, false),
        (document, r#"{"b": {"$neq": 1}}"#, true),
        (document, r#"{"b": {"c": {"$exist": false}}}"#, false),
    ]);
}

#[test]
fn objects_and_empty_values() {
    check(&[
        ("{}", "{}", true),
        (r#"{"a": 1}"#, "{}", true),
        ("[]", "{}", false),
        ("[1, null]", "{}", false),
        ("[1, {}]", "{}", true),
        ("null", "{}", false),
        (r#"{"a": []}"#, r#"{"a": []}"#, true),
        (r#"{"a": [1]}"#, r#"{"a": []}"#, true),
        (r#"{"a": {}}"#, r#"{"a": []}"#, false),
        (r#"{"a": "x"}"#, r#"{"a": ["x"]}"#, false),
        (r#"{"a": {"b": 1}}"#, r#"{"a": 1}"#, false),
        (r#"{"a": ""}"#, r#"{"a": ""}"#, true),
        (r#"{"a": ""}"#, r#"{"a": null}"#, false),
        (r#"{"a": 0}"#, r#"{"a": false}"#, false),
        (r#"{"a": 1, "a": 2}"#, r#"{"a": 2}"#, true),
        (r#"{"a": 1, "a": 2}"#, r#"{"a": 1}"#, false),
        (r#"{"": {"": 1}}"#, r#"{"": {"": 1}}"#, true),
        ("5", "5.0", true),
        (
            r#"{"a": {"b": 1, "c": [2]}}"#,
            r#"{"a": {"$eq": {"c": [2], "b": 1.0}}}"#,
            true,
        ),
        (
            r#"{"a": {"b": 1, "c": [2]}}"#,
            r#"{"a": {"$eq": {"b": 1}}}"#,
            false,
        ),
        (r#"{"a": {"b": 1}}"#, r#"{"a": {"$neq": {"b": 2}}}"#, true),
        (r#"{"a": [1, 2]}"#, r#"{"a": {"$eq": [1, 2]}}"#, true),
        (r#"{"a": [1, 2]}"#, r#"{"a": {"$eq": [2, 1]}}"#, false),
        (r#"{"a": [1, 2]}"#, r#"{"a": {"$eq": [1]}}"#, false),
        (r#"{"a": [[1], 2]}"#, r#"{"a": {"$eq": [1]}}"#, true),
    ]);
}

#[test]
fn conditions_ask_the_elements_of_lists() {
    let items = r#"{"items": [{"sku": "A", "price": 1}, {"sku": "B", "price": 9}]}"#;

    check(&[
        (items, r#"{"items": {"sku": "A", "price": 9}}"#, false),
        (items, r#"{"items": [{"sku": "A"}, {"price": 9}]}"#, true),
        (
            items,
            r#"{"items": {"price": {"$gt": 5}, "$not": {"sku": "A"}}}"#,
            true,
        ),
        (
            items,
            r#"{"items": {"price": {"$lt": 5}, "$not": {"sku": "A"}}}"#,
            false,
        ),
        (
            items,
            r#"{"items": {"price": 9, "$or": [{"sku": "A"}, {"sku": "C"}]}}"#,
            false,
        ),
        (items, r#"{"items": {"$not": {"sku": "A"}}}"#, false),
        (items, r#"{"items": {"$not": {"sku": "C"}}}"#, true),
        (
            items,
            r#"{"items": {"$and": [{"sku": "A"}, {"price": 9}]}}"#,
            true,
        ),
        (r#"{"a": [1, 9]}"#, r#"{"a": {"$gt": 2, "$lt": 8}}"#, false),
        (
            r#"{"a": [1, 5, 9]}"#,
            r#"{"a": {"$gt": 2, "$lt": 8}}"#,
            true,
        ),
        (
            r#"{"a": ["x", "y"]}"#,
            r#"{"a": {"$in": ["x"], "$neq": "y"}}"#,
            false,
        ),
        (r#"{"a": ["x", "y"]}"#, r#"{"a": {"$not": "y"}}"#, false),
        (
            r#"{"a": ["x", "y"]}"#,
            r#"{"a": {"$and": ["x", "y"]}}"#,
            true,
        ),
        (
            r#"{"a": ["x", "y"]}"#,
            r#"{"a": {"$not": {"$and": ["x", "z"]}}}"#,
            true,
        ),
        (r#"{"a": ["xyz"]}"#, r#"{"a": {"$in": "y"}}"#, true),
        (r#"{"a": ["xyz"]}"#, r#"{"a": {"$nin": "y"}}"#, false),
        (r#"{"a": []}"#, r#"{"a": {"$neq": "y"}}"#, true),
        (r#"{"a": []}"#, r#"{"a": {"$eq": "y"}}"#, false),
        (r#"{"a": []}"#, r#"{"a": {"$exist": true}}"#, true),
        (r#"{"a": [1]}"#, r#"{"a": {"$exist": false}}"#, false),
        (r#"{"a": [[1, [2]], {"b": 3}]}"#, r#"{"a": 2}"#, true),
        (r#"{"a": [[1, [2]], {"b": 3}]}"#, r#"{"a": 3}"#, false),
        (
            r#"{"a": [[1, [2]], {"b": 3}]}"#,
            r#"{"a": {"$neq": 2}}"#,
            false,
        ),
        (r#"{"a": [[{"b": 3}]]}"#, r#"{"a": {"b": 3}}"#, true),
        (r#"{"a": [[1, 2], [3]]}"#, r#"{"a": [[1, 2]]}"#, true),
        (r#"{"a": [[1, 2], [3]]}"#, r#"{"a": [[1, 3]]}"#, false),
        (r#"{"a": [[1, 2], [3]]}"#, r#"{"a": [1, 3]}"#, true),
        ("[[1], 2]", "[[1]]", true),
    ]);
}

#[test]
fn values_have_strict_types() {
    check(&[
        (r#"{"a": 5}"#, r#"{"a": {"$neq": "5"}}"#, true),
        (r#"{"a": 5}"#, r#"{"a": {"$in": ["5"]}}"#, false),
        (r#"{"a": 5}"#, r#"{"a": {"$in": ["5", 5.0]}}"#, true),
        (r#"{"a": null}"#, r#"{"a": {"$in": [false, null]}}"#, true),
        (
            r#"{"a": true}"#,
            r#"{"a": {"$nin": [false, null, 1, "true"]}}"#,
            true,
        ),
        (r#"{"a": 5}"#, r#"{"a": {"$in": "5"}}"#, false),
        (r#"{"a": 5}"#, r#"{"a": {"$nin": "4"}}"#, false),
        (r#"{"a": {}}"#, r#"{"a": {"$nin": "4"}}"#, false),
        (r#"{"a": []}"#, r#"{"a": {"$nin": "4"}}"#, true),
        (r#"{"a": ["5", 4, null]}"#, r#"{"a": {"$nin": "4"}}"#, true),
        (r#"{"a": ["5"]}"#, r#"{"a": {"$nin": "4"}}"#, true),
        (r#"{"a": 5}"#, r#"{"a": {"$startsWith": "5"}}"#, false),
        (r#"{"a": "x"}"#, r#"{"a": {"$in": []}}"#, false),
        (r#"{"a": "x"}"#, r#"{"a": {"$startsWith": []}}"#, false),
        (r#"{"a": "x"}"#, r#"{"a": {"$in": ""}}"#, true),
        (r#"{"a": true}"#, r#"{"a": {"$gte": "true"}}"#, false),
        (r#"{"a": null}"#, r#"{"a": {"$lte": 0}}"#, false),
        (r#"{"a": "10"}"#, r#"{"a": {"$lt": "9"}}"#, true),
    ]);
}

#[test]
fn numbers_are_exact() {
    check(&[
        (r#"{"a": 100}"#, r#"{"a": 1e2}"#, true),
        (r#"{"a": 1.0}"#, r#"{"a": {"$eq": 1}}"#, true),
        (r#"{"a": -0.0}"#, r#"{"a": 0}"#, true),
        (
            r#"{"a": 9007199254740993}"#,
            r#"{"a": 9007199254740992}"#,
            false,
        ),
        (
            r#"{"a": 9007199254740993}"#,
            r#"{"a": {"$gt": 9007199254740992.5}}"#,
            true,
        ),
        (
            r#"{"a": 340282366920938463463374607431768211457}"#,
            r#"{"a": {"$gt": 340282366920938463463374607431768211456}}"#,
            true,
        ),
        (r#"{"a": 1e999}"#, r#"{"a": {"$lt": 1e1000}}"#, true),
    ]);
}

#[test]
fn strings_are_compared_by_code_point() {
    check(&[
        // In UTF-16, the emoji would come first.
        (r#"{"a": "😀"}"#, r#"{"a": {"$gt": "\uffee"}}"#, true),
        (r#"{"a": "Z"}"#, r#"{"a": {"$lt": "a"}}"#, true),
        (
            r#"{"a": "\u00e9\n\ud83d\ude00"}"#,
            r#"{"a": "é\n😀"}"#,
            true,
        ),
        (r#"{"\u0061\"": 1}"#, r#"{"a\"": 1}"#, true),
        // Texts that were cut inside a surrogate pair still have a start.
        (
            r#"{"a": "cut \ud83d"}"#,
            r#"{"a": {"$startsWith": "cut "}}"#,
            true,
        ),
        (r#"{"a": "cut \ud83d"}"#, r#"{"a": "cut \ufffd"}"#, false),
        (r#"{"a": "cut \ud83d"}"#, r#"{"a": "cut \ud83d"}"#, true),
    ]);
}

#[test]
fn logical_operators_work_at_every_level_and_beside_members() {
    let document = r#"{"type": "x", "a": {"b": 1, "c": 2}}"#;

    check(&[
        (document, r#"{"type": "x", "$not": {"a": {"b": 2}}}"#, true),
        (document, r#"{"type": "x", "$not": {"a": {"b": 1}}}"#, false),
        (document, r#"{"type": "y", "$not": {"a": {"b": 2}}}"#, false),
        (
            document,
            r#"{"$or": [{"type": "y"}, {"a": {"$or": [{"b": 2}, {"c": 2}]}}]}"#,
            true,
        ),
        (document, r#"{"type": "y", "$or": [{"type": "x"}]}"#, false),
        (
            document,
            r#"{"a": {"b": 1, "$or": [{"c": 2}, {"c": 3}]}}"#,
            true,
        ),
        (
            document,
            r#"{"a": {"b": 1, "$and": [{"c": 2}, {"$not": {"c": 3}}]}}"#,
            true,
        ),
        (document, r#"{"a": {"b": {"$not": {"$gt": 1}}}}"#, true),
        (
            document,
            r#"{"a": {"b": {"$gte": 1, "$not": {"$in": [1]}}}}"#,
            false,
        ),
        (
            document,
            r#"{"a": {"b": {"$not": {"$or": [2, {"$lt": 1}]}}}}"#,
            true,
        ),
        (document, r#"{"$not": {"$not": {"type": "x"}}}"#, true),
        (document, r#"{"$or": []}"#, false),
        (document, r#"{"$and": []}"#, true),
        (document, r#"{"$not": {}}"#, false),
    ]);
}
