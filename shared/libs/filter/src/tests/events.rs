//! Filters on whole events: their members, the formats of bodies, batches and explanations.

use crate::{Decision, Document, DocumentIndex, EventParts, Filter, UnreadableBody};
use bytes::Bytes;

fn event(headers: &[(&str, &str)], body: impl Into<Bytes>) -> Document {
    let headers: Vec<_> = headers
        .iter()
        .map(|(name, value)| (name.as_bytes().to_vec(), value.as_bytes().to_vec()))
        .collect();
    let target = b"/ingest/stripe?tenant=acme&tag=a&tag=b%20c&payload=%7B%7D";

    Document::event(&EventParts {
        event_type: Some("push"),
        method: "POST",
        target,
        headers: &headers,
        body: body.into(),
    })
}

#[track_caller]
fn check(document: &Document, filter: &str, expected: bool) {
    let filter = Filter::parse(filter).unwrap_or_else(|errors| panic!("{filter}: {errors}"));
    assert_eq!(filter.matches(document), expected, "{filter}");
    assert_eq!(filter.explain(document).is_none(), expected, "{filter}");
}

const JSON: (&str, &str) = ("Content-Type", "application/vnd.api+json");
const FORM: (&str, &str) = (
    "content-type",
    "application/x-www-form-urlencoded; charset=utf-8",
);

#[test]
fn events_have_all_members() {
    let headers = [
        ("X-GitHub-Event", " push "),
        ("x-tag", "a"),
        ("X-Tag", "b"),
        JSON,
    ];
    let document = event(&headers, r#" {"a": [1, {"b": "x"}]} "#);

    for filter in [
        "{}",
        r#"{"type": "push", "method": "POST", "path": {"$startsWith": "/ingest/stripe"}}"#,
        r#"{"path": "/ingest/stripe", "query": {"tenant": "acme", "tag": ["a", "b c"]}}"#,
        r#"{"headers": {"X-GITHUB-event": "push", "x-tag": ["a", "b"]}}"#,
        r#"{"headers": {"$or": [{"X-None": "push"}, {"$not": {"X-Tag": "c"}}]}}"#,
        r#"{"$or": [{"headers": {"X-Tag": "b"}}]}"#,
        r#"{"body": {"a": {"b": "x"}}}"#,
        r#"{"$not": {"body": {"a": 2}}}"#,
    ] {
        check(&document, filter, true);
    }

    for filter in [
        r#"{"type": "pull"}"#,
        r#"{"query": {"payload": {}}}"#,
        r#"{"headers": {"x-tag": {"$neq": "b"}}}"#,
        r#"{"body": {"$exist": false}}"#,
    ] {
        check(&document, filter, false);
    }
}

#[test]
fn form_is_an_object_of_strings_with_a_parsed_payload() {
    let document = event(&[FORM], "a=1&b=x+y%21&b=z&payload=%7B%22n%22%3A+1%7D");
    check(
        &document,
        r#"{"body": {"a": "1", "b": ["x y!", "z"], "payload": {"n": 1}}}"#,
        true,
    );
    check(&document, r#"{"body": {"a": 1}}"#, false);

    check(
        &event(&[FORM], "payload=hello"),
        r#"{"body": {"payload": "hello"}}"#,
        true,
    );
    check(
        &event(&[FORM], "payload={x"),
        r#"{"body": {"payload": "{x"}}"#,
        true,
    );

    // What `curl -d` sends.
    check(
        &event(&[FORM], r#"{"a": 1}"#),
        r#"{"body": {"a": 1}}"#,
        true,
    );
    check(&event(&[FORM], "[a]=1"), r#"{"body": {"[a]": "1"}}"#, true);
}

#[test]
fn byte_order_mark_is_ignored() {
    check(
        &event(&[], "\u{feff}{\"a\": 1}"),
        r#"{"body": {"a": 1}}"#,
        true,
    );
}

#[test]
fn every_body_that_does_not_parse_is_unreadable_unless_it_is_empty() {
    let too_many = "a&".repeat(10_001);
    let none = ("x-none", "");

    for (header, body, is_unreadable) in [
        (JSON, r#"{"a": 1"#, true),
        (JSON, "hello", true),
        (none, "{hello}", true),
        (FORM, &too_many, true),
        (FORM, r#"{"a": NaN}"#, true),
        (FORM, r#"[{"a": NaN}]"#, true),
        (JSON, "", false),
        (none, "hello", true),
        (none, "", false),
        (("content-type", "text/plain"), "5", true),
    ] {
        let document = event(&[header], body.to_owned());

        check(&document, r#"{"type": "push"}"#, true);
        assert!(
            document.unreadable().is_none(),
            "no filter has needed the body {body:.9}"
        );

        check(&document, r#"{"body": {"$exist": false}}"#, true);
        assert_eq!(document.unreadable().is_some(), is_unreadable, "{body:.9}");
    }

    let latin = event(&[JSON], b"{\"a\": \"\xe9\"}".to_vec());
    check(&latin, r#"{"body": {"$exist": true}}"#, false);
    assert!(latin.unreadable().is_some());
}

#[test]
fn explanation_names_the_first_condition_that_excludes_the_event() {
    let document = event(
        &[JSON],
        r#"{"amount": 5, "a": {"b": 1}, "items": [{"sku": "A", "n": 1}]}"#,
    );

    for (filter, expected) in [
        (
            r#"{"type": "push", "body": {"amount": {"$gte": 10, "$lt": 20}}}"#,
            r#"body.amount: {"$gte":10,"$lt":20}"#,
        ),
        (
            r#"{"body": {"a": {"b": 2, "c": 3}}, "type": "x"}"#,
            "body.a.b: 2",
        ),
        (
            r#"{"body": {"x": {"y": 1}}}"#,
            r#"body.x: {"y":1} (the field is missing)"#,
        ),
        (
            r#"{"body": {"items": {"sku": "A", "n": 2}}}"#,
            r#"body.items: {"sku":"A","n":2}"#,
        ),
        (
            r#"{"$and": [{"type": "push"}, {"body": {"a": {"b": 3}}}]}"#,
            "$and[1].body.a.b: 3",
        ),
        (r#"{"$not": {"type": "push"}}"#, r#"$not: {"type":"push"}"#),
        (
            r#"{"body": {"a": {"$or": [{"b": 2}, {"b": 3}]}}}"#,
            r#"body.a.$or: [{"b":2},{"b":3}]"#,
        ),
        (
            r#"{"headers": {"X-None": "a"}}"#,
            r#"headers.X-None: "a" (the field is missing)"#,
        ),
    ] {
        let filter = Filter::parse(filter).expect("a filter");
        assert_eq!(
            filter
                .explain(&document)
                .map(|reason| reason.to_string())
                .as_deref(),
            Some(expected)
        );
    }
}

#[test]
fn filter_is_written_as_compact_json() {
    let text =
        r#" { "path" : [ "a b" , 12345678901234567890123 ] , "body" : { "\u00e9" : { } } } "#;
    let filter = Filter::parse(text).expect("a filter");

    let compact = r#"{"path":["a b",12345678901234567890123],"body":{"\u00e9":{}}}"#;
    assert_eq!(filter.to_string(), compact);
    assert_eq!(Filter::parse(compact).expect("a filter"), filter);

    let value = serde_json::json!({"type": {"$in": ["a"]}});
    assert_eq!(
        Filter::try_from(&value).expect("a filter").as_str(),
        value.to_string()
    );
}

#[test]
fn hostile_bodies_are_evaluated() {
    const SIZE: usize = 2 << 20;
    let shallow_filter = Filter::parse(r#"{"body": 1}"#).expect("a filter");
    let deep_filter = Filter::parse(r#"{"body": {"a": {"a": {"b": 1}}}}"#).expect("a filter");
    let check = |body: String, matches_one: bool, matches_deep: bool| {
        let document = event(&[JSON], body);
        assert_eq!(shallow_filter.matches(&document), matches_one);
        assert_eq!(deep_filter.matches(&document), matches_deep);
        assert!(document.unreadable().is_none());
    };

    for levels in [10_000, SIZE / 2] {
        check(
            format!("{}1{}", "[".repeat(levels), "]".repeat(levels)),
            true,
            false,
        );
    }

    check(
        format!("{}1{}", r#"{"a":"#.repeat(10_000), "}".repeat(10_000)),
        false,
        false,
    );
    check(
        format!(r#"[{}{{"a":{{"a":{{"b":1}}}}}}]"#, "0,".repeat(SIZE / 2)),
        false,
        true,
    );
    check(
        format!(
            r#"{{"x":"{}","a":[{{"a":{{"b":1}}}}]}}"#,
            "\\n".repeat(SIZE / 2)
        ),
        false,
        true,
    );

    let unclosed = event(&[JSON], "[".repeat(SIZE));
    assert!(!shallow_filter.matches(&unclosed) && unclosed.unreadable().is_some());
}

#[test]
fn bodies_are_read_as_their_headers_declare() {
    use std::io::Write as _;
    let json = r#"{"a":"é"}"#.as_bytes();
    let mut zlib = flate2::write::ZlibEncoder::new(Vec::new(), flate2::Compression::fast());
    let mut raw = flate2::write::DeflateEncoder::new(Vec::new(), flate2::Compression::fast());
    zlib.write_all(json).expect("compressed");
    raw.write_all(json).expect("compressed");

    // Brotli and Zstandard can store bytes uncompressed, so no encoder is needed.
    let brotli = [&[0x8b, 0x04, 0x80], json, &[0x03]].concat();
    let zstd = [&[0x28, 0xb5, 0x2f, 0xfd, 0x20, 0x0a, 0x51, 0, 0], json].concat();
    let utf16: Vec<u8> = r#"{"a":"é"}"#.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let multipart = "--x\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\né\r\n--x--\r\n";

    let cases: [(_, Vec<u8>); 10] = [
        (
            ("Content-Encoding", "deflate"),
            zlib.finish().expect("compressed"),
        ),
        (
            ("Content-Encoding", "Deflate"),
            raw.finish().expect("compressed"),
        ),
        (("Content-Encoding", "br"), brotli),
        (("Content-Encoding", "zstd"), zstd),
        (("Content-Encoding", "UTF-8"), json.to_vec()),
        (
            ("Content-Type", "application/json; charset=UTF-16LE"),
            utf16,
        ),
        (
            ("Content-Type", "application/json; charset=iso-8859-1"),
            b"{\"a\":\"\xe9\"}".to_vec(),
        ),
        (
            (
                "Content-Type",
                "application/x-www-form-urlencoded; charset=iso-8859-1",
            ),
            b"a=%E9".to_vec(),
        ),
        (
            ("Content-Type", "application/x-ndjson"),
            "{\"a\":1}\n{\"a\":\"é\"}\n".into(),
        ),
        (
            ("Content-Type", "multipart/form-data; boundary=x"),
            multipart.into(),
        ),
    ];

    for (header, body) in cases {
        let filter = Filter::read("a=é").expect("a filter");
        let document = event(&[header], body);

        assert_eq!(filter.explain(&document), None, "{header:?}");
    }
}

#[test]
fn all_frames_of_a_zstd_body_are_read() {
    // The header of a frame that stores eight bytes uncompressed.
    let header: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd, 0x20, 0x08, 0x41, 0, 0];
    let skippable: &[u8] = &[0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 0xff];
    let body = [header, b"{\"a\":1}\n", skippable, header, b"{\"a\":2}\n"].concat();
    let headers = [
        ("Content-Type", "application/x-ndjson"),
        ("Content-Encoding", "zstd"),
    ];

    let filter = Filter::read("a=2").expect("a filter");
    assert_eq!(filter.explain(&event(&headers, body)), None);
}

/// Why the filter excludes the document.
fn explain(filter: &str, document: &Document) -> String {
    let filter = Filter::read(filter).expect("a filter");
    filter.explain(document).expect("a reason").to_string()
}

#[test]
fn exclusion_says_why_a_body_cannot_be_read() {
    use std::io::Write as _;
    let mut bomb = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    bomb.write_all(&[b' '; 1 << 20]).expect("compressed");

    for (header, body, reason) in [
        (
            ("Content-Encoding", "gzip"),
            bomb.finish().expect("compressed").repeat(33),
            "more than 32 MiB",
        ),
        (
            ("Content-Encoding", "compress"),
            b"\x1f\x9d".to_vec(),
            "is not gzip",
        ),
        (
            ("Content-Type", "text/xml"),
            b"<a/>".to_vec(),
            "neither JSON nor a form",
        ),
    ] {
        let document = event(&[header], body);

        let explanation = explain("a=1", &document);

        assert!(explanation.contains(reason), "{explanation}");
        assert_eq!(explain("type=ping", &document), r#"type: "ping""#);
    }
}

fn batch(event_type: Option<&str>, body: &'static str) -> Document {
    Document::event(&EventParts {
        event_type,
        method: "POST",
        target: b"/",
        headers: &[],
        body: body.into(),
    })
}

#[test]
fn filter_is_undecided_only_if_the_broken_body_would_decide() {
    use Decision::{Excluded, Match};
    const UNREADABLE: Decision = Decision::Unreadable(UnreadableBody::BrokenJson);

    for (event_type, filter, expected) in [
        (Some("a"), "n>=1", UNREADABLE),
        (Some("a"), "!n?", UNREADABLE),
        (Some("a"), "type=a n=1", UNREADABLE),
        (Some("a"), "n=1 type=b", Excluded),
        (Some("a"), "type=a", Match),
        (Some("a, b"), "type=b n=1", UNREADABLE),
        (Some("a"), r#"{"$not": {"body": {"n": 2}}}"#, UNREADABLE),
        (
            Some("a"),
            r#"{"$not": {"body": {"n": 2}, "type": "b"}}"#,
            Match,
        ),
        (
            Some("a"),
            r#"{"$or": [{"body": {"n": 2}}, {"type": "a"}]}"#,
            Match,
        ),
        (
            Some("a"),
            r#"{"$or": [{"body": {"n": 2}}, {"type": "b"}]}"#,
            UNREADABLE,
        ),
        (Some("a"), r#"{"body": {"$exist": false}}"#, Match),
        (Some("a"), r#"{"body": {"$exist": true}}"#, UNREADABLE),
        // The type may be in the body.
        (None, "type=a", UNREADABLE),
        (None, "type=a n=1", UNREADABLE),
        (None, "type=a method=PUT", Excluded),
        (None, "method=POST", Match),
    ] {
        let document = || batch(event_type, r#"{"n": 1, "score": NaN}"#);
        let filter = Filter::read(filter).expect(filter);

        assert_eq!(filter.decide(&document()), expected, "{filter}");

        let is_undecided = filter
            .explain(&document())
            .map(|why| why.unreadable.is_some());
        let expected_explanation = (!expected.is_match()).then(|| expected.is_unreadable());
        assert_eq!(is_undecided, expected_explanation, "{filter}");

        let candidates = DocumentIndex::default().candidates(&filter, [document()].iter());
        assert!(expected == Excluded || candidates == [0], "{filter}");
    }
}

#[test]
fn body_of_another_format_is_undecided_but_hides_no_type() {
    let filter = Filter::read("n=1").expect("a filter");
    let xml = batch(None, "<n>1</n>");
    let undecided = Decision::Unreadable(UnreadableBody::OtherType);
    assert_eq!(filter.decide(&xml), undecided);

    let by_type = Filter::read("type=a").expect("a filter");
    assert_eq!(by_type.decide(&xml), Decision::Excluded);
}

#[test]
fn body_is_not_parsed_if_the_type_decides() {
    let documents = [batch(Some("a"), "{")];
    let filter = Filter::read("type=b n=1").expect("a filter");

    let candidates = DocumentIndex::default().candidates(&filter, documents.iter());

    assert!(candidates.is_empty());
    assert_eq!(filter.decide(&documents[0]), Decision::Excluded);
    assert_eq!(documents[0].unreadable(), None);
}

#[test]
fn batch_matches_if_one_of_its_items_does() {
    let mixed = batch(
        Some("a, b"),
        r#"[{"kind": "a", "id": 1}, {"kind": "b", "id": 2}]"#,
    );
    let nested = batch(Some("a, b"), r#"{"items": [{"id": 1}]}"#);
    let untyped = batch(None, r#"[{"id": 1}, {"id": 2}]"#);

    for (document, filter, expected) in [
        (&mixed, "type=b", true),
        (&mixed, "type!=b", true),
        (&mixed, "type!=a,b", false),
        (&mixed, "type=b id=2", true),
        (&mixed, "type=b id=1", false),
        (&mixed, r#"{"body": [{"id": 1}, {"id": 2}]}"#, true),
        (&nested, "type=b items.id=1", true),
        (&untyped, "id!=1", true),
        (&untyped, "id!=1,2", false),
    ] {
        assert_eq!(
            Filter::read(filter).expect(filter).matches(document),
            expected,
            "{filter}"
        );
    }
}

#[test]
fn patterns_of_other_tools_work_or_are_rejected_with_the_right_spelling() {
    let document = event(
        &[],
        r#"{"ref": "refs/tags/v1", "name": "a,b", "accept": "*/*"}"#,
    );
    let matching = [
        "type=pu*",
        "type=*sh",
        "type=*",
        "type=\"p*\"",
        "type=ping,push",
        "type!=pi*,x",
        "ref=refs/tags/*",
    ];

    for filter in matching.into_iter().chain(["name=a,b", "accept=\"*/*\""]) {
        assert!(
            Filter::read(filter).expect(filter).matches(&document),
            "{filter}"
        );
    }

    for filter in ["type=pi*", "type!=pu*", "ref=\"refs/tags/*\""] {
        assert!(
            !Filter::read(filter).expect(filter).matches(&document),
            "{filter}"
        );
    }

    for (filter, spelling) in [
        (r#"{"type": "invoice.*"}"#, r#"{"$startsWith": "invoice."}"#),
        (r#"{"type": {"$in": ["invoice.*"]}}"#, "type=invoice.*"),
        (r#"{"type": ["a", "b"]}"#, r#"{"$in": ["a","b"]}"#),
        (r#"{"type": {"prefix": "a"}}"#, "$startsWith"),
        ("type=invoice.%", "type=invoice.*"),
        ("type=invoice.#", "type=invoice.*"),
        ("type=a|b", "type=a,b"),
        ("type=[a,b]", "type=a,b"),
        ("type=a type=b", "type=a,b"),
        ("type=~^invoice", "a=start*"),
        ("type=a.*.b", "a=start* a=*end"),
    ] {
        let error = Filter::read(filter).expect_err(filter).to_string();
        assert!(error.contains(spelling), "{filter}: {error}");
    }
}
