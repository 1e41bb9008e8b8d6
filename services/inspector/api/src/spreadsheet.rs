//! Writes CSV whose cells a spreadsheet shows as they are. A cell that it would take for a formula,
//! or for a number with fewer digits, gets a leading apostrophe.

use csv::{QuoteStyle, Terminator, WriterBuilder};
use std::borrow::Cow;

/// The media type of the files.
pub const MEDIA_TYPE: &str = "text/csv; charset=utf-8";
/// Without this beginning, Excel reads a file in the code page of the system.
pub const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The characters that begin a formula, also in their full-width forms.
const FORMULA_SIGNS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];
/// A spreadsheet that expects another separator begins a cell after these, despite the quotes.
const SEPARATORS: [char; 4] = [';', '\t', '\r', '\n'];
/// Excel shows a longer number with an exponent, and saves it that way.
const MAX_DIGITS: usize = 11;

/// Which cells get quotes.
#[derive(Debug, Clone, Copy)]
pub enum Quotes {
    /// Only those that RFC 4180 requires.
    Necessary,
    /// All but numbers, so that a spreadsheet doesn't split a text at its semicolons.
    AllText,
}

/// Writes rows of the same length as lines of CSV.
pub fn lines(rows: impl IntoIterator<Item = Vec<String>>, quotes: Quotes) -> Vec<u8> {
    let style = match quotes {
        Quotes::Necessary => QuoteStyle::Necessary,
        Quotes::AllText => QuoteStyle::NonNumeric,
    };
    let mut writer = WriterBuilder::new()
        .terminator(Terminator::CRLF)
        .quote_style(style)
        .flexible(true)
        .from_writer(Vec::new());

    for row in rows {
        writer.write_record(row).expect("memory takes any row");
    }
    writer.into_inner().expect("memory takes any row")
}

/// The cell for a text that somebody else has chosen, such as an id or a field of a body.
pub fn cell(text: &str) -> String {
    if is_short_number(text) || is_date(text) {
        return text.to_owned();
    }
    if may_become_number(text) {
        return format!("'{text}");
    }
    // Some readers stop at a NUL, and a terminal would obey an escape.
    let is_unsafe = |c: char| c.is_control() && !SEPARATORS.contains(&c);
    without_formulas(text).replace(is_unsafe, "\u{fffd}")
}

/// Puts an apostrophe wherever a formula could begin.
pub fn without_formulas(text: &str) -> Cow<'_, str> {
    let is_formula = |part: &str| {
        let start = part.trim_start_matches([' ', '"']);
        start.starts_with(FORMULA_SIGNS)
    };
    if !text.split(SEPARATORS).any(is_formula) {
        return text.into();
    }

    let mut safe = String::new();
    for part in text.split_inclusive(SEPARATORS) {
        if is_formula(part) {
            safe.push('\'');
        }
        safe.push_str(part);
    }
    safe.into()
}

/// Whether this is a number that keeps its digits, such as `-19.95`.
fn is_short_number(text: &str) -> bool {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, "0"));
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    let digits = unsigned.bytes().filter(u8::is_ascii_digit).count();

    let has_leading_zero = whole.len() > 1 && whole.starts_with('0');
    is_digits(whole) && is_digits(fraction) && !has_leading_zero && digits <= MAX_DIGITS
}

/// Whether this has the form `2026-05-09`.
fn is_date(text: &str) -> bool {
    let pattern = text
        .bytes()
        .map(|b| if b.is_ascii_digit() { b'0' } else { b });
    pattern.eq(*b"0000-00-00")
}

/// Whether a spreadsheet may read this as a number, a date or a time, as it does `007`, `12e3` and
/// `1-2`.
fn may_become_number(text: &str) -> bool {
    let is_part = |c: char| c.is_ascii_digit() || "+-.,:/eE% ".contains(c);
    text.contains(|c: char| c.is_ascii_digit()) && text.chars().all(is_part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_replaced_except_tabs_and_line_breaks() {
        assert_eq!(cell("a\0b\x1b[2J\tc\n"), "a\u{fffd}b\u{fffd}[2J\tc\n");
    }

    #[test]
    fn ordinary_texts_and_amounts_stay_as_they_are() {
        for text in [
            "",
            "cus_123",
            "Jürgen; Müller",
            "a-b@example.com",
            "0",
            "1999",
            "-19.95",
            "0.5",
            "12345678901",
            "2026-05-09",
        ] {
            assert_eq!(cell(text), text);
        }
    }

    #[test]
    fn ids_keep_their_digits() {
        for id in [
            "820982911946154508",
            "123456789012",
            "1712345678.123456",
            "007",
            "+4915112345",
            "12e3",
            "1-2",
        ] {
            assert_eq!(cell(id), format!("'{id}"));
        }
    }

    #[test]
    fn no_formula_begins_anywhere() {
        for (text, expected) in [
            ("=cmd()", "'=cmd()"),
            (" @SUM(A1)", "' @SUM(A1)"),
            ("-1+A1", "'-1+A1"),
            ("＝A1", "'＝A1"),
            ("a;=A1;b", "a;'=A1;b"),
            ("\t=A1", "\t'=A1"),
            ("a\r\n+A1", "a\r\n'+A1"),
        ] {
            assert_eq!(cell(text), expected);
        }
    }

    #[test]
    fn cells_are_quoted() {
        let row = || [vec!["a,\"b\"".to_owned(), "c;d".to_owned(), "7".to_owned()]];

        assert_eq!(
            lines(row(), Quotes::Necessary),
            b"\"a,\"\"b\"\"\",c;d,7\r\n"
        );
        assert_eq!(
            lines(row(), Quotes::AllText),
            b"\"a,\"\"b\"\"\",\"c;d\",7\r\n"
        );
    }
}
