//! Spells suggested commands for PowerShell, including version 5.1, which comes with Windows.

use hooks_inspector_api::shell::printable;

pub const PAGER: &str = "more";

/// PowerShell also takes the typographic quotes as single quotes.
const QUOTES: [char; 5] = ['\'', '\u{2018}', '\u{2019}', '\u{201a}', '\u{201b}'];

/// Unlike in a POSIX shell, `@` and `,` are special, and `\` is not.
pub fn quoted(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:%+=\\".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    in_quotes(text)
}

fn in_quotes(text: &str) -> String {
    let mut word = String::from('\'');
    for c in printable(text).chars() {
        // A quote is escaped by doubling it.
        if QUOTES.contains(&c) {
            word.push(c);
        }
        word.push(c);
    }
    word + "'"
}

pub fn set_variable(name: &str, value: &str) -> String {
    format!("$env:{name} = {}", in_quotes(value))
}

pub fn and_then(first: &str, second: &str) -> String {
    format!("{first}; if ($?) {{ {second} }}")
}
