//! `filters test` reads documents and filters, and needs no relay.

use crate::support::relay::assert_says;
use hooks_testkit::process::{Output, run};
use serde_json::Value;

async fn test(input: &[u8], args: &[&str]) -> Output {
    run(
        "hooksctl",
        &[&["filters", "test"], args].concat(),
        &[],
        input,
    )
    .await
}

#[tokio::test]
async fn every_vector_has_the_expected_result() {
    let text = include_str!("../../../../tests/vectors/filters.json");
    let cases: Vec<Value> = serde_json::from_str(text).expect("cases");
    let expected: Vec<String> = cases.iter().map(|case| case["match"].to_string()).collect();

    // One case per line, with its brackets and commas removed. Parsing would round large numbers.
    let lines = text
        .lines()
        .filter(|line| line.starts_with('{'))
        .map(|line| line.trim_end_matches(','));
    let input = lines.collect::<Vec<_>>().join("\n");

    let output = test(input.as_bytes(), &[]).await.expect_success();

    assert_eq!(output.stdout.lines().collect::<Vec<_>>(), expected);
}

#[tokio::test]
async fn every_line_has_one_result() {
    let mut input = br#"{"document": {"a": 5}, "where": {"a": {"$gt": 3}}, "note": 1}

{"document": {"a": 5}, "where": {"a": {"$gt": null, "$ref\n": 1}}}
{"document": 5}
{"document": 5, "where"
"#
    .to_vec();
    input.extend_from_slice(b"{\"document\": \"\xff\", \"where\": {}}\r\n");
    input.extend(std::iter::repeat_n(b' ', (32 << 20) + 1));
    input.extend_from_slice(b"\n{\"document\": 5, \"where\": 6}");

    let output = test(&input, &[]).await.expect_success();

    let starts = [
        "true",
        "error: the line is empty",
        "error: where.a.$gt: expected a number or a string; where.a.$ref\\n: unknown operator",
        "error: missing field `where`",
        "error: EOF while parsing",
        "error: invalid unicode code point",
        "error: the line is longer than 32.0 MiB",
        "false",
    ];
    let lines: Vec<&str> = output.stdout.lines().collect();
    assert_eq!(lines.len(), starts.len(), "{lines:?}");
    for (line, start) in lines.iter().zip(starts) {
        assert!(line.starts_with(start), "{line}");
    }
    let output = test(b"{\"document\": 5, \"where\": 5}\n[]\n", &["--json", "-"])
        .await
        .expect_success();
    assert!(
        output.stdout.starts_with("{\"match\":true}\n{\"error\":\""),
        "{}",
        output.stdout
    );
}

#[tokio::test]
async fn short_form_is_printed_as_json() {
    let output = test(b"", &["--print-where", "type=push amount>=1000"])
        .await
        .expect_success();
    assert_eq!(
        output.stdout,
        "{\"type\":\"push\",\"body\":{\"amount\":{\"$gte\":1000}}}\n"
    );

    let output = test(b"", &["--print-where", "type="]).await;
    assert_says(&output, 2, &["at character 6: expected a value"]);
    assert_says(&test(b"", &["/nonexistent"]).await, 2, &["/nonexistent: "]);
}
