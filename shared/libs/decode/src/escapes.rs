//! Removes the escapes of JSON, URLs and HTML, also several layers of them. Nothing is parsed, so
//! this works on broken JSON too, and on JSON or URLs inside strings.

use crate::utf8_or_latin1;
use hooks_input::json::{MAX_ESCAPE_BYTES, decode_escape};
use html5gum::{Token, Tokenizer};
use std::borrow::Cow;
use std::ops::ControlFlow;

/// How deeply encodings may be nested. A URL in JSON in a JSON string in a form needs three rounds.
const MAX_LAYERS: usize = 3;
/// The length of the longest name of an HTML entity, in bytes.
const MAX_ENTITY_NAME: usize = 31;
/// The named entities with which frameworks escape HTML.
const USUAL_ENTITIES: [&[u8]; 4] = [b"&amp;", b"&lt;", b"&gt;", b"&quot;"];

/// A kind of escapes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Escapes {
    /// `\n` and `\u00e9`
    Json,
    /// `%40`
    Percent,
    /// `&#64;` and `&euml;`
    Html,
}

/// What stands at a `\`, `%` or `&`.
enum Reading {
    /// An escape with this length.
    Escape(usize),
    /// What may be the beginning of an escape, inside of which the text ends.
    CutOff,
    /// The character itself.
    Plain,
}

/// Reads the start of a text, and appends the value of the escape that stands there.
type Read = fn(&[u8], &mut Vec<u8>) -> Reading;

impl Escapes {
    /// Removes one layer. Invalid escapes stay as they are. None if the text has no others.
    pub fn decode(self, text: &str) -> Option<String> {
        let mut decoded = Vec::new();
        let mut copied = 0;
        self.each(text.as_bytes(), |at, reading, value| {
            if let Reading::Escape(length) = reading {
                decoded.extend_from_slice(&text.as_bytes()[copied..at]);
                decoded.extend_from_slice(value);
                copied = at + length;
            }
            ControlFlow::Continue(())
        });
        if copied == 0 {
            return None;
        }

        decoded.extend_from_slice(&text.as_bytes()[copied..]);
        let decoded = String::from_utf8(decoded);
        Some(decoded.unwrap_or_else(|error| utf8_or_latin1(error.as_bytes()).into_owned()))
    }

    /// Visits the position of each possible escape, with what stands there and its value.
    fn each(self, text: &[u8], mut visit: impl FnMut(usize, Reading, &[u8]) -> ControlFlow<()>) {
        let (first_byte, read): (u8, Read) = match self {
            Self::Json => (b'\\', read_json),
            Self::Percent => (b'%', read_percent),
            Self::Html => (b'&', read_entity),
        };

        let mut value = Vec::new();
        let mut unread = 0;
        for at in memchr::memchr_iter(first_byte, text) {
            if at < unread {
                continue;
            }

            value.clear();
            let reading = read(&text[at..], &mut value);
            if let Reading::Escape(length) = reading {
                unread = at + length;
            }
            if visit(at, reading, &value).is_break() {
                return;
            }
        }
    }
}

fn read_json(text: &[u8], value: &mut Vec<u8>) -> Reading {
    if let Some((character, length)) = decode_escape(text) {
        value.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        return Reading::Escape(length);
    }

    match text {
        [_] => Reading::CutOff,
        // The text may end inside the escape, or inside the second one of a surrogate pair.
        [_, b'u', ..] if text.len() < MAX_ESCAPE_BYTES => Reading::CutOff,
        _ => Reading::Plain,
    }
}

fn read_percent(text: &[u8], value: &mut Vec<u8>) -> Reading {
    let Some(escape) = text.get(.."%xx".len()) else {
        return Reading::CutOff;
    };

    value.extend(percent_encoding::percent_decode(escape));
    if value.len() == 1 {
        return Reading::Escape(escape.len());
    }
    Reading::Plain
}

fn read_entity(text: &[u8], value: &mut Vec<u8>) -> Reading {
    let name = text["&".len()..].iter().take(MAX_ENTITY_NAME);
    let name = name.take_while(|byte| byte.is_ascii_alphanumeric() || **byte == b'#');

    let Some(entity) = text.get(..name.count() + "&;".len()) else {
        let begins_usual = USUAL_ENTITIES.iter().any(|usual| usual.starts_with(text));
        if text.starts_with(b"&#") || (text.len() > 1 && begins_usual) {
            return Reading::CutOff;
        }
        return Reading::Plain;
    };
    if !entity.ends_with(b";") {
        return Reading::Plain;
    }

    for token in Tokenizer::new(entity).flatten() {
        if let Token::String(part) = token {
            value.extend_from_slice(&part.value);
        }
    }
    if value == entity {
        return Reading::Plain;
    }
    Reading::Escape(entity.len())
}

/// The text as it is, and then after each step towards a text without escapes. `decode` does a
/// step, and is usually [`Escapes::decode`].
pub fn steps(
    text: &str,
    decode: fn(Escapes, &str) -> Option<String>,
) -> impl Iterator<Item = Cow<'_, str>> {
    let round = [Escapes::Json, Escapes::Percent, Escapes::Html];
    let mut kinds = [round; MAX_LAYERS].into_iter().flatten();

    std::iter::successors(Some(Cow::Borrowed(text)), move |text| {
        kinds.find_map(|kind| decode(kind, text)).map(Cow::Owned)
    })
}

/// A text after zero or more layers of decoding, which knows where each byte came from.
///
/// Every `+` is replaced with a space, as forms mean it. An escape that the end of the text has cut
/// off is dropped.
#[derive(Debug)]
pub struct Traced {
    /// The decoded text.
    pub bytes: Vec<u8>,
    /// The position of each byte in the original text, followed by the end of the last byte.
    pub offsets: Vec<usize>,
}

impl Traced {
    /// Visits the text itself, and the result of every sequence of decodings that changes it. Unlike
    /// [`steps`], this also finds a text that itself looks like an escape, at several times the cost.
    pub fn each_decoding(text: &[u8], visit: &mut impl FnMut(&Self)) {
        let undecoded = Self {
            bytes: text.iter().copied().map(plus_to_space).collect(),
            offsets: (0..=text.len()).collect(),
        };
        undecoded.descend(MAX_LAYERS, visit);

        // A page escapes a text last, so HTML is only ever the outermost layer.
        if let Some(unescaped) = undecoded.decode(Escapes::Html) {
            unescaped.descend(MAX_LAYERS - 1, visit);
        }
    }

    /// Visits this text, and every text that results from up to `layers` more decodings.
    fn descend(&self, layers: usize, visit: &mut impl FnMut(&Self)) {
        visit(self);
        if layers == 0 {
            return;
        }

        for kind in [Escapes::Percent, Escapes::Json] {
            if let Some(decoded) = self.decode(kind) {
                decoded.descend(layers - 1, visit);
            }
        }
    }

    /// Removes one layer. None if that changes nothing.
    fn decode(&self, kind: Escapes) -> Option<Self> {
        let (mut bytes, mut offsets) = (Vec::new(), Vec::new());
        let (mut copied, mut end) = (0, self.bytes.len());

        kind.each(&self.bytes, |at, reading, value| {
            match reading {
                Reading::Escape(length) => {
                    bytes.extend_from_slice(&self.bytes[copied..at]);
                    bytes.extend(value.iter().copied().map(plus_to_space));
                    offsets.extend_from_slice(&self.offsets[copied..at]);
                    offsets.resize(bytes.len(), self.offsets[at]);
                    copied = at + length;
                }
                Reading::CutOff => {
                    end = at;
                    return ControlFlow::Break(());
                }
                Reading::Plain => {}
            }
            ControlFlow::Continue(())
        });
        if copied == 0 && end == self.bytes.len() {
            return None;
        }

        bytes.extend_from_slice(&self.bytes[copied..end]);
        offsets.extend_from_slice(&self.offsets[copied..=end]);
        Some(Self { bytes, offsets })
    }
}

fn plus_to_space(byte: u8) -> u8 {
    if byte == b'+' { b' ' } else { byte }
}
