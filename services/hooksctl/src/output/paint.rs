//! Colours, if the terminal supports them.

use super::streams::{is_dumb, stderr_is_terminal, stdout_is_terminal};
use crate::platform::terminal::enable_colours;
use anstyle::{AnsiColor, Style};
use console::Term;

/// What a text means, which decides its colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Colour {
    Good,
    Bad,
    Warning,
    Name,
    Faint,
    Strong,
}

/// Colours text, or leaves it unchanged.
#[derive(Debug, Clone, Copy)]
pub struct Paint {
    is_enabled: bool,
}

impl Paint {
    pub fn stdout() -> Self {
        Self {
            is_enabled: stdout_is_terminal()
                && environment_allows_colours()
                && enable_colours(&Term::stdout()),
        }
    }

    pub fn stderr() -> Self {
        Self {
            is_enabled: stderr_is_terminal()
                && environment_allows_colours()
                && enable_colours(&Term::stderr()),
        }
    }

    #[cfg(test)]
    pub fn always() -> Self {
        Self { is_enabled: true }
    }

    #[cfg(test)]
    pub fn never() -> Self {
        Self { is_enabled: false }
    }

    pub fn paint(self, colour: Colour, text: &str) -> String {
        if !self.is_enabled || text.is_empty() {
            return text.to_owned();
        }

        let style = style(colour);
        format!("{style}{text}{style:#}")
    }
}

/// False if `NO_COLOR` is set and not empty, or if `TERM` is `dumb`.
fn environment_allows_colours() -> bool {
    let no_color = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    !no_color && !is_dumb()
}

fn style(colour: Colour) -> Style {
    let foreground = |colour: AnsiColor| Style::new().fg_color(Some(colour.into()));
    match colour {
        Colour::Good => foreground(AnsiColor::Green),
        Colour::Bad => foreground(AnsiColor::Red).bold(),
        Colour::Warning => foreground(AnsiColor::Yellow),
        Colour::Name => foreground(AnsiColor::Cyan),
        Colour::Faint => Style::new().dimmed(),
        Colour::Strong => Style::new().bold(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn coloured_text_ends_with_a_reset() {
        assert_eq!(
            Paint::always().paint(Colour::Good, "ok"),
            "\u{1b}[32mok\u{1b}[0m"
        );
        assert_eq!(Paint::never().paint(Colour::Good, "ok"), "ok");
    }
}
