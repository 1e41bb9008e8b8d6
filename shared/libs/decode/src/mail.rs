//! Finds and decodes what an email has encoded: quoted-printable parts (RFC 2045), and encoded words
//! in headers (RFC 2047). The email may stand anywhere in a longer text, such as a form.

use crate::{Charset, utf8_or_latin1};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use quoted_printable::ParseMode;
use regex::Regex;
use std::sync::LazyLock;

/// An encoded word, with its character set, its encoding and its content.
const WORD: &str = r"=\?([a-z0-9_.:-]+)(?:\*[a-z-]+)?\?([bq])\?([!->@-~]*)\?=";

static ONE_WORD: LazyLock<Regex> = LazyLock::new(|| pattern(WORD));
/// The spaces between two encoded words are no part of the text.
static ADJACENT_WORDS: LazyLock<Regex> = LazyLock::new(|| pattern(&format!(r"(?:{WORD}\s*)+")));
static QUOTED_PRINTABLE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"content-transfer-encoding:\s*quoted-printable"));
static CHARSET: LazyLock<Regex> = LazyLock::new(|| pattern(r#"charset="?([a-z0-9_.:-]+)"#));
static EMPTY_LINE: LazyLock<Regex> = LazyLock::new(|| pattern(r"\n\r?\n"));
/// A boundary with the first header of the next part, or the last boundary.
static END_OF_PART: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"\n--[!-~]+(?:\r?\ncontent-|--\r?\n)"));

fn pattern(text: &str) -> Regex {
    Regex::new(&format!("(?i-u){text}")).expect("a valid pattern")
}

/// A decoded part or header of an email.
#[derive(Debug, PartialEq, Eq)]
pub struct MailText {
    /// The text.
    pub text: String,
    /// False if it is broken, or not valid in its character set, so that `text` is a guess.
    pub is_exact: bool,
}

impl MailText {
    fn new(bytes: Option<Vec<u8>>, label: Option<&str>) -> Self {
        let charset = label.and_then(|label| Charset::named(label.as_bytes()));
        let exact =
            (bytes.as_ref()).and_then(|bytes| charset.unwrap_or(Charset::UTF_8).decode(bytes));
        let is_exact = exact.is_some();
        let text = exact.unwrap_or_else(|| utf8_or_latin1(bytes.as_deref().unwrap_or_default()));

        Self {
            text: text.into_owned(),
            is_exact,
        }
    }
}

/// Decodes all that the emails in a text have encoded. Empty if there is nothing.
pub fn decode(text: &str) -> Vec<MailText> {
    let mut texts = Vec::new();

    // Each header is read with the text up to its neighbours, which keeps the time linear.
    let headers: Vec<_> = QUOTED_PRINTABLE.find_iter(text).collect();
    for (index, header) in headers.iter().enumerate() {
        let start = headers[..index].last().map_or(0, |before| before.end());
        let end = (headers.get(index + 1)).map_or(text.len(), |next| next.start());
        texts.extend(part(&text[start..header.start()], &text[header.end()..end]));
    }

    let words = ADJACENT_WORDS.find_iter(text);
    texts.extend(words.map(|words| join_words(words.as_str())));
    texts
}

/// Decodes a part, given the texts before and after its header `Content-Transfer-Encoding`.
fn part(before: &str, after: &str) -> Option<MailText> {
    let after = END_OF_PART.split(after).next()?;
    let empty_line = EMPTY_LINE.find(after)?;
    let content = &after[empty_line.end()..];

    let earlier_headers = EMPTY_LINE.split(before).last()?;
    let label = (CHARSET.captures(&after[..empty_line.start()]))
        .or_else(|| CHARSET.captures_iter(earlier_headers).last());

    let bytes = quoted_printable::decode(content, ParseMode::Robust).ok();
    Some(MailText::new(bytes, label.as_ref().map(|label| &label[1])))
}

fn join_words(words: &str) -> MailText {
    let mut joined = MailText::new(Some(Vec::new()), None);
    for word in ONE_WORD.captures_iter(words) {
        let (_, [label, encoding, content]) = word.extract();
        let bytes = if encoding.eq_ignore_ascii_case("b") {
            STANDARD_NO_PAD.decode(content.trim_end_matches('=')).ok()
        } else {
            quoted_printable::decode(content.replace('_', "=20"), ParseMode::Robust).ok()
        };

        let decoded = MailText::new(bytes, Some(label));
        joined.text += &decoded.text;
        joined.is_exact &= decoded.is_exact;
    }
    joined
}
