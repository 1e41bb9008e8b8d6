//! Splits a JSON Web Token in its compact form (RFC 7515, section 7.1).

/// The parts of a token, neither decoded nor verified.
#[derive(Clone, Copy)]
#[allow(missing_debug_implementations, reason = "a token is a credential")]
pub struct JwtParts<'a> {
    /// The first part, which names the algorithm and the key.
    pub header: &'a str,
    /// The second part, also called the payload.
    pub claims: &'a str,
    /// The third part, which proves who issued the token.
    pub signature: &'a str,
    /// What the signature covers: the header, a dot, and the claims.
    pub signed_text: &'a str,
}

impl<'a> JwtParts<'a> {
    /// Splits a token. Returns `None` unless it has exactly three parts.
    pub fn split(text: &'a str) -> Option<Self> {
        let parts = Self::split_leniently(text)?;
        if parts.signature.contains('.') {
            return None;
        }
        Some(parts)
    }

    /// Splits a text that begins with a token. Everything after the second dot goes into
    /// `signature`, including any text that follows the token.
    ///
    /// This is for searching. To verify a token, use [`Self::split`].
    pub fn split_leniently(text: &'a str) -> Option<Self> {
        let (header, rest) = text.split_once('.')?;
        let (claims, signature) = rest.split_once('.')?;

        Some(Self {
            header,
            claims,
            signature,
            signed_text: &text[..header.len() + 1 + claims.len()],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::JwtParts;

    #[test]
    fn token_has_exactly_three_parts() {
        let parts = JwtParts::split("a.bb.c").expect("three parts");
        assert_eq!(
            [parts.header, parts.claims, parts.signature],
            ["a", "bb", "c"]
        );
        assert_eq!(parts.signed_text, "a.bb");

        for text in ["", "a", "a.b", "a.b.c.", ".a.b.c", "a.b.c.d.e"] {
            assert!(JwtParts::split(text).is_none(), "{text}");
        }
    }

    #[test]
    fn lenient_split_allows_text_after_the_token() {
        let parts = JwtParts::split_leniently("a.b.c. Thanks.").expect("a token");
        assert_eq!(parts.claims, "b");
    }
}
