//! Undoes percent, form and JSON encoding, and remembers where each byte came from.

/// How many encodings may lie on top of each other, such as JSON in a URL in JSON.
const MAX_LAYERS: usize = 3;

/// One way to read a text. A `+` counts as a space, because forms write one for the other.
pub(super) struct Decoded {
    pub bytes: Vec<u8>,
    /// Where each byte begins in the text, and where the last one ends.
    pub offsets: Vec<usize>,
}

/// What a text begins with, in one encoding.
enum Start {
    Plain,
    /// An escape of this length for one byte.
    Byte(u8, usize),
    /// An escape of this length for one character.
    Character(char, usize),
    /// The text ends inside an escape.
    Cut,
}

/// Calls `visit` with the text itself, and with the result of each order of decoding that changes it.
pub(super) fn each_reading(text: &[u8], visit: &mut impl FnMut(&Decoded)) {
    let bytes = text.iter().copied().map(without_plus).collect();
    Decoded {
        bytes,
        offsets: (0..=text.len()).collect(),
    }
    .descend(MAX_LAYERS, visit);
}

impl Decoded {
    fn descend(&self, layers: usize, visit: &mut impl FnMut(&Self)) {
        visit(self);
        for encoding in [percent, json].into_iter().filter(|_| layers > 0) {
            let decoded = self.decode(encoding);
            if decoded.bytes.len() < self.bytes.len() {
                decoded.descend(layers - 1, visit);
            }
        }
    }

    fn decode(&self, encoding: fn(&[u8]) -> Start) -> Self {
        let (mut bytes, mut offsets, mut at) = (Vec::new(), Vec::new(), 0);
        while let Some(&first) = self.bytes.get(at) {
            let mut buffer = [0; 4];
            let (decoded, length): (&[u8], _) = match encoding(&self.bytes[at..]) {
                Start::Plain => (&[first], 1),
                Start::Byte(byte, length) => (&[byte], length),
                Start::Character(character, length) => {
                    (character.encode_utf8(&mut buffer).as_bytes(), length)
                }
                Start::Cut => break,
            };
            bytes.extend(decoded.iter().copied().map(without_plus));
            offsets.resize(bytes.len(), self.offsets[at]);
            at += length;
        }
        offsets.push(self.offsets[at]);
        Self { bytes, offsets }
    }
}

fn without_plus(byte: u8) -> u8 {
    if byte == b'+' { b' ' } else { byte }
}

fn percent(text: &[u8]) -> Start {
    match text {
        [b'%', high, low, ..] => {
            hex(&[*high, *low]).map_or(Start::Plain, |byte| Start::Byte(byte as u8, 3))
        }
        [b'%', ..] => Start::Cut,
        _ => Start::Plain,
    }
}

fn json(text: &[u8]) -> Start {
    match text {
        [b'\\', byte @ (b'"' | b'\\' | b'/'), ..] => Start::Byte(*byte, 2),
        [b'\\', b'b', ..] => Start::Byte(0x08, 2),
        [b'\\', b'f', ..] => Start::Byte(0x0c, 2),
        [b'\\', b'n', ..] => Start::Byte(b'\n', 2),
        [b'\\', b'r', ..] => Start::Byte(b'\r', 2),
        [b'\\', b't', ..] => Start::Byte(b'\t', 2),
        [b'\\', b'u', ..] => unicode(text),
        [b'\\'] => Start::Cut,
        _ => Start::Plain,
    }
}

/// Reads `\u00e9`, or two such escapes for a character beyond the first 65,536.
fn unicode(text: &[u8]) -> Start {
    const LENGTH: usize = 6;
    let units = text
        .chunks_exact(LENGTH)
        .map_while(|escape| hex(escape.strip_prefix(b"\\u")?));
    match char::decode_utf16(units).next() {
        Some(Ok(character)) => Start::Character(character, LENGTH * character.len_utf16()),
        _ if text.len() < 2 * LENGTH => Start::Cut,
        _ => Start::Plain,
    }
}

/// The value of at most four hexadecimal digits.
fn hex(digits: &[u8]) -> Option<u16> {
    digits.iter().try_fold(0, |value, digit| {
        Some((value << 4) | char::from(*digit).to_digit(16)? as u16)
    })
}
