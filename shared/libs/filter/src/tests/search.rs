//! Searches with bare values.

use crate::{Document, EventParts, EventSearch, Filter, Folding, SearchableEvent};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use std::collections::HashSet;

fn finds(search: &str, content_type: &str, body: &str) -> bool {
    let search = EventSearch::parse(search).expect(search);
    with_event(content_type, body, |event| search.decide(event).is_match())
}

fn finds_whole_values(search: &str, body: &str) -> bool {
    let search = EventSearch::parse(search)
        .expect(search)
        .with_whole_values(true);
    with_event("application/json", body, |event| {
        search.decide(event).is_match()
    })
}

fn with_event<T>(content_type: &str, body: &str, read: impl Fn(&SearchableEvent<'_>) -> T) -> T {
    let headers = [("Content-Type", content_type), ("X-Region", " eu ")];
    let document = Document::event(&EventParts {
        event_type: Some("order.paid, order.sent"),
        method: "POST",
        target: b"/ingest/shop?tenant=a%20b",
        headers: &headers.map(|(name, value)| (name.into(), value.into())),
        body: body.to_owned().into(),
    });
    let event = SearchableEvent {
        ids: &["evt_1"],
        document: &document,
        is_credential: &|name| name == "pin",
        has_credential_in_body: false,
    };

    read(&event)
}

#[test]
fn bare_value_matches_whole_values_but_no_names_or_credentials() {
    let body = r#"{"to" : [{"mail": "ada\u0040example.com"}], "n": 1.50,
        "say": "a \"b\" = c", "ok": true,
        "pin": "1234", "in": {"pin": {"old": ["5678"]}, "next": "pin"}}"#;

    for search in [
        "ada@example.com",
        "Ada@Example.com EVT_1",
        "1.50 true",
        r#""a \"b\" = c""#,
        "pin",
        "eu",
        "\"a b\"",
        "order.sent",
        "evt_1 ada@example.com n>1",
        "",
    ] {
        assert!(finds(search, "application/json", body), "{search}");
        assert!(finds_whole_values(search, body), "{search}");
    }

    for search in [
        "ada",
        "to.mail=Ada@example.com",
        "mail",
        "to",
        "x-region",
        "1234",
        "5678",
        "eu us",
        "eu n>2",
        "POST",
    ] {
        assert!(!finds(search, "application/json", body), "{search}");
    }
}

#[test]
fn bare_value_is_found_in_forms_and_at_any_depth() {
    let form = "application/x-www-form-urlencoded";
    assert!(finds(
        "ada@example.com",
        form,
        "to=ada%40example.com&pin=1234"
    ));
    assert!(!finds("1234", form, "to=ada%40example.com&pin=1234"));

    assert!(finds(
        "deep",
        "",
        &format!("{}\"deep\"{}", "[".repeat(50_000), "]".repeat(50_000))
    ));
}

#[test]
fn filters_reject_bare_values() {
    for typo in ["type push", "wamid.NQ==", "type=push cus_123", "\"a b\""] {
        assert!(
            EventSearch::parse(typo).is_ok() && Filter::read(typo).is_err(),
            "{typo}"
        );
    }
}

#[test]
fn bare_value_matches_whole_words_in_any_case_and_normal_form() {
    for (search, value, is_found) in [
        ("müller", "Jürgen Müller", true),
        ("müller", "JÜRGEN MÜLLER", true),
        ("müller", "Mu\u{308}ller, Jürgen", true),
        ("müller", r"J\u00fcrgen M\u00fcller", true),
        ("müller", r#"{\"name\": \"M\\u00fcller\"}"#, true),
        ("müller", r"Hello,\nMüller.", true),
        ("müller", "Müller-Lüdenscheidt", true),
        ("strasse", "Lange Straße 1", true),
        ("\"jürgen müller\"", "Dr. Jürgen  Müller", true),
        ("ada@example.com", "Ada <ada@example.com>", true),
        ("cus_123", "https://shop.example/cus_123?a=b", true),
        ("田中", "こんにちは田中さん", true),
        ("müller", "Müllerstraße", false),
        ("muller", "Müller", false),
        ("\"müller jürgen\"", "Jürgen Müller", false),
        ("ada@example.com", "to mary.ada@example.com", false),
        ("ada@example.com", "to ada@example.com.au", false),
        ("cus_123", "for cus_1234", false),
        ("12", "paid 12.50", false),
    ] {
        let body = format!(r#"{{"a": "{value}"}}"#);
        let found = finds(search, "application/json", &body);

        assert_eq!(found, is_found, "{search} in {value}");
        assert!(!finds_whole_values(search, &body), "{search} in {value}");
    }
}

#[test]
fn punctuation_around_a_word_is_no_part_of_it() {
    let body = r#"{"name": "Jürgen Müller", "mail": "jm@example.de", "n": 1}"#;
    for search in [
        "Müller, Jürgen",
        "Müller – Jürgen",
        "“Jürgen Müller”",
        "„Müller“ (Jürgen).",
        "Jürgen Müller <jm@example.de>",
        "\"Jürgen Müller\" <jm@example.de>,",
        "<jm@example.de> n <2",
        r#"{"body": {"n": 1}} Müller"#,
        "evt_1,",
    ] {
        assert!(finds(search, "application/json", body), "{search}");
    }
    for search in [
        "Jürgen <m@example.de>",
        "Müller, Hans",
        "(-1)",
        "#1",
        r#"{"body": {"n": 1}} Hans"#,
    ] {
        assert!(!finds(search, "application/json", body), "{search}");
    }
}

#[test]
fn words_are_found_beside_a_field_that_cannot_be_decoded() {
    let form = "application/x-www-form-urlencoded";
    assert!(finds("müller", form, "name=M%C3%BCller&junk=%FF"));

    let search = EventSearch::parse("jürgen").expect("a search");
    assert!(with_event(form, "name=J%FCrgen", |event| search.decide(event)).is_unreadable());
}

#[test]
fn words_are_found_in_xml_and_forms_but_not_in_credentials() {
    let form = "application/x-www-form-urlencoded";
    assert!(finds("müller", "text/xml", "<name>Jürgen Müller</name>"));
    assert!(finds(
        "müller",
        "text/xml",
        "<n>J&#252;rgen M&uuml;ller</n>"
    ));
    assert!(finds("\"smith & wesson\"", "", "<n>Smith &amp; Wesson</n>"));
    assert!(finds("müller", form, "name=J%C3%BCrgen+M%C3%BCller"));

    for body in [
        r#"{"pin": "is 1234"}"#,
        r#"{"a": {"pin": ["is 1234"]}}"#,
        r#"{"a": "{\"pin\": 1234}"}"#,
    ] {
        assert!(!finds("1234", "application/json", body), "{body}");
    }
}

/// The index has only words for a search by whole value, so case must not change them.
#[test]
fn folding_ignores_the_case_of_every_character() {
    for character in '\0'..='\u{1ffff}' {
        let [text, upper] = [character.to_string(), character.to_uppercase().collect()];
        let fold = |text: &str| Folding::Strict.fold(text);
        assert_eq!(fold(&text), fold(&upper), "{character:?}");
    }
}

/// Pieces that fold, decompose, link or separate words.
const PIECES: [&str; 32] = [
    "&#252;", "&amp;", "a", "S", "ss", "ß", "ü", "u\u{308}", "\u{308}", "İ", "i", "ﬁ", "K", "k",
    "\u{ad}", "½", "1", "田", "한", "😀", " ", "\u{a0}", "\n", "-", ".", "@", "_", "/", "\\", "\"",
    "’", "u00fc",
];

/// Writes a JSON string, with `\u` escapes for the characters whose bit is set in `escaped`.
fn json_string(text: &str, escaped: u32) -> String {
    let write = |(position, character): (usize, char)| -> String {
        if escaped.rotate_right(position as u32) & 1 == 0 {
            let quoted = serde_json::Value::from(character.to_string()).to_string();
            return quoted[1..quoted.len() - 1].to_owned();
        }
        let units = character.encode_utf16(&mut [0; 2]).to_vec();
        units.iter().map(|unit| format!("\\u{unit:04x}")).collect()
    };
    format!(
        "\"{}\"",
        String::from_iter(text.chars().enumerate().map(write))
    )
}

fn text(length: std::ops::Range<usize>) -> impl Strategy<Value = String> {
    prop::collection::vec(select(&PIECES[..]), length).prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 4000,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// Neither the precheck nor an index of the words may rule out an event that matches.
    #[test]
    fn shortcuts_agree_with_the_full_matcher(
        (before, wanted, after) in (text(0..3), text(1..4), text(0..3)),
        [inner_escapes, escapes, name_escapes] in any::<[u32; 3]>(),
        nesting in 0..3,
    ) {
        let mut value = [before.as_str(), &wanted, &after].concat();
        if nesting == 1 {
            value = format!("[{}]", json_string(&value, inner_escapes & escapes.swap_bytes()));
        }
        let (content_type, body) = if nesting == 2 {
            ("text/plain", format!("<a>{value}</a>"))
        } else {
            let name = json_string("key", name_escapes);
            let value = json_string(&value, escapes & name_escapes.swap_bytes());
            ("application/json", format!("{{{name}: {value}}}"))
        };

        let quoted = |text: &str| serde_json::Value::from(text).to_string();
        let searches = [
            (quoted(&wanted), false),
            (quoted(&wanted.to_uppercase()), false),
            (quoted(&wanted), true),
            (format!("key={}", quoted(&value)), false),
            (format!("key*={}", quoted(&wanted)), false),
            (format!("key^={}", quoted(&(before + &wanted))), false),
        ];
        for (text, whole_values) in searches {
            let Ok(search) = EventSearch::parse(&text) else { continue };
            let search = search.with_whole_values(whole_values);
            let (fast, full, words) = with_event(content_type, &body, |event| {
                let mut words = HashSet::new();
                event.each_word(&mut |word| words.extend([word.to_owned()]));
                (search.decide_after(event, true), search.decide_after(event, false), words)
            });

            prop_assert_eq!(fast, full, "{} in {}", text, body);
            let is_indexed = search.words().all(|word| words.contains(word));
            prop_assert!(!full.is_match() || is_indexed, "{} in {}", text, body);
        }
    }
}
