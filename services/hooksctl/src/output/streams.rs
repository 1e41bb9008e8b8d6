//! Finds out whether the output goes to a terminal, and what that terminal can show.
//!
//! Unit tests assume pipes and a UTF-8 locale, wherever `cargo test` runs. The integration tests
//! try terminals and other locales.

use crate::platform::terminal::supports_unicode;
use std::io::IsTerminal as _;

const IN_UNIT_TEST: bool = cfg!(test);

/// True if standard output is a terminal, and not a pipe or a file.
pub fn stdout_is_terminal() -> bool {
    !IN_UNIT_TEST && std::io::stdout().is_terminal()
}

/// True if standard error is a terminal.
pub fn stderr_is_terminal() -> bool {
    !IN_UNIT_TEST && std::io::stderr().is_terminal()
}

/// True if the terminal says that it can only show plain text.
pub fn is_dumb() -> bool {
    std::env::var_os("TERM").is_some_and(|value| value == "dumb")
}

/// True if the terminal and the locale support more than ASCII.
pub fn is_unicode() -> bool {
    IN_UNIT_TEST || (!is_dumb() && supports_unicode())
}
