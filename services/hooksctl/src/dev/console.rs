//! The output of `dev`. Write errors are ignored: a closed output must not stop the services.
//!
//! By default it shows what happens to events, and warnings. With `--verbose` it shows everything
//! that `dev` and the services log instead.

use super::rejections::Rejections;
use crate::output::{
    Colour, EventLines, Paint, Screen, hanging, stdout_is_terminal, terminal_width, time_of_day,
};
use console::Term;
use parking_lot::Mutex;
use std::io::Write;
use time::OffsetDateTime;

/// The width of the services' names in verbose output.
const NAME_WIDTH: usize = 11;
/// The width of the time and the `!` that precede a warning.
const WARNING_INDENT: usize = 12;

/// A handle for printing, which every task of `dev` can copy.
#[derive(Debug, Clone, Copy)]
pub struct Console {
    pub paint: Paint,
    pub(super) lines: &'static Mutex<EventLines>,
    pub(super) rejections: &'static Mutex<Rejections>,
    /// Shows the current step on a terminal while `dev` starts. It is never dropped.
    screen: &'static Screen,
    verbose: bool,
}

impl Console {
    pub fn new(verbose: bool) -> Self {
        let screen = if verbose {
            Screen::plain(false)
        } else {
            Screen::with_status(false)
        };
        screen.status("starting".to_owned());

        Self {
            paint: Paint::stdout(),
            lines: Box::leak(Box::new(Mutex::new(EventLines::for_stdout()))),
            rejections: Box::leak(Box::new(Mutex::new(Rejections::default()))),
            screen: Box::leak(Box::new(screen)),
            verbose,
        }
    }

    pub fn is_verbose(self) -> bool {
        self.verbose
    }

    pub fn paint(self, colour: Colour, text: &str) -> String {
        self.paint.paint(colour, text)
    }

    /// Shows what `dev` is doing now. The next step replaces it, unless the output is verbose.
    pub fn show_step(self, text: &str) {
        if self.verbose {
            self.log("dev", text);
        } else {
            self.screen.status(text.to_owned());
        }
    }

    /// Prints information that stays on the terminal.
    pub fn info(self, text: &str) {
        if self.verbose {
            self.log("dev", text);
        } else {
            self.timed_line(text);
        }
    }

    /// Removes the current step from the terminal.
    pub fn clear(self) {
        self.screen.clear();
    }

    /// Prints a warning, and wraps it on a terminal.
    pub fn warn(self, text: &str) {
        if self.verbose {
            self.log("dev", &self.paint(Colour::Warning, text));
            return;
        }

        let text = if stdout_is_terminal() {
            let indent = " ".repeat(WARNING_INDENT);
            hanging(&indent, text, terminal_width(&Term::stdout()))
        } else {
            text.to_owned()
        };
        let mark = self.paint(Colour::Warning, "!");
        self.timed_line(&format!("{mark} {}", text.trim_start()));
    }

    /// Prints a line that begins with the name of a service, or with `dev`.
    pub fn log(self, name: &str, text: &str) {
        let colour = if name == "dev" {
            Colour::Strong
        } else {
            Colour::Name
        };
        let name = self.paint(colour, &format!("{name:<NAME_WIDTH$}"));
        self.line(&format!("{name} {} {text}", self.paint(Colour::Faint, "|")));
    }

    /// Prints a line that begins with the time.
    fn timed_line(self, text: &str) {
        let now = self.paint(Colour::Faint, &time_of_day(OffsetDateTime::now_utc()));
        self.line(&format!("{now}  {text}"));
    }

    /// Prints a line without a time or a name.
    pub fn line(self, text: &str) {
        self.clear();
        let mut out = std::io::stdout().lock();
        let _ = writeln!(out, "{text}");
        let _ = out.flush();
    }
}
