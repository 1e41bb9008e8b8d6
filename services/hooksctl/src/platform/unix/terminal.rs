//! What the terminal can show, and what happens to output.

use console::Term;

/// Prepares a terminal for escape sequences. Returns false if it does not support them.
pub fn enable_colours(_terminal: &Term) -> bool {
    true
}

/// Whether output may contain more than ASCII. The locale decides.
pub fn supports_unicode() -> bool {
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"]
        .into_iter()
        .find_map(variable)
        .unwrap_or_default()
        .to_ascii_lowercase();
    locale.contains("utf-8") || locale.contains("utf8")
}

/// Returns a warning if the shell may change the bytes of standard output.
pub fn redirection_warning() -> Option<&'static str> {
    None
}
