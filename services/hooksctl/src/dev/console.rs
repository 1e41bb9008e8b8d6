//! The output of `dev`. Write errors are ignored: a closed output must not stop the services.
//!
//! By default it shows what happens to events, and warnings. With `--verbose` it shows everything that `dev` and the
//! services log instead.

use crate::output::{
    Colour, Paint, Screen, hanging, stdout_is_terminal, terminal_width, time_of_day,
};
use console::Term;
use std::io::Write;
use time::OffsetDateTime;

/// The width of the services' names in verbose output.
const NAME_WIDTH: usize = 11;
/// The width of the time and the mark before a warning.
const WARNING_INDENT: usize = 12;

#[derive(Debug, Clone, Copy)]
pub struct Console {
    pub paint: Paint,
    /// Shows the current step on a terminal while `dev` starts. It exists as long as the process.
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

    /// Shows a step of `dev` itself.
    pub fn say(self, text: &str) {
        match self.verbose {
            true => self.log("dev", text),
            false => self.screen.status(text.to_owned()),
        }
    }

    /// Prints information that stays on the terminal.
    pub fn tell(self, text: &str) {
        match self.verbose {
            true => self.log("dev", text),
            false => self.timed(text),
        }
    }

    /// Removes the current step from the terminal.
    pub fn clear(self) {
        self.screen.clear();
    }

    /// Prints a warning of `dev` itself.
    pub fn warn(self, text: &str) {
        match self.verbose {
            true => self.log("dev", &self.paint(Colour::Warning, text)),
            false => {
                let text = match stdout_is_terminal() {
                    true => hanging(
                        &" ".repeat(WARNING_INDENT),
                        text,
                        terminal_width(&Term::stdout()),
                    ),
                    false => text.to_owned(),
                };
                self.timed(&format!(
                    "{} {}",
                    self.paint(Colour::Warning, "!"),
                    text.trim_start()
                ));
            }
        }
    }

    /// Prints a line after a name.
    pub fn log(self, name: &str, text: &str) {
        let name = self.paint(
            if name == "dev" {
                Colour::Strong
            } else {
                Colour::Name
            },
            &format!("{name:<NAME_WIDTH$}"),
        );
        self.bare(&format!("{name} {} {text}", self.paint(Colour::Faint, "|")));
    }

    /// Prints a line after the time.
    pub fn timed(self, text: &str) {
        let now = self.paint(Colour::Faint, &time_of_day(OffsetDateTime::now_utc()));
        self.bare(&format!("{now}  {text}"));
    }

    pub fn bare(self, text: &str) {
        self.clear();
        let mut out = std::io::stdout().lock();
        let _ = writeln!(out, "{text}");
        let _ = out.flush();
    }
}

/// This program's name as it was called, so that the printed commands can be pasted.
pub fn own_name() -> String {
    std::env::args()
        .next()
        .filter(|name| !name.is_empty())
        .unwrap_or_else(|| "hooksctl".to_owned())
}
