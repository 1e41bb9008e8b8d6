use crate::Filter;

#[track_caller]
fn errors(filter: &str) -> String {
    Filter::parse(filter)
        .map(|filter| panic!("accepted: {filter}"))
        .unwrap_or_else(|errors| errors.to_string())
}

#[test]
fn faulty_filters_are_rejected_with_the_path() {
    let or_none = r#"where.$or: expected a list of conditions"#;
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
        (r#"{"$or": {"type": "x"}}"#, or_none),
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
        let found = errors(filter);
        assert!(found.starts_with(expected), "{filter}: {found}");
    }
}

#[test]
fn all_faults_are_reported_at_once() {
    let found = errors(r#"{"typ": 1, "body": {"a": {"$gt": null, "$foo": 1}}, "$or": 5}"#);
    let paths: Vec<&str> = found
        .split("; where")
        .filter_map(|error| error.split(": ").next())
        .collect();
    assert_eq!(
        paths,
        ["where.typ", ".body.a.$gt", ".body.a.$foo", ".$or"],
        "{found}"
    );
}

#[test]
fn limits_are_inclusive() {
    let members = |count: usize| {
        let members: Vec<String> = (0..count)
            .map(|number| format!(r#""a{number}":{number}"#))
            .collect();
        format!(r#"{{"body":{{{}}}}}"#, members.join(","))
    };
    assert!(Filter::parse(&members(64)).is_ok());
    assert_eq!(
        errors(&members(65)),
        "where: has 65 conditions, but the limit is 64"
    );
    let operators = |count: usize| {
        format!(
            r#"{{"$or":[{}]}}"#,
            vec![r#"{"type":{"$gt":"a"}}"#; count].join(",")
        )
    };
    assert!(Filter::parse(&operators(64)).is_ok());
    assert!(errors(&operators(65)).contains("65 conditions"));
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
