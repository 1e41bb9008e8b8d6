//! One line for each thing that happens to an event, in columns:
//!
//! ```text
//! 14:03:25  try/1         (no type)           17 B   ✓ received
//! 14:03:29  demo/2        → shop                     ↻ connection refused, next attempt in 5 s
//! ```

use super::console::Console;
use crate::output::{Colour, Mark, is_unicode, shortened, stdout_is_terminal};
use console::{Term, measure_text_width};

/// Where the columns begin, after the time.
const ABOUT: usize = 14;
const RESULT: usize = 41;
/// The width of the time and the gap after it.
const TIME: usize = 10;
/// The width that a long result leaves for what it is about.
const MIN_START_WIDTH: usize = 26;

/// Prints a line, and below it a command that helps.
pub fn print(
    console: Console,
    subject: &str,
    about: &str,
    mark: Mark,
    result: &str,
    command: Option<&String>,
) {
    let width =
        stdout_is_terminal().then(|| usize::from(Term::stdout().size().1).saturating_sub(TIME));
    let result = format!("{} {result}", mark.painted(console.paint, is_unicode()));
    console.timed(&aligned(subject, about, &result, width));
    if let Some(command) = command {
        console.bare(&format!(
            "{:TIME$}  {}",
            "",
            console.paint(Colour::Strong, command)
        ));
    }
}

/// Moves the result to the left if the line would be longer than the terminal is wide. Names are cut before the result.
fn aligned(subject: &str, about: &str, result: &str, width: Option<usize>) -> String {
    let start = format!("{}{about}", padded(subject, ABOUT));
    let line = format!("{}{result}", padded(&start, RESULT));
    match width {
        Some(width) if measure_text_width(&line) > width => {
            let available = width
                .saturating_sub(measure_text_width(result) + 2)
                .max(MIN_START_WIDTH);
            let start = format!(
                "{}{about}",
                padded(&shortened(subject, available / 2), ABOUT)
            );
            shortened(
                &format!("{}  {result}", shortened(start.trim_end(), available)),
                width,
            )
        }
        _ => line,
    }
}

/// At least two spaces separate columns.
fn padded(text: &str, width: usize) -> String {
    let missing = width.saturating_sub(measure_text_width(text));
    format!("{text}{:1$}", "", missing.max(2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_aligned_if_the_line_fits() {
        let (short, long) = (
            "✓ received",
            "✕ rejected: header webhook-signature is missing",
        );
        let wide = aligned("demo/2", "demo.greeting", short, None);
        assert_eq!(wide, "demo/2        demo.greeting              ✓ received");
        assert_eq!(aligned("demo/2", "demo.greeting", short, Some(70)), wide);
        assert_eq!(
            aligned("demo", "", long, Some(70)),
            "demo  ✕ rejected: header webhook-signature is missing"
        );
        assert_eq!(aligned("demo", "", long, Some(20)), "demo  ✕ rejected: h…");
    }

    #[test]
    fn long_names_do_not_hide_the_result() {
        let result = "↻ connection refused, next attempt in 5 s";
        let line = aligned(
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
