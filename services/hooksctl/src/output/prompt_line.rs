//! A status line after which the user can type.
//!
//! indicatif's spinner doesn't allow that. It pads its line, so typed characters wrap to the next
//! line, and its next tick erases them.

use super::{displayable, terminal_width};
use crate::platform::terminal::is_in_background;
use console::{Term, truncate_str};
use parking_lot::Mutex;

/// The columns kept free for a space, a typed character and the cursor, because a line that wraps
/// could not be erased.
const INPUT_COLUMNS: usize = 3;

/// A status line in the terminal's last line. It is not drawn while hooksctl runs in the
/// background, because the shell then uses that line.
#[derive(Debug)]
pub struct PromptLine {
    terminal: Term,
    shown: Mutex<String>,
}

impl PromptLine {
    /// Creates an empty line. Standard error must be a terminal.
    pub fn on_stderr() -> Self {
        Self {
            terminal: Term::stderr(),
            shown: Mutex::default(),
        }
    }

    /// Shows `text`, unless the line already has it. An empty text removes the line.
    pub fn set(&self, text: String) {
        let mut shown = self.shown.lock();
        if is_in_background() {
            shown.clear();
            return;
        }
        if *shown == text {
            return;
        }

        let _ = self.terminal.clear_line();
        if !text.is_empty() {
            let width = terminal_width(&self.terminal).saturating_sub(INPUT_COLUMNS);
            let line = format!("{} ", truncate_str(&displayable(&text), width, ""));
            let _ = self.terminal.write_str(&line);
        }
        *shown = text;
    }

    /// Removes the line while `print` runs.
    pub fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        let text = self.shown.lock().clone();
        self.set(String::new());
        let result = print();
        self.set(text);
        result
    }

    /// Moves back to the line that the user has just left with Enter, and erases their input.
    pub fn erase_input(&self) {
        let _ = self.suspend(|| self.terminal.clear_last_lines(1));
    }
}
