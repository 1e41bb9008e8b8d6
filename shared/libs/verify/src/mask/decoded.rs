//! Undoes percent, form, JSON and HTML encoding, so that a secret can be found however it was
//! escaped. Remembers where each byte came from, so that the secret can be masked in the original.

use hooks_input::json::{MAX_ESCAPE_BYTES, decode_escape};

/// The maximum number of nested encodings that are undone, such as JSON in a URL in JSON.
const MAX_LAYERS: usize = 3;

/// The entities with which frameworks escape HTML.
const ENTITIES: [(&str, u8); 12] = [
    ("&amp;", b'&'),
    ("&lt;", b'<'),
    ("&gt;", b'>'),
    ("&quot;", b'"'),
    ("&#34;", b'"'),
    ("&#39;", b'\''),
    ("&#039;", b'\''),
    ("&#x27;", b'\''),
    ("&#43;", b'+'),
    ("&#x2B;", b'+'),
    ("&#x2F;", b'/'),
    ("&#x3D;", b'='),
];

/// A text after zero or more layers of decoding. Every `+` is replaced with a space, because forms
/// encode a space as `+`.
pub(super) struct DecodedText {
    pub bytes: Vec<u8>,
    /// The position of each byte in the original text, followed by the end of the last byte.
    pub offsets: Vec<usize>,
}

/// The escape sequence that a text begins with in a given encoding, or `Plain` if there is none.
enum EscapeSequence {
    Plain,
    /// The decoded byte, and the length of its escape.
    Byte(u8, usize),
    /// The decoded character, and the length of its escape.
    Character(char, usize),
    /// The text ends inside an escape.
    TruncatedEscape,
}

/// Calls `visit` with the text itself, and with the result of every sequence of decodings that
/// changes the text.
pub(super) fn for_each_decoding(text: &[u8], visit: &mut impl FnMut(&DecodedText)) {
    let undecoded = DecodedText {
        bytes: text.iter().copied().map(plus_to_space).collect(),
        offsets: (0..=text.len()).collect(),
    };
    undecoded.descend(MAX_LAYERS, visit);

    // A page escapes a text last, so HTML is only ever the outermost layer.
    if text.contains(&b'&') {
        let unescaped = undecoded.decode(html);
        if unescaped.bytes.len() < undecoded.bytes.len() {
            unescaped.descend(MAX_LAYERS - 1, visit);
        }
    }
}

impl DecodedText {
    /// Visits this text, and every text that results from up to `layers` more decodings.
    fn descend(&self, layers: usize, visit: &mut impl FnMut(&Self)) {
        visit(self);
        if layers == 0 {
            return;
        }

        for encoding in [percent, json] {
            let decoded = self.decode(encoding);
            // Every escape is longer than its value, so an equal length means no change.
            if decoded.bytes.len() < self.bytes.len() {
                decoded.descend(layers - 1, visit);
            }
        }
    }

    /// Removes one layer of an encoding.
    fn decode(&self, encoding: fn(&[u8]) -> EscapeSequence) -> Self {
        let mut bytes = Vec::new();
        let mut offsets = Vec::new();
        let mut at = 0;

        while let Some(&first) = self.bytes.get(at) {
            let mut buffer = [0; 4];
            let (decoded, length): (&[u8], _) = match encoding(&self.bytes[at..]) {
                EscapeSequence::Plain => (&[first], 1),
                EscapeSequence::Byte(byte, length) => (&[byte], length),
                EscapeSequence::Character(character, length) => {
                    (character.encode_utf8(&mut buffer).as_bytes(), length)
                }
                EscapeSequence::TruncatedEscape => break,
            };

            bytes.extend(decoded.iter().copied().map(plus_to_space));
            offsets.resize(bytes.len(), self.offsets[at]);
            at += length;
        }

        offsets.push(self.offsets[at]);
        Self { bytes, offsets }
    }
}

fn plus_to_space(byte: u8) -> u8 {
    if byte == b'+' { b' ' } else { byte }
}

fn percent(text: &[u8]) -> EscapeSequence {
    match text {
        [b'%', high, low, ..] => match hex_byte(*high, *low) {
            Some(byte) => EscapeSequence::Byte(byte, "%xx".len()),
            None => EscapeSequence::Plain,
        },
        [b'%', ..] => EscapeSequence::TruncatedEscape,
        _ => EscapeSequence::Plain,
    }
}

fn html(text: &[u8]) -> EscapeSequence {
    if !text.starts_with(b"&") {
        return EscapeSequence::Plain;
    }

    for (entity, byte) in ENTITIES {
        if text.starts_with(entity.as_bytes()) {
            return EscapeSequence::Byte(byte, entity.len());
        }
        if text.len() > 1 && entity.as_bytes().starts_with(text) {
            return EscapeSequence::TruncatedEscape;
        }
    }
    EscapeSequence::Plain
}

fn json(text: &[u8]) -> EscapeSequence {
    if let Some((character, length)) = decode_escape(text) {
        return EscapeSequence::Character(character, length);
    }

    match text {
        [b'\\'] => EscapeSequence::TruncatedEscape,
        // The text may end inside the escape, or inside the second one of a surrogate pair.
        [b'\\', b'u', ..] if text.len() < MAX_ESCAPE_BYTES => EscapeSequence::TruncatedEscape,
        _ => EscapeSequence::Plain,
    }
}

/// The value of two hexadecimal digits.
fn hex_byte(high: u8, low: u8) -> Option<u8> {
    let high = char::from(high).to_digit(16)?;
    let low = char::from(low).to_digit(16)?;
    Some((high * 16 + low) as u8)
}
