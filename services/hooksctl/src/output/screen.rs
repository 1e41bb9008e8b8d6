//! The output of a command that runs for a while: permanent lines, and on a terminal one status
//! line or progress bar below them.

use super::prompt_line::PromptLine;
use super::streams::is_dumb;
use super::{Paint, cut_line, line, note, stderr_is_terminal, stdout_is_terminal};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::time::Duration;

const SPINNER_INTERVAL: Duration = Duration::from_millis(250);

/// Prints lines above a status line or progress bar.
#[derive(Debug)]
pub struct Screen {
    bar: ProgressBar,
    /// The status line that replaces `bar` in a command that reads input.
    prompt: Option<PromptLine>,
    /// The colours for standard error.
    pub stderr_paint: Paint,
    pub json: bool,
}

impl Screen {
    /// Creates a screen without a status line or progress bar.
    pub fn plain(json: bool) -> Self {
        Self {
            bar: ProgressBar::hidden(),
            prompt: None,
            stderr_paint: Paint::stderr(),
            json,
        }
    }

    /// Creates a screen that has a status line on a terminal.
    pub fn with_status(json: bool) -> Self {
        let mut screen = Self::plain(json);
        if !stderr_is_terminal() {
            return screen;
        }

        let bar = ProgressBar::new_spinner();
        if let Ok(style) = ProgressStyle::with_template("{spinner} {msg}") {
            bar.set_style(style);
        }
        bar.enable_steady_tick(SPINNER_INTERVAL);
        screen.bar = bar;
        screen
    }

    /// Shows a status line on a terminal, until the screen is dropped.
    pub fn showing(status: String) -> Self {
        let screen = Self::with_status(false);
        screen.status(status);
        screen
    }

    /// Creates a screen whose status line stands still, so that the user can type after it.
    pub fn with_prompt(json: bool) -> Self {
        let mut screen = Self::plain(json);
        // The program behind a pipe may write to the same terminal, and would garble the line.
        if stdout_is_terminal() && stderr_is_terminal() && !is_dumb() {
            screen.prompt = Some(PromptLine::on_stderr());
        }
        screen
    }

    /// Creates a screen that has a progress bar of `total` steps on a terminal.
    pub fn with_progress(json: bool, total: u64) -> Self {
        let mut screen = Self::plain(json);
        if !stderr_is_terminal() {
            return screen;
        }

        let bar = ProgressBar::with_draw_target(Some(total), ProgressDrawTarget::stderr());
        let template = "{bar:30.cyan/blue} {pos}/{len} {msg} (done in {eta})";
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style);
        }
        screen.bar = bar;
        screen
    }

    /// Prints one line of data.
    pub fn line(&self, text: &str) -> anyhow::Result<()> {
        self.suspend(|| line(text))
    }

    /// Prints one line of data. A terminal gets only what fits into its width.
    pub fn cut_line(&self, text: &str) -> anyhow::Result<()> {
        self.suspend(|| cut_line(text))
    }

    /// Prints a message to standard error.
    pub fn note(&self, text: &str) {
        self.suspend(|| note(text));
    }

    /// Sets the text of the status line.
    pub fn status(&self, text: String) {
        match &self.prompt {
            Some(prompt) => prompt.set(text),
            None => self.bar.set_message(text),
        }
    }

    /// Whether the terminal shows the status line of [`Self::with_prompt`].
    pub fn has_prompt(&self) -> bool {
        self.prompt.is_some()
    }

    /// Erases the line that the user has just entered after the status line.
    pub fn erase_input(&self) {
        if let Some(prompt) = &self.prompt {
            prompt.erase_input();
        }
    }

    /// Hides the status line while `print` writes to the terminal.
    pub fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        match &self.prompt {
            Some(prompt) => prompt.suspend(print),
            None => self.bar.suspend(print),
        }
    }

    pub fn advance(&self, steps: u64) {
        self.bar.inc(steps);
    }

    /// Removes the status line or progress bar.
    pub fn clear(&self) {
        if let Some(prompt) = &self.prompt {
            prompt.set(String::new());
        }
        self.bar.finish_and_clear();
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        self.clear();
    }
}
