//! Compares how the relay and independent parsers read form and JSON bodies.

use crate::random::Random;
use crate::vectors::verify_and_check;
use hooks_core::Secret;
use hooks_verify::{OwnedRequest, Verdict, Verifier, VerifierSettings};
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};
use std::collections::HashMap;
use time::OffsetDateTime;

/// Returns JSON, a form or random bytes, sometimes with a random change.
pub fn any(random: &mut Random) -> Vec<u8> {
    let mut body = match random.below(3) {
        0 => json_value(random, 4).to_string().into_bytes(),
        1 => form(random),
        _ => random.bytes(200),
    };
    if random.one_in(3) {
        random.mutate(&mut body);
    }
    body
}

pub fn json_value(random: &mut Random, depth: usize) -> Value {
    match random.below(if depth == 0 { 4 } else { 7 }) {
        0 => json!(random.text(12)),
        1 => json!(random.below(1_000_000)),
        2 => Value::Null,
        3 => json!(random.one_in(2)),
        4 => (0..random.below(4))
            .map(|_| json_value(random, depth - 1))
            .collect(),
        _ => {
            let fields =
                (0..random.below(5)).map(|_| (name(random), json_value(random, depth - 1)));
            Value::Object(fields.collect::<Map<String, Value>>())
        }
    }
}

fn name(random: &mut Random) -> String {
    if random.one_in(8) {
        random.text(6)
    } else {
        (*random.pick(&["a", "b", "list", "payload"])).to_owned()
    }
}

fn form(random: &mut Random) -> Vec<u8> {
    let mut text = Vec::new();
    for _ in 0..random.below(6) {
        text.extend_from_slice(
            random
                .pick(&["f", "%66", "g", "payload", "f+f", ""])
                .as_bytes(),
        );
        text.extend_from_slice(random.pick(&["=", "==", ""]).as_bytes());
        text.extend_from_slice(random.pick(&["tok", "t%6fk", "tok+", "%", ""]).as_bytes());
        text.extend_from_slice(random.pick(&["&", "&&", ";"]).as_bytes());
    }
    text
}

const TOKEN: &str = "tok";

/// Checks that the relay accepts a token in the body exactly when an independent parser finds it.
pub fn run(random: &mut Random) {
    check_form(random);
    check_json(random);
}

/// Compiles a verifier that reads the token and the id from these locations.
fn token_verifier(from: &str, id: &str) -> Verifier {
    let settings = VerifierSettings {
        verifier: json!({"type": "token", "from": from, "id": id}),
        secrets: vec![Secret::from(TOKEN)],
        ..VerifierSettings::default()
    };
    Verifier::compile(&settings).expect("a good table").verifier
}

fn post(body: Vec<u8>) -> OwnedRequest {
    OwnedRequest {
        method: "POST".into(),
        target: "/".into(),
        headers: Vec::new(),
        body,
        remote_addr: None,
    }
}

fn check_form(random: &mut Random) {
    let parts = post(form(random));
    let values: Vec<String> = url::form_urlencoded::parse(&parts.body)
        .filter(|(name, _)| name == "f")
        .map(|(_, value)| value.into_owned())
        .collect();
    let should_accept = values.first().is_some_and(|first| first == TOKEN)
        && values.iter().all(|value| value == TOKEN);

    let verifier = token_verifier("form:f", "form:g");
    let verdict = verify_and_check(&verifier, &parts, OffsetDateTime::UNIX_EPOCH);

    assert_eq!(
        matches!(verdict, Verdict::Ok(_)),
        should_accept,
        "form {}: {verdict:?}",
        parts.body.escape_ascii()
    );
}

/// Checks the verdict for a JSON body, and the id that the relay reads from it.
fn check_json(random: &mut Random) {
    let mut root = json_value(random, 4);
    if random.one_in(2)
        && let Value::Object(map) = &mut root
    {
        map.insert("token".into(), json!(TOKEN));
    }
    let mut parts = post(root.to_string().into_bytes());
    if random.one_in(4) {
        random.mutate(&mut parts.body);
    }

    let pointer = *random.pick(&[
        "/a",
        "/a/b",
        "/b/a",
        "/list/0",
        "/list/1/a",
        "/payload",
        "/a/b/list",
    ]);
    let should_accept = has_token(&parts.body);

    let verifier = token_verifier("json:/token", &format!("json:{pointer}"));
    let verdict = verify_and_check(&verifier, &parts, OffsetDateTime::UNIX_EPOCH);

    assert_eq!(
        matches!(verdict, Verdict::Ok(_)),
        should_accept,
        "JSON {}: {verdict:?}",
        parts.body.escape_ascii()
    );

    let Verdict::Ok(verified) = verdict else {
        return;
    };
    let Ok(root) = serde_json::from_slice::<Value>(&parts.body) else {
        return;
    };

    let expected = match root.pointer(pointer) {
        Some(Value::String(text)) if text.is_empty() => None,
        Some(Value::String(text)) if text.len() > 255 || text.chars().any(char::is_control) => {
            return;
        }
        Some(Value::String(text)) => Some(text.clone()),
        Some(Value::Number(number)) if number.is_f64() => return,
        Some(Value::Number(number)) => Some(number.to_string()),
        _ => None,
    };
    assert_eq!(
        verified.provider_id.as_deref(),
        expected.as_deref(),
        "{pointer} of {}",
        parts.body.escape_ascii()
    );
}

/// Whether a JSON body has the token. The relay also reads bodies that fit into no [`Value`]: those
/// with a byte order mark, an unpaired surrogate, a number beyond `f64`, or deep nesting.
fn has_token(body: &[u8]) -> bool {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    let repaired = replace_unpaired_surrogates(body);
    let members: HashMap<String, &RawValue> =
        serde_json::from_slice(repaired.as_deref().unwrap_or(body)).unwrap_or_default();
    members.get("token").is_some_and(|token| {
        serde_json::from_str::<String>(token.get()).is_ok_and(|text| text == TOKEN)
    })
}

/// Replaces each escaped unpaired surrogate with `\ufffd`. Returns `None` if the text has none.
fn replace_unpaired_surrogates(text: &[u8]) -> Option<Vec<u8>> {
    let pieces = split_at_escapes(text);
    let is_high = |at: usize| is_surrogate(pieces.get(at).copied(), b"89ab");
    let is_low = |at: usize| is_surrogate(pieces.get(at).copied(), b"cdef");

    let mut repaired = Vec::new();
    for (at, piece) in pieces.iter().enumerate() {
        let lacks_low = is_high(at) && !is_low(at + 1);
        let lacks_high = is_low(at) && (at == 0 || !is_high(at - 1));
        if lacks_low || lacks_high {
            repaired.extend_from_slice(br"\ufffd");
        } else {
            repaired.extend_from_slice(piece);
        }
    }

    if repaired == text {
        None
    } else {
        Some(repaired)
    }
}

/// Splits text into pieces that are either one escape or the text between two escapes.
fn split_at_escapes(text: &[u8]) -> Vec<&[u8]> {
    let mut pieces: Vec<&[u8]> = Vec::new();
    let mut rest = text;
    while !rest.is_empty() {
        let length = match rest {
            [b'\\', b'u', hex @ ..]
                if hex.len() >= 4 && hex[..4].iter().all(u8::is_ascii_hexdigit) =>
            {
                6
            }
            [b'\\', ..] => rest.len().min(2),
            _ => rest
                .iter()
                .position(|byte| *byte == b'\\')
                .unwrap_or(rest.len()),
        };
        let (piece, after) = rest.split_at(length);
        pieces.push(piece);
        rest = after;
    }

    pieces
}

/// Whether the piece is an escape `\uDxxx` whose second hex digit is one of `second_digits`.
fn is_surrogate(piece: Option<&[u8]>, second_digits: &[u8]) -> bool {
    let Some([b'\\', b'u', b'd' | b'D', second, _, _]) = piece else {
        return false;
    };
    second_digits.contains(&second.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::{has_token, replace_unpaired_surrogates};

    #[test]
    fn token_counts_beside_any_valid_json() {
        let deep = "[".repeat(200) + &"]".repeat(200);
        for (other, is_valid) in [
            ("9908091e400", true),
            (r#""\ud83d""#, true),
            (&deep, true),
            ("1e", false),
        ] {
            let body = format!(r#"{{"a":{other},"token":"tok"}}"#);
            assert_eq!(has_token(body.as_bytes()), is_valid, "{body}");
        }
    }

    #[test]
    fn only_unpaired_surrogates_are_replaced() {
        for (text, expected) in [
            (r"a\ud83d\ude00b", None),
            (r"\u00e4\n\\ud83d\ud7ff", None),
            (r"\ud83", None),
            (r"x\uD83Dy", Some(r"x\ufffdy")),
            (r"\uDe00\n", Some(r"\ufffd\n")),
            (r"\ud83d\ud83d\ude00", Some(r"\ufffd\ud83d\ude00")),
            (r"\ud83d\ude00\ude00", Some(r"\ud83d\ude00\ufffd")),
            (r"\\\ud83d", Some(r"\\\ufffd")),
        ] {
            let got = replace_unpaired_surrogates(text.as_bytes());
            assert_eq!(got.as_deref(), expected.map(str::as_bytes), "{text}");
        }
    }
}
