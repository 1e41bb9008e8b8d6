//! The short form: its translation to JSON, and its syntax errors.

use crate::{Filter, ShortForm, Term};

#[track_caller]
fn json(text: &str) -> String {
    Filter::read(text)
        .unwrap_or_else(|errors| panic!("{text}: {errors}"))
        .to_string()
}

#[test]
fn short_form_becomes_json() {
    for (text, expected) in [
        (
            "type=push body.repository.full_name=acme/shop body.amount>=1000",
            concat!(
                r#"{"type":"push","body":{"repository":{"full_name":"acme/shop"},"#,
                r#""amount":{"$gte":1000}}}"#
            ),
        ),
        ("a=1000", r#"{"body":{"a":{"$in":[1000,"1000"]}}}"#),
        ("a=\"1000\"", r#"{"body":{"a":"1000"}}"#),
        (
            "a!=true & b = null",
            r#"{"$not":{"body":{"a":{"$in":[true,"true"]}}},"body":{"b":{"$in":[null,"null"]}}}"#,
        ),
        (
            "a!=x && b!=\"\"",
            r#"{"$not":{"body":{"a":"x"}},"$and":[{"$not":{"body":{"b":""}}}]}"#,
        ),
        (
            "a=007 b=1e3",
            r#"{"body":{"a":"007","b":{"$in":[1e3,"1e3"]}}}"#,
        ),
        (
            "a>1 a<=12345678901234567890123",
            r#"{"body":{"a":{"$gt":1,"$lte":12345678901234567890123}}}"#,
        ),
        (
            "at>=2026-01-01 AND at<\"5\"",
            r#"{"body":{"at":{"$gte":"2026-01-01","$lt":"5"}}}"#,
        ),
        (
            "a^=x b$=5 c*=\"y z\"",
            r#"{"body":{"a":{"$startsWith":"x"},"b":{"$endsWith":"5"},"c":{"$in":"y z"}}}"#,
        ),
        (
            "a.b? !type?",
            r#"{"body":{"a":{"b":{"$exist":true}}},"type":{"$exist":false}}"#,
        ),
        (
            "header.X-Event = push headers.a=1 header:b?",
            r#"{"headers":{"x-event":"push","a":"1","b":{"$exist":true}}}"#,
        ),
        (
            "query.a[b].c=1 method=POST path^=/x",
            r#"{"query":{"a[b].c":"1"},"method":"POST","path":{"$startsWith":"/x"}}"#,
        ),
        (
            "$.items[0].id=x items[*].n=y",
            r#"{"body":{"items":{"id":"x","n":"y"}}}"#,
        ),
        ("[].id=x body.type=y", r#"{"body":{"id":"x","type":"y"}}"#),
        (
            r#"labels."app.name"="a \"b\" C:\temp""#,
            r#"{"body":{"labels":{"app.name":"a \"b\" C:\\temp"}}}"#,
        ),
        (
            "a==b a=x=y",
            r#"{"body":{"a":"b"},"$and":[{"body":{"a":"x=y"}}]}"#,
        ),
        (
            "a=x a.b=y a!=z",
            concat!(
                r#"{"body":{"a":"x"},"$not":{"body":{"a":"z"}},"#,
                r#""$and":[{"body":{"a":{"b":"y"}}}]}"#
            ),
        ),
        (r#" {"type": "push"}"#, r#"{"type":"push"}"#),
    ] {
        assert_eq!(json(text), expected, "{text}");
    }
}

#[test]
fn faults_name_the_position_and_what_was_expected() {
    for (text, expected) in [
        (
            "",
            "where: is empty; expected a condition such as type=push",
        ),
        (
            "push",
            "where: `push` has no operator; write conditions such as type=push",
        ),
        (
            "é=x b=",
            "where: at character 7: expected a value after `=`",
        ),
        ("a=>5", "where: at character 3: expected a value after `=`"),
        (
            "a=1 or b=2",
            "where: at character 5: `or` needs a filter in JSON",
        ),
        ("a=\"x", "where: at character 3: has an unclosed quote"),
        (
            "a=\"x\"y",
            "where: at character 6: expected a space after the closing quote",
        ),
        (
            "b=1 a.\"x=1",
            "where: at character 5: has an unclosed quote",
        ),
        ("b=1 =5", "where: at character 5: expected a field"),
        (
            "type='push'",
            "where: at character 6: expected double quotes",
        ),
        (
            "!a=b",
            "where: at character 1: expected a field and an operator",
        ),
        (
            "a~=b",
            "where: at character 1: expected a field and an operator",
        ),
        (
            "(a=b)",
            "where: at character 1: expected a field and an operator",
        ),
        ("a..b=1", "where: at character 1: expected a field"),
        ("headers.=1", "where: at character 1: expected a field"),
        ("a.$gt=1", "where: at character 1: expected a field"),
        (
            &"a".repeat(9_000),
            "where: at character 1: expected at most 8192 bytes, not 9000",
        ),
    ] {
        let errors = Filter::read(text).expect_err(text).to_string();
        assert!(errors.starts_with(expected), "{text:.20}: {errors}");
    }
}

#[test]
fn searches_can_contain_words() {
    let ShortForm(terms) = ShortForm::parse("evt_1 \"two words\" and a? and").expect("a search");

    assert_eq!(
        terms[..2],
        [Term::Word("evt_1".into()), Term::Word("two words".into())]
    );
    assert!(matches!(&terms[2..], [Term::Field { name, .. }] if name == "a"));

    assert_eq!(
        ShortForm::parse(" ").expect("a search"),
        ShortForm::default()
    );
}

#[test]
fn negations_lists_and_bounds_mean_what_they_say() {
    for (text, expected) in [
        ("a.b!=x", r#"{"$not":{"body":{"a":{"b":"x"}}}}"#),
        ("!a.b?", r#"{"$not":{"body":{"a":{"b":{"$exist":true}}}}}"#),
        ("!body?", r#"{"body":{"$exist":false}}"#),
        (
            "a^=/x,/y",
            r#"{"body":{"a":{"$or":[{"$startsWith":"/x"},{"$startsWith":"/y"}]}}}"#,
        ),
        (
            "a*=x,y",
            r#"{"body":{"a":{"$or":[{"$in":"x"},{"$in":"y"}]}}}"#,
        ),
        (
            "a$=\"x,y\" b*=,",
            r#"{"body":{"a":{"$endsWith":"x,y"},"b":{"$in":","}}}"#,
        ),
        ("headers.size>5", r#"{"headers":{"size":{"$gt":5}}}"#),
        (
            "a>.5 a<\"1,000\"",
            r#"{"body":{"a":{"$gt":0.5,"$lt":"1,000"}}}"#,
        ),
    ] {
        assert_eq!(json(text), expected, "{text}");
    }

    for (text, cause) in [
        ("a>=1,000", "comma"),
        ("a<1,5", "comma"),
        ("a>=$1000", "as text"),
        ("a>1k", "as text"),
        ("a=“x y”", "curly quotes"),
    ] {
        let error = Filter::read(text).expect_err(text).to_string();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn earlier_meaning_is_given_only_where_it_differs() {
    for (text, expected) in [
        (
            "type=a n!=1",
            Some(r#"{"type":"a","body":{"n":{"$nin":[1,"1"]}}}"#),
        ),
        ("!a.b?", Some(r#"{"body":{"a":{"b":{"$exist":false}}}}"#)),
        ("a^=x,y", Some(r#"{"body":{"a":{"$startsWith":"x,y"}}}"#)),
        ("a>=1,000", Some(r#"{"body":{"a":{"$gte":"1,000"}}}"#)),
        ("type=a,b n>=1 c^=x d?", None),
        (r#"{"body": {"a": {"$neq": 1}}}"#, None),
    ] {
        let earlier = Filter::earlier_meaning(text);
        assert_eq!(earlier.as_ref().map(Filter::as_str), expected, "{text}");
    }
}
