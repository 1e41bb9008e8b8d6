use super::{TokenKind, decode_escape, tokens};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;

fn token_texts(text: &str) -> Vec<&str> {
    tokens(text.as_bytes())
        .map(|token| &text[token.range()])
        .collect()
}

#[test]
fn broken_json_is_split_into_tokens() {
    for (text, expected) in [
        (r#"{"a" : [-1.5E+3,null]}"#, r#"{|"a"|[|-1.5E+3|,|null|]|}"#),
        (r#""\"]" "\\" "\é""#, r#""\"]"|"\\"|"\é""#),
        ("\u{feff}]] it's \\\"a\"", r#"]|]|it|s|"a""#),
        (r#"["cut, off\"#, r#"[|"cut, off\"#),
        (" :\n", ""),
    ] {
        assert_eq!(token_texts(text).join("|"), expected, "{text}");
    }
}

#[test]
fn string_has_contents_even_without_its_closing_quote() {
    for (text, kind, contents) in [
        (r#""a""#, TokenKind::String, Some(1..2)),
        (r#""a\""#, TokenKind::UnclosedString, Some(1..4)),
        ("\"", TokenKind::UnclosedString, Some(1..1)),
        ("a", TokenKind::Literal, None),
    ] {
        let token = tokens(text.as_bytes()).next().unwrap();

        assert_eq!(token.kind, kind, "{text}");
        assert_eq!(token.string_contents(), contents, "{text}");
    }
}

#[test]
fn deep_nesting_needs_no_stack() {
    let text = "[".repeat(1 << 20);

    assert_eq!(tokens(text.as_bytes()).count(), text.len());
}

#[test]
fn only_complete_and_valid_escapes_are_decoded() {
    for (text, expected) in [
        (r"\n\n", Some(('\n', 2))),
        (r"\u00E9\u00e9", Some(('é', 6))),
        (r"\ud83d\ude00", Some(('😀', 12))),
        (r"\ud83d\ude0", None),
        (r"\ud83d\u0041", None),
        (r"\ude00", None),
        (r"\u+041", None),
        (r"\u004", None),
        (r"\x41", None),
        (r"\", None),
        ("n", None),
    ] {
        assert_eq!(decode_escape(text.as_bytes()), expected, "{text}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn tokens_are_what_serde_wrote(
        name in r#"["\\\[\]{},: \né]{0,8}"#,
        text in any::<String>(),
        number in any::<f64>(),
    ) {
        let written = format!("{:#}", json!({&name: [text, number]}));

        let [name, text, number] = [json!(name), json!(text), json!(number)].map(|v| v.to_string());
        prop_assert_eq!(token_texts(&written), ["{", &name, "[", &text, ",", &number, "]", "}"]);
    }

    #[test]
    fn escapes_are_decoded_as_serde_does(
        escape in r"\\[ -~]|\\u[0-9a-gA-G+]{4}|\\u[dD][89abcAB][0-9a-f]{2}\\u[dD][b-fC-F][0-9a-f]{2}"
    ) {
        let expected = serde_json::from_str::<char>(&format!("\"{escape}\"")).ok();

        let decoded = decode_escape(escape.as_bytes());

        prop_assert_eq!(decoded, expected.map(|character| (character, escape.len())));
    }
}
