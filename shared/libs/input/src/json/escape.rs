//! Decodes the escapes of JSON strings, one at a time, so that the caller knows where each
//! character came from and decides what a broken escape means.

/// The length of an escape such as `\u00e9`.
pub const UNICODE_ESCAPE_BYTES: usize = 6;
/// The length of the longest escape, which is a surrogate pair such as `\ud83d\ude00`.
pub const MAX_ESCAPE_BYTES: usize = 2 * UNICODE_ESCAPE_BYTES;

/// Decodes the escape that a text begins with, and returns its character and its length in bytes.
///
/// `None` if the text doesn't begin with a complete and valid escape. A surrogate without its other
/// half is not valid, because it stands for no character.
#[inline]
pub fn decode_escape(text: &[u8]) -> Option<(char, usize)> {
    let [b'\\', letter, ..] = text else {
        return None;
    };

    let character = match letter {
        b'"' | b'\\' | b'/' => char::from(*letter),
        b'b' => '\u{8}',
        b'f' => '\u{c}',
        b'n' => '\n',
        b'r' => '\r',
        b't' => '\t',
        b'u' => return decode_unicode(text),
        _ => return None,
    };
    Some((character, 2))
}

fn decode_unicode(text: &[u8]) -> Option<(char, usize)> {
    // The second escape is read only if the first is the start of a surrogate pair.
    let units = text.chunks(UNICODE_ESCAPE_BYTES).map_while(code_unit);
    let character = char::decode_utf16(units).next()?.ok()?;
    Some((character, UNICODE_ESCAPE_BYTES * character.len_utf16()))
}

/// The UTF-16 code unit of an escape such as `\u00e9`.
fn code_unit(escape: &[u8]) -> Option<u16> {
    let digits: &[u8; 4] = escape.strip_prefix(br"\u")?.first_chunk()?;
    digits.iter().try_fold(0, |unit, digit| {
        Some((unit << 4) | char::from(*digit).to_digit(16)? as u16)
    })
}
