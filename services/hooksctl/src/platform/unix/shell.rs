//! Spells suggested commands for a POSIX shell.

/// The program that shows long output page by page.
pub const PAGER: &str = "less";

/// Quotes a word for a shell, if necessary.
pub fn quoted(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:@%+=,".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }

    format!("'{}'", text.replace('\'', "'\\''"))
}

/// The command that sets a variable for later commands. `value` contains no quote.
pub fn set_variable(name: &str, value: &str) -> String {
    format!("export {name}={value}")
}

/// The line that runs `second` only if `first` succeeds.
pub fn and_then(first: &str, second: &str) -> String {
    format!("{first} && {second}")
}
