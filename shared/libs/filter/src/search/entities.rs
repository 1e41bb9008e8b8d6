//! Decodes the entities of XML and HTML.

use html5gum::{Token, Tokenizer};

/// The length of the longest name of an HTML entity, in bytes.
const MAX_ENTITY_NAME: usize = 31;

/// The text of a body in XML or HTML, with its entities decoded. `None` for another body, or if it
/// has no entities.
pub(super) fn decode_markup(body: &[u8]) -> Option<String> {
    if !body.trim_ascii_start().starts_with(b"<") {
        return None;
    }
    decode_entities(std::str::from_utf8(body).ok()?)
}

/// Decodes HTML entities such as `&#64;` and `&euml;`. Returns `None` if the text has none.
pub fn decode_entities(text: &str) -> Option<String> {
    let mut decoded = String::new();
    let mut copied = 0;
    for (at, _) in text.match_indices('&') {
        if let Some((characters, length)) = entity(&text[at..]) {
            decoded.push_str(&text[copied..at]);
            decoded.push_str(&characters);
            copied = at + length;
        }
    }

    if copied == 0 {
        return None;
    }
    Some(decoded + &text[copied..])
}

/// Decodes the entity at the start of a text. Returns its characters and its length in bytes.
fn entity(text: &str) -> Option<(String, usize)> {
    let name_length = text["&".len()..]
        .bytes()
        .take(MAX_ENTITY_NAME)
        .take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'#')
        .count();
    let entity = text.get(..name_length + "&;".len())?;
    if !entity.ends_with(';') {
        return None;
    }

    let mut characters = String::new();
    for token in Tokenizer::new(entity).flatten() {
        if let Token::String(part) = token {
            characters.push_str(&String::from_utf8_lossy(&part.value));
        }
    }

    if characters == entity {
        return None;
    }
    Some((characters, entity.len()))
}
