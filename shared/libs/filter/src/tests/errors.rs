//! The errors that invalid filters cause.

use crate::Filter;

#[track_caller]
fn errors(filter: &str) -> String {
    match Filter::parse(filter) {
        Ok(filter) => panic!("accepted: {filter}"),
        Err(errors) => errors.to_string(),
    }
}

#[test]
fn faulty_filters_are_rejected_with_the_path() {
    let or_needs_list = r#"where.$or: expected a list of conditions"#;
    let list = "expected a string, or a list of strings, numbers, true, false and null";

    for (filter, expected) in [
        (
            r#"{"body": {"amount": {"$gt": true}}}"#,
            "where.body.amount.$gt: expected a number or a string",
        ),
        (
            r#"{"body": {"a": {"$lte": {"$ref": "b"}}}}"#,
            "where.body.a.$lte: expected a number or a string",
        ),
        (
            r#"{"body": {"a": {"$in": 5}}}"#,
            &format!("where.body.a.$in: {list}"),
        ),
        (
            r#"{"body": {"a": {"$nin": [1, {}]}}}"#,
            &format!("where.body.a.$nin: {list}"),
        ),
        (
            r#"{"type": {"$startsWith": ["a", 1]}}"#,
            "where.type.$startsWith: expected a string or a list of strings",
        ),
        (
            r#"{"type": {"$endsWith": null}}"#,
            "where.type.$endsWith: expected a string or a list of strings",
        ),
        (
            r#"{"type": {"$exist": "true"}}"#,
            "where.type.$exist: expected true or false",
        ),
        (r#"{"$or": {"type": "x"}}"#, or_needs_list),
        (
            r#"{"body": {"$and": 1}}"#,
            "where.body.$and: expected a list of conditions",
        ),
        (
            r#"{"type": {"$eq": {"$ref": "x"}}}"#,
            "where.type.$eq.$ref: expected a value, not an operator",
        ),
        (
            r#"{"type": "a", "type": "b"}"#,
            "where.type: is given twice; join several conditions with $and",
        ),
        ("[]", "where: expected an object with conditions"),
        (r#""push""#, "where: expected an object with conditions"),
        (
            r#"{"$or": [{"type": "x"}, "y"]}"#,
            "where.$or[1]: expected an object with conditions",
        ),
        (
            r#"{"$exist": true}"#,
            "where.$exist: expected a member of the event, $or, $and or $not",
        ),
        (
            r#"{"$not": {"typ": "x"}}"#,
            "where.$not.typ: unknown member; expected one of type, body",
        ),
        (
            r#"{"body": {"a": {"$regex": "x"}}}"#,
            "where.body.a.$regex: unknown operator; expected one of $eq",
        ),
        (
            r#"{"body": [{"a": {"$ref": "x"}}]}"#,
            "where.body[0].a.$ref: unknown operator",
        ),
        (
            r#"{"type": "x""#,
            "where: is not valid JSON: EOF while parsing",
        ),
        ("", "where: is not valid JSON"),
        (
            r#"{"type": 'x'}"#,
            "where: is not valid JSON: expected value at line 1 column 10",
        ),
    ] {
        let message = errors(filter);
        assert!(message.starts_with(expected), "{filter}: {message}");
    }
}

#[test]
fn all_faults_are_reported_at_once() {
    let message = errors(r#"{"typ": 1, "body": {"a": {"$gt": null, "$foo": 1}}, "$or": 5}"#);

    let paths: Vec<&str> = message
        .split("; where")
        .filter_map(|error| error.split(": ").next())
        .collect();
    assert_eq!(
        paths,
        ["where.typ", ".body.a.$gt", ".body.a.$foo", ".$or"],
        "{message}"
    );
}

fn filter_with_members(count: usize) -> String {
    let members: Vec<String> = (0..count)
        .map(|number| format!(r#""a{number}":{number}"#))
        .collect();
    format!(r#"{{"body":{{{}}}}}"#, members.join(","))
}

fn filter_with_operators(count: usize) -> String {
    let branches = vec![r#"{"type":{"$gt":"a"}}"#; count];
    format!(r#"{{"$or":[{}]}}"#, branches.join(","))
}

#[test]
fn limits_are_inclusive() {
    assert!(Filter::parse(&filter_with_members(64)).is_ok());
    assert_eq!(
        errors(&filter_with_members(65)),
        "where: has 65 conditions, but the limit is 64"
    );

    assert!(Filter::parse(&filter_with_operators(64)).is_ok());
    assert!(errors(&filter_with_operators(65)).contains("65 conditions"));

    for empty in ["{}", "[]", r#"{"$or":[]}"#] {
        assert!(
            errors(&format!(r#"{{"body":[{}]}}"#, [empty; 65].join(","))).contains("65 conditions")
        );
    }

    let nested =
        |levels: usize| format!(r#"{}1{}"#, r#"{"body":"#.repeat(levels), "}".repeat(levels));
    assert!(Filter::parse(&nested(16)).is_ok());
    assert_eq!(
        errors(&nested(17)),
        "where: has 17 nested levels, but the limit is 16"
    );
    assert!(errors(&"[".repeat(8_192)).contains("not valid JSON"));
    assert!(
        errors(&format!("{}{}", "[".repeat(4_096), "]".repeat(4_096)))
            .contains("4096 nested levels")
    );

    let long = |bytes: usize| format!(r#"{{"type":"{}"}}"#, "x".repeat(bytes - 11));
    assert!(Filter::parse(&long(8_192)).is_ok());
    assert_eq!(
        errors(&long(8_193)),
        "where: has 8193 bytes, but the limit is 8192"
    );
}
