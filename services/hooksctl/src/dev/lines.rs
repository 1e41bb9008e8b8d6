//! One line for each thing that happens to an event:
//!
//! ```text
//! 14:32:07  stripe/8214    - received   invoice.paid
//! 14:32:07  stripe/8214    ↻ retrying   → billing: 500, next attempt in 5 s
//! ```

use super::console::Console;
use crate::output::{EventLines, Mark, time_of_day};
use std::time::Instant;
use time::OffsetDateTime;

/// The width of the longest word for an [`Outcome`].
const WORD_WIDTH: usize = "delivered".len();

/// What has happened to a request or to a delivery.
#[derive(Debug, Clone, Copy)]
pub enum Outcome {
    Received { bytes: u64 },
    Duplicate,
    Rejected,
    Waiting,
    Cancelled,
    Delivered,
    Retrying,
    GivenUp,
}

impl Outcome {
    /// Returns the symbol and the word to print. `Received` gets a neutral symbol, so that green
    /// always means delivered.
    fn mark_and_word(self) -> (Mark, &'static str) {
        match self {
            Outcome::Received { .. } => (Mark::Neutral, "received"),
            Outcome::Duplicate => (Mark::Neutral, "duplicate"),
            Outcome::Rejected => (Mark::Bad, "rejected"),
            Outcome::Waiting => (Mark::Neutral, "waiting"),
            Outcome::Cancelled => (Mark::Neutral, "cancelled"),
            Outcome::Delivered => (Mark::Good, "delivered"),
            Outcome::Retrying => (Mark::Retry, "retrying"),
            Outcome::GivenUp => (Mark::Bad, "given up"),
        }
    }
}

/// Prints a line, and below it the suggested `command`, if there is one.
pub fn print(console: Console, event: &str, outcome: Outcome, text: &str, command: Option<&str>) {
    let time = time_of_day(OffsetDateTime::now_utc());
    let mut lines = console.lines.lock();
    console.line(&line(&mut lines, &time, event, outcome, text));

    if let Some(command) = command {
        console.line(&lines.command(console.paint, command));
    }
}

/// Prints how often each rejection has been repeated, for the counts that are due by `now`.
pub fn print_rejection_counts(console: Console, now: Instant) {
    let counts = console.rejections.lock().take_counts(now);
    for (source, text) in counts {
        print(console, &source, Outcome::Rejected, &text, None);
    }
}

fn line(lines: &mut EventLines, time: &str, event: &str, outcome: Outcome, text: &str) -> String {
    let (mark, word) = outcome.mark_and_word();
    let line = lines.line(time, event, mark, &format!("{word:WORD_WIDTH$}"), text);

    if let Outcome::Received { bytes } = outcome
        && let Some(size) = lines.size(bytes)
    {
        return lines.spread(&line, &size).unwrap_or(line);
    }
    line
}

#[cfg(test)]
mod tests {
    use super::Outcome::*;
    use super::*;
    use crate::output::Paint;

    fn screen(unicode: bool, width: fn() -> usize) -> String {
        let mut lines = EventLines::new(Paint::never(), unicode, width);
        let mut screen = String::new();
        let mut add = |time: &str, event: &str, outcome: Outcome, text: &str| {
            screen.push('\n');
            screen += &line(&mut lines, time, event, outcome, text);
        };

        add(
            "14:32:04",
            "stripe/8213",
            Received { bytes: 758 },
            "payment_intent.succeeded",
        );
        add("14:32:04", "stripe/8213", Delivered, "→ billing");
        add(
            "14:32:07",
            "stripe/8214",
            Retrying,
            "→ billing: 500, next attempt in 5 s",
        );
        add(
            "14:32:09",
            "github",
            Rejected,
            "the signature does not match the secret",
        );
        add(
            "14:32:42",
            "stripe/8214",
            GivenUp,
            "→ billing: 500, after 3 attempts",
        );
        screen
    }

    #[test]
    fn sizes_appear_from_100_columns() {
        let wide = "
14:32:04  stripe/8213    - received   payment_intent.succeeded                                 758 B
14:32:04  stripe/8213    ✓ delivered  → billing
14:32:07  stripe/8214    ↻ retrying   → billing: 500, next attempt in 5 s
14:32:09  github         ✕ rejected   the signature does not match the secret
14:32:42  stripe/8214    ✕ given up   → billing: 500, after 3 attempts";
        let narrow = "
14:32:04  stripe/8213    - received   payment_intent.succeeded
14:32:04  stripe/8213    ✓ delivered  → billing
14:32:07  stripe/8214    ↻ retrying   → billing: 500, next attempt in 5 s
14:32:09  github         ✕ rejected   the signature does not match the secret
14:32:42  stripe/8214    ✕ given up   → billing: 500, after 3 attempts";

        assert_eq!(screen(true, || 100), wide);
        assert_eq!(screen(true, || 80), narrow);
    }

    #[test]
    fn ascii_marks_have_one_width_and_long_texts_wrap_in_their_column() {
        let expected = "
14:32:04  stripe/8213    -     received   payment_intent.succeeded
14:32:04  stripe/8213    ok    delivered  -> billing
14:32:07  stripe/8214    retry retrying   -> billing: 500, next attempt in 5 s
14:32:09  github         FAIL  rejected   the signature does not match the
                                          secret
14:32:42  stripe/8214    FAIL  given up   -> billing: 500, after 3 attempts";

        assert_eq!(screen(false, || 80), expected);
    }
}
