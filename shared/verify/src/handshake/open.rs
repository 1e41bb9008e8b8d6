//! The texts that handshakes sign for anybody. The same secret signs events, so a signature of such a text proves
//! nothing.

use super::response::{MAX_ECHO_BYTES, is_echoed};
use crate::keys::mac::Sink;
use regex::bytes::Regex;
use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Class, Hir, HirKind};

/// The patterns of these texts.
#[derive(Debug, Clone, Default)]
pub(crate) struct OpenTexts(pub(crate) Vec<Regex>);

impl OpenTexts {
    /// The texts of all these together. The tables of a source can share its secrets.
    pub(crate) fn union<'a>(all: impl IntoIterator<Item = &'a Self>) -> Self {
        Self(
            all.into_iter()
                .flat_map(|texts| texts.0.iter().cloned())
                .collect(),
        )
    }

    /// Whether a handshake would sign the text that `feed` writes. Holds only its beginning in memory.
    pub(crate) fn contains(&self, feed: impl FnOnce(&mut Sink<'_>)) -> bool {
        let mut text = Vec::new();
        feed(&mut |bytes| text.extend(bytes.iter().take(MAX_ECHO_BYTES + 1 - text.len())));
        std::str::from_utf8(&text).is_ok_and(is_echoed)
            && self.0.iter().any(|pattern| pattern.is_match(&text))
    }
}

/// Whether a text that matches the pattern can contain `{`, as every JSON object does.
pub(super) fn admits_brace(pattern: &str) -> bool {
    fn has_brace(hir: &Hir) -> bool {
        match hir.kind() {
            HirKind::Literal(literal) => literal.0.contains(&b'{'),
            HirKind::Class(Class::Unicode(class)) => {
                class.iter().any(|r| (r.start()..=r.end()).contains(&'{'))
            }
            HirKind::Class(Class::Bytes(class)) => {
                class.iter().any(|r| (r.start()..=r.end()).contains(&b'{'))
            }
            other => other.subs().iter().any(has_brace),
        }
    }
    ParserBuilder::new()
        .utf8(false)
        .build()
        .parse(pattern)
        .map_or(true, |hir| has_brace(&hir))
}
