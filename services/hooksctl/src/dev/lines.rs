//! One line for each thing that happens to an event, in columns:
//!
//! ```text
//! 14:03:25  try/1         (no type)           17 B   ✓ received
//! 14:03:29  demo/2        → shop                     ↻ connection refused, next attempt in 5 s
//! ```

use super::console::Console;
use crate::output::{Colour, Mark, is_unicode, shortened, stdout_is_terminal, stdout_width};
use console::measure_text_width;

/// Where the columns begin, after the time.
const ABOUT_COLUMN: usize = 14;
const RESULT_COLUMN: usize = 41;
/// The width of the time and the gap after it.
const TIME_WIDTH: usize = 10;
/// The width that the first two columns keep, however long the result is.
const MIN_START_WIDTH: usize = 26;
/// The least number of spaces between two columns.
const MIN_GAP: usize = 2;

/// Prints a line, and below it a command that helps.
pub fn print(
    console: Console,
    subject: &str,
    about: &str,
    mark: Mark,
    result: &str,
    command: Option<&str>,
) {
    let width = if stdout_is_terminal() {
        Some(stdout_width().saturating_sub(TIME_WIDTH))
    } else {
        None
    };
    let result = format!("{} {result}", mark.painted(console.paint, is_unicode()));
    console.timed_line(&align_line(subject, about, &result, width));

    if let Some(command) = command {
        let command = console.paint(Colour::Strong, command);
        console.line(&format!("{:TIME_WIDTH$}  {command}", ""));
    }
}

/// Puts the three parts of a line into their columns.
///
/// Moves the result to the left if the line would be longer than the terminal is wide. Names are
/// cut before the result.
fn align_line(subject: &str, about: &str, result: &str, width: Option<usize>) -> String {
    let start = format!("{}{about}", pad_column(subject, ABOUT_COLUMN));
    let line = format!("{}{result}", pad_column(&start, RESULT_COLUMN));
    let Some(width) = width else {
        return line;
    };
    if measure_text_width(&line) <= width {
        return line;
    }

    let start_width = width
        .saturating_sub(measure_text_width(result) + MIN_GAP)
        .max(MIN_START_WIDTH);
    let subject = shortened(subject, start_width / 2);
    let start = format!("{}{about}", pad_column(&subject, ABOUT_COLUMN));
    let start = shortened(start.trim_end(), start_width);
    shortened(&format!("{start}  {result}"), width)
}

/// Pads a text to `width`, with at least [`MIN_GAP`] spaces.
fn pad_column(text: &str, width: usize) -> String {
    let gap = width.saturating_sub(measure_text_width(text)).max(MIN_GAP);
    format!("{text}{:gap$}", "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_aligned_if_the_line_fits() {
        let short = "✓ received";
        let long = "✕ rejected: header webhook-signature is missing";

        let wide = align_line("demo/2", "demo.greeting", short, None);

        assert_eq!(wide, "demo/2        demo.greeting              ✓ received");
        assert_eq!(align_line("demo/2", "demo.greeting", short, Some(70)), wide);
        assert_eq!(
            align_line("demo", "", long, Some(70)),
            "demo  ✕ rejected: header webhook-signature is missing"
        );
        assert_eq!(
            align_line("demo", "", long, Some(20)),
            "demo  ✕ rejected: h…"
        );
    }

    #[test]
    fn long_names_do_not_hide_the_result() {
        let result = "↻ connection refused, next attempt in 5 s";

        let line = align_line(
            "github-production/17",
            "→ github-production to localhost 20088",
            result,
            Some(70),
        );

        assert!(
            line.contains("/17") && line.ends_with(result) && measure_text_width(&line) <= 70,
            "{line}"
        );
    }
}
