//! Compares the scanner for broken JSON, and the decoder of escapes, with `serde_json`.

use crate::bodies::json_value;
use crate::random::Random;
use hooks_input::json::{MAX_ESCAPE_BYTES, Token, TokenKind, decode_escape, tokens};
use serde_json::Value;

/// What valid and broken escapes are made of, separated by `|`.
const ESCAPE_PIECES: &str =
    r#"\|\|\u|\u|\ud83d|\uDBFF|\ude00|\uDC00|00|e9|d8|Dc|+|"|/|b|f|n|r|t|é"#;

pub fn run(random: &mut Random) {
    let value = json_value(random, 4);
    let mut text = if random.one_in(2) {
        format!("{value}").into_bytes()
    } else {
        format!("{value:#}").into_bytes()
    };
    check_valid(&text, &value);

    for _ in 0..random.below(4) {
        random.mutate(&mut text);
    }
    check_any(&text);
    check_cut(&text, random.below(text.len() + 1));

    let escapes = escapes(random);
    check_any(&escapes);
    for at in 0..escapes.len() {
        check_escape(&escapes[at..]);
    }
}

/// Checks that the tokens of a text are those that `serde_json` wrote for its value.
fn check_valid(text: &[u8], value: &Value) {
    let mut expected = Vec::new();
    push_tokens(value, &mut expected);

    let found: Vec<(TokenKind, String)> = tokens(text)
        .map(|token| {
            let written = String::from_utf8_lossy(&text[token.range()]);
            (token.kind, written.into_owned())
        })
        .collect();
    assert_eq!(found, expected, "{value}");
}

fn push_tokens(value: &Value, list: &mut Vec<(TokenKind, String)>) {
    let (open, children, close): (_, Vec<_>, _) = match value {
        Value::Array(items) => ("[", items.iter().map(|item| (None, item)).collect(), "]"),
        Value::Object(members) => {
            let members = members.iter().map(|(name, value)| (Some(name), value));
            ("{", members.collect(), "}")
        }
        Value::String(_) => return list.push((TokenKind::String, value.to_string())),
        _ => return list.push((TokenKind::Literal, value.to_string())),
    };

    list.push((TokenKind::Open, open.to_owned()));
    for (index, (name, child)) in children.into_iter().enumerate() {
        if index > 0 {
            list.push((TokenKind::Comma, ",".to_owned()));
        }
        if let Some(name) = name {
            push_tokens(&Value::from(name.as_str()), list);
        }
        push_tokens(child, list);
    }
    list.push((TokenKind::Close, close.to_owned()));
}

/// Checks what callers rely on in any text: the tokens are in order, they split no character, and
/// nothing that could be a value lies between them.
fn check_any(text: &[u8]) {
    let shown = text.escape_ascii();
    let is_skippable = |byte: &u8| !byte.is_ascii_alphanumeric() && !b"\"{}[],".contains(byte);
    let utf8 = std::str::from_utf8(text).ok();

    let mut previous_end = 0;
    for token in tokens(text) {
        let gap = &text[previous_end..token.start];
        assert!(gap.iter().all(is_skippable), "{shown}");
        assert!(!text[token.range()].is_empty(), "{shown}");
        let splits_character = utf8.is_some_and(|text| text.get(token.range()).is_none());
        assert!(!splits_character, "{shown}");
        previous_end = token.end;
    }
    assert!(text[previous_end..].iter().all(is_skippable), "{shown}");
}

/// Checks that cutting a text off changes only the token in which the cut lies.
fn check_cut(text: &[u8], length: usize) {
    let shorten = |mut token: Token| {
        if token.end > length && token.kind == TokenKind::String {
            token.kind = TokenKind::UnclosedString;
        }
        token.end = token.end.min(length);
        token
    };
    let expected = tokens(text)
        .take_while(|token| token.start < length)
        .map(shorten);

    let is_same = tokens(&text[..length]).eq(expected);
    assert!(is_same, "{length} bytes of {}", text.escape_ascii());
}

fn escapes(random: &mut Random) -> Vec<u8> {
    let pieces: Vec<&str> = ESCAPE_PIECES.split('|').collect();
    let mut text = Vec::new();
    for _ in 0..random.below(12) {
        text.extend(random.pick(&pieces).bytes());
    }

    if random.one_in(3) {
        random.mutate(&mut text);
    }
    text
}

/// Checks that a text begins with an escape exactly if `serde_json` reads one there.
fn check_escape(text: &[u8]) {
    let read = |length: usize| {
        let quoted = [b"\"", text.get(..length)?, b"\""].concat();
        let character: char = serde_json::from_slice(&quoted).ok()?;
        Some((character, length))
    };
    let expected = if text.starts_with(b"\\") {
        (1..=MAX_ESCAPE_BYTES).find_map(read)
    } else {
        None
    };

    assert_eq!(decode_escape(text), expected, "{}", text.escape_ascii());
}
