//! The lines of `dev`, `forward` and `tail`: the time, the event, its result, and then its type.
//! Whatever varies in length comes last, so that no column moves.
//!
//! ```text
//! 14:32:06  stripe/8213    ✓ 200   30 ms  payment_intent.succeeded
//! 14:32:07  stripe/8214    ↻ 500   53 ms  invoice.paid
//!           │ KeyError: 'shipping'
//! ```

use super::mark::with_ascii_symbols;
use super::table::{GAP, between_words};
use super::{Colour, Mark, Paint, hanging, is_unicode, printable, size, stdout_width};
use console::measure_text_width;
use hooks_core::config::SYSTEM_SOURCE;
use std::borrow::Cow;

/// The room for an event's number, after the name of its source.
const NUMBER_WIDTH: usize = "/999999".len();
/// The column at which right-aligned text ends. Terminals narrower than this show no body sizes.
const FULL_WIDTH: usize = 100;
/// The minimum width of the last column. With less room, wrapped lines start below the event's name
/// instead.
const MIN_TEXT_WIDTH: usize = 24;
/// The maximum number of lines for an error, unless its first line alone wraps to more.
const MAX_ERROR_LINES: usize = 4;

/// Formats the lines of one stream. The texts that it gets must be safe for a terminal.
#[derive(Debug)]
pub struct EventLines {
    paint: Paint,
    unicode: bool,
    /// Returns the width of a line, which changes with the window. A pipe has `usize::MAX`.
    width: fn() -> usize,
    time_width: usize,
    event_width: usize,
}

impl EventLines {
    /// Creates a formatter for standard output.
    pub fn for_stdout() -> Self {
        Self::new(Paint::stdout(), is_unicode(), stdout_width)
    }

    /// Creates a formatter for an output with these colours, symbols and width.
    pub fn new(paint: Paint, unicode: bool, width: fn() -> usize) -> Self {
        Self {
            paint,
            unicode,
            width,
            time_width: "14:32:04".len(),
            event_width: 0,
        }
    }

    /// Makes room for the events of a source before the first of them appears.
    pub fn fit_source(&mut self, source: &str) {
        self.event_width = self.event_width.max(source.len() + NUMBER_WIDTH);
    }

    /// Formats the time and the event, with which every line begins. Widens their columns if
    /// needed.
    pub fn start(&mut self, time: &str, event: &str) -> String {
        let source = event.split('/').next().unwrap_or_default();
        // `hooks.system` has few events, so reserve no room for long numbers after its long name.
        if source != SYSTEM_SOURCE {
            self.fit_source(source);
        }
        self.event_width = self.event_width.max(event.len());
        self.time_width = self.time_width.max(time.len());

        let columns = format!(
            "{time:0$}{GAP}{event:1$}",
            self.time_width, self.event_width
        );
        self.paint.paint(Colour::Faint, &columns) + GAP
    }

    /// Formats a whole line, wrapping a long `text`. `result` must have the same width in every
    /// line.
    pub fn line(
        &mut self,
        time: &str,
        event: &str,
        mark: Mark,
        result: &str,
        text: &str,
    ) -> String {
        let start = self.start(time, event);
        let mark = mark.padded(self.paint, self.unicode);
        let columns = format!("{start}{mark} {result}{GAP}");
        let text = self.displayable(text);

        let width = (self.width)();
        let line = format!("{columns}{text}");
        if line.len() <= width || measure_text_width(&line) <= width {
            return line;
        }

        let text_column = measure_text_width(&columns);
        let indent = if text_column + MIN_TEXT_WIDTH <= width {
            " ".repeat(text_column)
        } else {
            self.indent()
        };
        wrap(&text, &columns, &indent, width).join("\n")
    }

    /// An event's type as its provider has sent it, made safe for a terminal.
    pub fn event_type(&self, event_type: Option<&str>) -> String {
        let name = printable(event_type.unwrap_or("(no type)"));
        self.paint.paint(Colour::Strong, &name)
    }

    /// The size of a body, or `None` if the terminal is too narrow for sizes.
    pub fn size(&self, bytes: u64) -> Option<String> {
        if (self.width)() < FULL_WIDTH {
            return None;
        }
        Some(self.paint.paint(Colour::Faint, &size(bytes)))
    }

    /// Formats a line with `left` at its start and `right` at its right edge, or `None` if there is
    /// no room for both.
    pub fn spread(&self, left: &str, right: &str) -> Option<String> {
        let left = self.displayable(left);
        let needed = measure_text_width(&left) + GAP.len() + measure_text_width(right);
        let width = (self.width)();
        if needed > width {
            return None;
        }

        let padding = width.min(FULL_WIDTH).saturating_sub(needed);
        Some(format!("{left}{GAP}{:padding$}{right}", ""))
    }

    /// Quotes an error below its event: its whole first line, and the further lines that fit.
    pub fn error(&self, error: &[String]) -> String {
        let bar = if self.unicode { "│" } else { "|" };
        let margin = format!("{}{} ", self.indent(), self.paint.paint(Colour::Faint, bar));

        let mut lines = Vec::new();
        for text in error {
            let wrapped = wrap(text, &margin, &margin, (self.width)());
            if !lines.is_empty() && lines.len() + wrapped.len() > MAX_ERROR_LINES {
                break;
            }
            lines.extend(wrapped);
        }
        lines.join("\n")
    }

    /// Indents and wraps prose that goes below an event's line.
    pub fn below(&self, text: &str) -> String {
        hanging(&self.indent(), text, (self.width)())
    }

    /// Indents a command that goes below an event's line. It stays whole for copying, and moves
    /// left if it would not fit.
    ///
    /// The caller chooses `paint`, because a command may go to standard error.
    pub fn command(&self, paint: Paint, command: &str) -> String {
        let room = (self.width)().saturating_sub(measure_text_width(command));
        // Keep some indentation, because `note` wraps unindented lines like prose.
        let indent = room.clamp(GAP.len(), self.indent().len());
        " ".repeat(indent) + &paint.paint(Colour::Strong, command)
    }

    fn indent(&self) -> String {
        " ".repeat(self.time_width + GAP.len())
    }

    fn displayable<'a>(&self, text: &'a str) -> Cow<'a, str> {
        if self.unicode || text.is_ascii() {
            return text.into();
        }
        with_ascii_symbols(text).into()
    }
}

/// Breaks a text between words, and inside any word that is longer than a line.
fn wrap(text: &str, first_margin: &str, margin: &str, width: usize) -> Vec<String> {
    let options = between_words(width)
        .break_words(true)
        .initial_indent(first_margin)
        .subsequent_indent(margin);
    let lines = textwrap::wrap(text, options);
    lines.into_iter().map(Cow::into_owned).collect()
}
