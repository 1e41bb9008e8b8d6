//! An *open text* is a text that a handshake signs for anybody who asks. Braintree, for example,
//! checks a URL by sending an unsigned challenge, and expects the challenge's HMAC in the response.
//!
//! The same secret signs events, so an attacker could have a text signed and then send it as an
//! event. Verification therefore rejects a request whose signed text is an open text.

use super::response::{MAX_ECHO_BYTES, is_safe_to_echo};
use crate::keys::mac::Sink;
use regex::bytes::Regex;
use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Class, Hir, HirKind};

/// The patterns of the texts that a source's handshakes sign for anybody.
#[derive(Debug, Clone, Default)]
pub(crate) struct OpenTexts(pub(crate) Vec<Regex>);

impl OpenTexts {
    /// Combines the open texts of several schemes, because they can share the source's secrets.
    pub(crate) fn union<'a>(all: impl IntoIterator<Item = &'a Self>) -> Self {
        Self(
            all.into_iter()
                .flat_map(|texts| texts.0.iter().cloned())
                .collect(),
        )
    }

    /// Whether a handshake would sign the text that `feed` writes.
    pub(crate) fn contains(&self, feed: impl FnOnce(&mut Sink<'_>)) -> bool {
        // One byte beyond the limit is enough to see that the text is too long.
        let mut text = Vec::new();
        feed(&mut |bytes| text.extend(bytes.iter().take(MAX_ECHO_BYTES + 1 - text.len())));

        std::str::from_utf8(&text).is_ok_and(is_safe_to_echo)
            && self.0.iter().any(|pattern| pattern.is_match(&text))
    }
}

/// Whether a text that matches the pattern can contain `{`, as every JSON object does.
pub(super) fn admits_brace(pattern: &str) -> bool {
    match ParserBuilder::new().utf8(false).build().parse(pattern) {
        Ok(hir) => has_brace(&hir),
        // Assume the worst of a pattern that cannot be analyzed.
        Err(_) => true,
    }
}

fn has_brace(hir: &Hir) -> bool {
    match hir.kind() {
        HirKind::Literal(literal) => literal.0.contains(&b'{'),
        HirKind::Class(Class::Unicode(class)) => class
            .iter()
            .any(|range| (range.start()..=range.end()).contains(&'{')),
        HirKind::Class(Class::Bytes(class)) => class
            .iter()
            .any(|range| (range.start()..=range.end()).contains(&b'{')),
        other => other.subs().iter().any(has_brace),
    }
}
