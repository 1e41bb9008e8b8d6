//! Masks credentials inside a body. Works on truncated and malformed bodies too, so that nothing
//! slips through. All other bytes stay unchanged.

use super::MASK;
use hooks_decode::form;
use hooks_input::json::{Token, TokenKind, tokens};
use memchr::memmem;

/// Masks values in a query or a form body. `should_mask` gets each decoded name, and says whether
/// to mask its value.
pub(super) fn pairs(text: &[u8], should_mask: impl Fn(&str) -> bool) -> Vec<u8> {
    let mut masked = Vec::with_capacity(text.len() + 1);
    for pair in text.split(|b| *b == b'&') {
        match pair.iter().position(|b| *b == b'=') {
            Some(at) if should_mask(&String::from_utf8_lossy(&form::decode(&pair[..at]))) => {
                masked.extend([&pair[..=at], MASK.as_bytes()].concat());
            }
            _ => masked.extend_from_slice(pair),
        }
        masked.push(b'&');
    }

    // Remove the `&` after the last pair.
    masked.pop();
    masked
}

/// Masks the fields of a multipart form that `should_mask` selects by name.
pub(super) fn multipart(
    text: &[u8],
    delimiter: &str,
    should_mask: impl Fn(&str) -> bool,
) -> Vec<u8> {
    // The first delimiter needs no line break before it.
    let opening = delimiter.trim_start().as_bytes();
    let Some(start) = memmem::find(text, opening) else {
        return text.to_vec();
    };
    let (preamble, parts) = text.split_at(start + opening.len());

    let mut masked = preamble.to_vec();
    let mut copied_until = 0;
    let mut part_start = 0;
    for part_end in memmem::find_iter(parts, delimiter).chain([parts.len()]) {
        if let Some((name, value)) = form::field(&parts[part_start..part_end])
            && should_mask(&name)
            && !value.is_empty()
        {
            masked.extend_from_slice(&parts[copied_until..part_end - value.len()]);
            masked.extend_from_slice(MASK.as_bytes());
            copied_until = part_end;
        }
        part_start = part_end + delimiter.len();
    }

    masked.extend_from_slice(&parts[copied_until..]);
    masked
}

/// Masks all values under the names that `should_mask` selects, at any depth of a JSON text.
pub(super) fn json(text: &[u8], should_mask: impl Fn(&str) -> bool) -> Vec<u8> {
    let mut masked = Vec::with_capacity(text.len());
    let mut copied_until = 0;
    let mut follows_hidden_name = false;
    // The number of open lists and objects in which everything is masked.
    let mut hidden_depth = 0_usize;

    for token in tokens(text) {
        let is_hidden = follows_hidden_name || hidden_depth > 0;
        follows_hidden_name = false;

        match token.kind {
            TokenKind::Open if is_hidden => hidden_depth += 1,
            TokenKind::Close => hidden_depth = hidden_depth.saturating_sub(1),
            TokenKind::String if is_name(text, token) => {
                let name = serde_json::from_slice::<String>(&text[token.range()]);
                follows_hidden_name = name.is_ok_and(|name| should_mask(&name));
            }
            TokenKind::String | TokenKind::UnclosedString | TokenKind::Literal if is_hidden => {
                masked.extend_from_slice(&text[copied_until..token.start]);
                masked.push(b'"');
                masked.extend_from_slice(MASK.as_bytes());
                if token.kind != TokenKind::UnclosedString {
                    masked.push(b'"');
                }
                copied_until = token.end;
            }
            _ => {}
        }
    }

    masked.extend_from_slice(&text[copied_until..]);
    masked
}

/// Whether a string is the name of a member, because a colon follows it.
fn is_name(text: &[u8], string: Token) -> bool {
    text[string.end..].trim_ascii_start().starts_with(b":")
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn is_state(name: &str) -> bool {
        name == "state"
    }

    fn json_text(text: &str) -> String {
        String::from_utf8(json(text.as_bytes(), is_state)).unwrap()
    }

    #[test]
    fn only_values_of_hidden_names_are_masked() {
        for (text, masked) in [
            (
                r#"{ "state" : "se\"cret" , "b":"state"}"#,
                r#"{ "state" : "***" , "b":"state"}"#,
            ),
            (
                r#"[{"state":12.5e3},{"x":{"state":null}}]"#,
                r#"[{"state":"***"},{"x":{"state":"***"}}]"#,
            ),
            (
                r#"{"state":"a","state":"b"}"#,
                r#"{"state":"***","state":"***"}"#,
            ),
            (r#"{"\u0073tate":"a"}"#, r#"{"\u0073tate":"***"}"#),
            (
                r#"{"state":["a",{"k":"b"}],"c":"d"}"#,
                r#"{"state":["***",{"k":"***"}],"c":"d"}"#,
            ),
            (
                r#"{"states":"a","State":"b"}"#,
                r#"{"states":"a","State":"b"}"#,
            ),
            (r#"{"state":}"#, r#"{"state":}"#),
            ("{\"state\":\"cut o", "{\"state\":\"***"),
            ("{\"state\":\"cut \\", "{\"state\":\"***"),
            (
                "\u{feff}{broken \"state\":\"a\" x",
                "\u{feff}{broken \"state\":\"***\" x",
            ),
            ("", ""),
        ] {
            assert_eq!(json_text(text), masked, "{text}");
        }
    }

    #[test]
    fn pairs_are_matched_by_their_decoded_names() {
        let masked = |text: &[u8]| String::from_utf8(pairs(text, |name| name == "a b")).unwrap();
        assert_eq!(
            masked(b"x=1&a+b=secret&%61%20b=other=x&a b&ab=2"),
            "x=1&a+b=***&%61%20b=***&a b&ab=2"
        );
    }

    proptest! {
        #[test]
        fn text_without_the_name_stays_unchanged(
            text in proptest::collection::vec(any::<u8>(), 0..80)
        ) {
            prop_assert_eq!(json(&text, is_state), text.clone());
            prop_assert_eq!(pairs(&text, is_state), text);
        }

        #[test]
        fn secret_in_a_truncated_body_is_masked(cut in 0_usize..60, space in "[ \n\t]{0,3}") {
            let text =
                format!("{{\"a\":[1,\"x\"],\"state\"{space}:{space}\"0123456789\",\"b\":2}}");

            let masked = json(&text.as_bytes()[..cut.min(text.len())], is_state);

            prop_assert!(!masked.windows(3).any(|part| part == b"012"));
        }
    }

    #[test]
    fn multipart_form_is_masked_however_it_ends() {
        let part = |name: &str, value: &str| {
            format!("--b\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
        };
        let parts = [part("other", "visible"), part("state", "hidden")]
            .concat()
            .repeat(201);

        for end in ["", "\r\n--b\r\nContent-Dis", "\r\n--b--\r\n"] {
            let text = format!("{}{end}", parts.trim_end());
            let masked = multipart(text.as_bytes(), "\r\n--b", is_state);

            assert_eq!(masked, text.replace("hidden", MASK).as_bytes(), "{end}");
        }
    }
}
