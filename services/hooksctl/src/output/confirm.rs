//! Asks for confirmation before an action that cannot be undone.

use super::{note, stderr_is_terminal};
use crate::error::CommandError;
use anyhow::Result;
use std::io::{BufRead, IsTerminal, Write};

/// Continues with `--yes`, or if the user confirms on the terminal. Without a terminal this is a
/// usage error.
pub fn confirm(yes: bool, question: &str) -> Result<()> {
    super::profile::announce();
    if yes {
        return Ok(());
    }

    match prompt(question, false)? {
        Some(true) => Ok(()),
        Some(false) => {
            note("nothing was done");
            Err(CommandError::rejected("not confirmed").into())
        }
        None => Err(CommandError::usage("nothing was done: add --yes to confirm").into()),
    }
}

/// Like [`confirm`], but continues without a terminal.
pub fn confirm_on_terminal(yes: bool, question: &str) -> Result<()> {
    confirm(yes || !has_terminal(), question)
}

/// Whether somebody can be asked.
pub fn has_terminal() -> bool {
    std::io::stdin().is_terminal() && stderr_is_terminal()
}

/// Asks on the terminal. Returns `None` if there is no terminal. Enter alone selects `default`.
pub fn prompt(question: &str, default: bool) -> Result<Option<bool>> {
    if !has_terminal() {
        return Ok(None);
    }

    let choices = if default { "[Y/n]" } else { "[y/N]" };
    let _ = write!(std::io::stderr(), "{question} {choices} ");

    let mut input = String::new();
    let bytes_read = std::io::stdin().lock().read_line(&mut input)?;
    Ok(Some(match input.trim() {
        // End of input (Ctrl-D) also yields an empty line, but must not select the default.
        "" => default && bytes_read > 0,
        input => matches!(input, "y" | "Y" | "yes"),
    }))
}
