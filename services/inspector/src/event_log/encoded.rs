//! Decodes the values in which providers wrap their data: Base64 and signed tokens.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use hooks_verify::JwtParts;

/// Decodes Base64 without padding, in either alphabet, and with any line breaks.
pub fn decode_base64(value: &str) -> Option<Vec<u8>> {
    let mut symbols = Vec::with_capacity(value.len());
    for byte in value.bytes() {
        match byte {
            b'\r' | b'\n' => {}
            b'-' => symbols.push(b'+'),
            b'_' => symbols.push(b'/'),
            _ => symbols.push(byte),
        }
    }
    STANDARD_NO_PAD.decode(symbols).ok()
}

/// Decodes the claims of a signed token, a compact JSON Web Signature (RFC 7515). The token's
/// header is skipped, because it only names keys and algorithms.
pub fn decode_claims(value: &str) -> Option<Vec<u8>> {
    let parts = JwtParts::split_leniently(value)?;

    // The header must be a JSON object, and `{` always encodes to Base64 that begins with `e`.
    if !parts.header.starts_with('e') {
        return None;
    }
    decode_base64(parts.claims)
}
