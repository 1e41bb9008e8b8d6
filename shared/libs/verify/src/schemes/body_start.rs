//! Tells a provider's events from the other texts that it signs with the same secret, such as the
//! query of Shopify's OAuth redirect. Whoever has such a signature could send that text as a body
//! (docs/design/verification.md#other-signed-texts).

use crate::verdict::Rejection;
use hooks_input::settings::parsed;
use regex::bytes::{Regex, RegexBuilder};
use serde::{Deserialize, Deserializer};

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The maximum size of a compiled pattern. A description of a few bytes needs far less.
const MAX_PATTERN_BYTES: usize = 64 << 10;

/// How the bodies of a provider's events begin.
#[derive(Debug, Clone)]
pub(crate) struct BodyStart(Regex);

impl<'de> Deserialize<'de> for BodyStart {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        parsed(from, Self::parse)
    }
}

impl BodyStart {
    fn parse(pattern: &str) -> Result<Self, &'static str> {
        RegexBuilder::new(&format!("^(?:{pattern})"))
            .unicode(false)
            .size_limit(MAX_PATTERN_BYTES)
            .build()
            .map(Self)
            .map_err(|_| "must be a short regular expression, such as '[{<]'")
    }

    /// Rejects a body that begins in another way. The rest isn't parsed, because a provider's own
    /// JSON can be invalid.
    pub(super) fn check(&self, body: &[u8]) -> Result<(), Rejection> {
        let text = body.strip_prefix(BYTE_ORDER_MARK).unwrap_or(body);
        if self.0.is_match(text) {
            return Ok(());
        }

        let rejection = Rejection::malformed("the body doesn't begin as the provider's events do");
        Err(rejection.with_advice(
            "The signature matches, but the provider also signs other texts with this secret, so \
             anybody who has seen one could have sent it. If the request is a genuine event, \
             change `body_begins` in the source's verifier.",
        ))
    }
}
