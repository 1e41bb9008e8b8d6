//! Compares how the relay and independent parsers read form and JSON bodies.

use crate::random::Random;
use crate::vectors::checked;
use hooks_core::Secret;
use hooks_verify::{OwnedRequest, Settings, Verdict, Verifier};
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
    let now = OffsetDateTime::UNIX_EPOCH;
    let verifier = |from: &str, id: &str| {
        let verifier = json!({"type": "token", "from": from, "id": id});
        let settings = Settings {
            verifier,
            secrets: vec![Secret::from(TOKEN)],
            ..Settings::default()
        };
        Verifier::compile(&settings).expect("a good table").verifier
    };
    let mut parts = OwnedRequest {
        method: "POST".into(),
        target: "/".into(),
        headers: Vec::new(),
        body: form(random),
        remote_addr: None,
    };
    let values: Vec<String> = url::form_urlencoded::parse(&parts.body)
        .filter(|(name, _)| name == "f")
        .map(|(_, value)| value.into_owned())
        .collect();
    let there = values.first().is_some_and(|first| first == TOKEN)
        && values.iter().all(|value| value == TOKEN);
    let verdict = checked(&verifier("form:f", "form:g"), &parts, now);
    assert_eq!(
        matches!(verdict, Verdict::Ok(_)),
        there,
        "form {}: {verdict:?}",
        parts.body.escape_ascii()
    );

    let mut root = json_value(random, 4);
    if let (Value::Object(map), true) = (&mut root, random.one_in(2)) {
        map.insert("token".into(), json!(TOKEN));
    }
    parts.body = root.to_string().into_bytes();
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
    let there = has_token(&parts.body);
    let verdict = checked(
        &verifier("json:/token", &format!("json:{pointer}")),
        &parts,
        now,
    );
    assert_eq!(
        matches!(verdict, Verdict::Ok(_)),
        there,
        "JSON {}: {verdict:?}",
        parts.body.escape_ascii()
    );
    let (Verdict::Ok(verified), Ok(root)) = (verdict, serde_json::from_slice::<Value>(&parts.body))
    else {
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
        verified.delivery_id.as_deref(),
        expected.as_deref(),
        "{pointer} of {}",
        parts.body.escape_ascii()
    );
}

/// Whether a JSON body has the token. The relay also reads bodies that fit into no [`Value`]: those with a byte order
/// mark, an unpaired surrogate, a number beyond `f64`, or deep nesting.
fn has_token(body: &[u8]) -> bool {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    let repaired = replace_unpaired_surrogates(body);
    let members: HashMap<String, &RawValue> =
        serde_json::from_slice(repaired.as_deref().unwrap_or(body)).unwrap_or_default();
    members.get("token").is_some_and(|token| {
        serde_json::from_str::<String>(token.get()).is_ok_and(|text| text == TOKEN)
    })
}

/// Replaces each escaped unpaired surrogate with `\ufffd`. Returns `None` if there is none.
fn replace_unpaired_surrogates(text: &[u8]) -> Option<Vec<u8>> {
    // Each piece is one escape or the text between two escapes.
    let mut pieces: Vec<&[u8]> = Vec::new();
    let mut rest = text;
    while !rest.is_empty() {
        let length = match rest {
            [b'\\', b'u', hex @ ..]
                if hex
                    .iter()
                    .take(4)
                    .filter(|byte| byte.is_ascii_hexdigit())
                    .count()
                    == 4 =>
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
    let second = |piece: Option<&&[u8]>, wanted: &[u8]| {
        piece.is_some_and(|piece| {
            piece.starts_with(br"\u")
                && piece.len() == 6
                && piece[2].eq_ignore_ascii_case(&b'd')
                && wanted.contains(&piece[3].to_ascii_lowercase())
        })
    };
    let high = |at: usize| second(pieces.get(at), b"89ab");
    let low = |at: usize| second(pieces.get(at), b"cdef");
    let half = |at: usize| match (high(at), low(at)) {
        (true, _) => !low(at + 1),
        (_, true) => at == 0 || !high(at - 1),
        _ => false,
    };
    let halves: Vec<bool> = (0..pieces.len()).map(half).collect();
    halves.contains(&true).then(|| {
        let mend = |(piece, half): (&&[u8], &bool)| {
            if *half {
                br"\ufffd".to_vec()
            } else {
                piece.to_vec()
            }
        };
        pieces.iter().zip(&halves).flat_map(mend).collect()
    })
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
        for (text, wanted) in [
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
            assert_eq!(got.as_deref(), wanted.map(str::as_bytes), "{text}");
        }
    }
}
