//! Safely puts untrusted text into the shell commands that pages, alerts and hooksctl suggest.
//!
//! A pasted command passes through a terminal and a line editor before a shell parses it. Both of
//! them ignore quotes, so some characters must not be in the command at all.

use hooks_input::name::is_invisible;

/// Writes text as one argument for bash, zsh and fish, in quotes if it needs them.
///
/// The result is always safe to paste. Unsafe characters are escaped, so the program receives the
/// original text only if [`can_quote`] returns true.
pub fn quoted(text: &str) -> String {
    if is_plain(text) {
        return text.to_owned();
    }

    in_quotes(&printable(text))
}

/// Whether text in quotes reaches the program unchanged when somebody pastes it.
///
/// Text with a line break may not, because on the next line bash may forget the open quote and
/// expand a `!` or `^` from its history, even in a later argument.
pub fn can_quote(text: &str) -> bool {
    !text.contains(is_unsafe)
}

/// Quotes text that may have several lines. None if it can't be pasted safely.
///
/// No other untrusted text may follow it in the command, for the reason that [`can_quote`] gives.
pub fn quoted_last(text: &str) -> Option<String> {
    if can_quote(text) {
        return Some(quoted(text));
    }

    // `~` is unsafe too, because ssh treats it as its escape character after a line break.
    let is_safe = !text.contains(['!', '^', '~']) && text.split('\n').all(can_quote);
    is_safe.then(|| in_quotes(text))
}

fn in_quotes(text: &str) -> String {
    let mut word = String::from('\'');
    for c in text.chars() {
        match c {
            // Unlike other shells, fish interprets backslashes inside single quotes. So close the
            // quotes, escape the character, and open them again.
            '\'' | '\\' => word.extend(['\'', '\\', c, '\'']),
            _ => word.push(c),
        }
    }
    word + "'"
}

/// Escapes the characters that could manipulate a terminal or a line editor.
pub fn printable(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if is_unsafe(c) {
            out.extend(c.escape_default())
        } else {
            out.push(c)
        }
    }
    out
}

/// Identifies a subscription in a command that an alert suggests: by name if the name needs no
/// quotes, and otherwise by id. The SQL function `name_or_id` does the same.
///
/// Quoting is not an option in alerts, because chat apps reformat the text, and we don't know the
/// reader's shell.
pub fn name_or_id<'a>(name: &'a str, id: &'a str) -> &'a str {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    if name.starts_with('-') || !name.chars().all(is_allowed) {
        return id;
    }
    name
}

/// Whether a terminal or a line editor may take this character for something else.
///
/// Control characters act as key presses. Even a tab is unsafe, because it triggers completion,
/// which can close our quotes.
fn is_unsafe(c: char) -> bool {
    // zsh and fish use private-use characters and noncharacters internally. For example, zsh reads
    // U+E027 as `'`.
    is_invisible(c) || matches!(c, '\u{e000}'..='\u{f8ff}' | '\u{fdd0}'..='\u{fdef}')
}

/// Whether every shell reads this text as it is.
fn is_plain(text: &str) -> bool {
    // zsh expands `=ls`, and fish `%self`.
    if text.is_empty() || text.starts_with(['=', '%']) {
        return false;
    }

    text.chars()
        .all(|c| c.is_ascii_alphanumeric() || "-_./:@%+=,".contains(c))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_with_special_characters_are_quoted() {
        for (text, expected) in [
            ("http://localhost:3000/a", "http://localhost:3000/a"),
            ("http://localhost/?a=1&b=2", "'http://localhost/?a=1&b=2'"),
            ("it's", r"'it'\''s'"),
            (r"a\b", r"'a'\\'b'"),
            ("=ls", "'=ls'"),
            ("", "''"),
            ("a\nb", r"'a'\\'nb'"),
            ("a\n!!", r"'a'\\'n!!'"),
            ("a\u{15}b", r"'a'\\'u{15}b'"),
        ] {
            assert_eq!(quoted(text), expected);
        }
    }

    #[test]
    fn alerts_use_only_simple_names() {
        assert_eq!(name_or_id("shop-2.eu", "sub_1"), "shop-2.eu");
        for name in ["my shop", "a;b", "a`b", "--help"] {
            assert_eq!(name_or_id(name, "sub_1"), "sub_1");
        }
    }
}
