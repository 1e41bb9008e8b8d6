//! Tells a provider's events from the other texts that it signs with the same secret, such as the
//! query of Shopify's OAuth redirect. Whoever has such a signature could send that text as a body
//! (shared/docs/adr/0064-other-signed-texts.md).

use crate::config::fields::Fields;
use crate::verdict::Rejection;
use regex::bytes::{Regex, RegexBuilder};

const KEY: &str = "body_begins";
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The maximum size of a compiled pattern. A description of a few bytes needs far less.
const MAX_PATTERN_BYTES: usize = 64 << 10;

/// How the bodies of a provider's events begin.
#[derive(Debug)]
pub(super) struct BodyStart(Regex);

impl BodyStart {
    /// Reads a table's `body_begins`. `None` if the key is missing or invalid.
    pub(super) fn read(fields: &Fields<'_>) -> Option<Self> {
        let pattern = fields.text(KEY)?;
        let compiled = RegexBuilder::new(&format!("^(?:{pattern})"))
            .unicode(false)
            .size_limit(MAX_PATTERN_BYTES)
            .build();

        if compiled.is_err() {
            fields.error(KEY, "must be a short regular expression, such as '[{<]'");
        }
        compiled.ok().map(Self)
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
