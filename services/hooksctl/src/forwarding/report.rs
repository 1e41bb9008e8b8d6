//! Prints what `forward` and `replay` do: in columns, or as JSON.

use super::NextStep;
use super::suggestion::{FreshSignature, ReplayOptions, expiry_warning};
use super::{Attempt, AttemptResult};
use crate::client::receiver::TargetError;
use crate::client::stream::Message;
use crate::output::{
    Colour, Column, Columns, Mark, Paint, Screen, duration, hanging, hooksctl, is_unicode,
    printable, quoted, rfc3339, stdout_is_terminal, stdout_width, time_of_day,
};
use crate::ranges::Ranges;
use anyhow::Result;
use console::measure_text_width;
use hooks_verify::Locations;
use serde::Serialize;
use std::cell::{Cell, RefCell};
use std::collections::HashSet;
use time::OffsetDateTime;

/// The positions of two columns in the line of an attempt.
const EVENT_COLUMN: usize = 1;
const RESULT_COLUMN: usize = 3;

/// Prints the attempts to send one source's events, with advice on those that fail.
#[derive(Debug)]
pub struct AttemptPrinter {
    pub screen: Screen,
    source: String,
    options: ReplayOptions,
    lines: LineFormatter,
    /// The masked headers that were reported, in lower case.
    masked: RefCell<HashSet<String>>,
    has_warned_of_expiry: Cell<bool>,
}

impl AttemptPrinter {
    /// Creates a printer. `options` are the options of the suggested `replay` commands.
    pub fn new(screen: Screen, source: &str, options: ReplayOptions) -> Self {
        let terminal_width = if stdout_is_terminal() {
            Some(stdout_width())
        } else {
            None
        };
        let lines = LineFormatter {
            paint: screen.paint,
            paint_note: screen.paint_note,
            unicode: is_unicode(),
            terminal_width,
            columns: columns(terminal_width).into(),
            last_advice: Cell::default(),
        };

        Self {
            screen,
            source: source.to_owned(),
            options,
            lines,
            masked: RefCell::default(),
            has_warned_of_expiry: Cell::default(),
        }
    }

    /// Creates a printer for events that no relay has, so there is no command to suggest.
    pub fn without_source(screen: Screen) -> Self {
        Self::new(screen, "", ReplayOptions::default())
    }

    /// True if the user sees the line of each attempt.
    pub fn is_on_terminal(&self) -> bool {
        self.lines.terminal_width.is_some() && !self.screen.json
    }

    /// Says where events go and what happens next.
    pub fn begin(&self, route: &str, state: &str, more: Option<&str>) {
        let one_line = format!("{route}        {state}");
        if measure_text_width(&one_line) <= self.lines.width() {
            self.screen.note(&one_line);
        } else {
            self.screen.note(&format!("{route}\n{state}"));
        }

        if let Some(more) = more {
            self.screen.note(more);
        }
        self.screen.note("");
    }

    /// Prints one attempt. Further retries only change the status line; JSON has them all.
    pub fn attempt(&self, message: &Message, attempt: &Attempt, next: NextStep) -> Result<()> {
        for name in &attempt.masked {
            self.warn_of_masked_header(name);
        }
        self.warn_of_expiry(message, attempt);

        if self.screen.json {
            let json = serde_json::to_string(&AttemptJson::new(message, attempt, next))?;
            return self.screen.line(&json);
        }

        let lines = &self.lines;
        if matches!(next, NextStep::Retry(_)) && attempt.number > 1 {
            return Ok(());
        }

        let line = lines.attempt(OffsetDateTime::now_utc(), message, attempt, next);
        match attempt.outcome {
            // The end of a script's error says what to fix.
            AttemptResult::Unsendable(_) => self.screen.line(&line)?,
            _ => self.screen.cut_line(&line)?,
        }

        for log in &attempt.logs {
            self.screen
                .note(&lines.below(&format!("console.log: {}", printable(log))));
        }
        if let Some(advice) = attempt.outcome.advice()
            && advice != lines.last_advice.get()
        {
            lines.last_advice.set(advice);
            self.screen.note(&lines.below(advice));
        }
        Ok(())
    }

    /// Explains the first expired signature that reaches the target.
    fn warn_of_expiry(&self, message: &Message, attempt: &Attempt) {
        let Some(expired) = &attempt.expired else {
            return;
        };
        if attempt.status().is_none() || self.has_warned_of_expiry.replace(true) {
            return;
        }

        let source = printable(&message.source);
        let text = format!("{source}/{}: {}", message.sequence, expiry_warning(expired));
        self.message(Mark::Warning, &text);
    }

    /// Says once that requests lack a header, and how to supply it.
    fn warn_of_masked_header(&self, name: &str) {
        if !self.masked.borrow_mut().insert(name.to_ascii_lowercase()) {
            return;
        }

        let is_signature = Locations::default().is_weak_header(name.as_bytes());
        let name = printable(name);
        if is_signature {
            let text = format!(
                "{name} is masked and not sent. If your handler checks it, add --sign-with, or use \
                 a token with the scope `credentials`"
            );
            self.message(Mark::Warning, &text);
            return;
        }

        let text = format!(
            "{name} is masked and not sent, because the token lacks the scope `credentials`. If \
             your handler checks it, put a local value into a variable and add:"
        );
        self.message(Mark::Warning, &text);

        let variable = name
            .to_ascii_uppercase()
            .replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        let option = format!("--header {}", quoted(&format!("{name}: env:{variable}")));
        self.screen.note(&self.lines.indent_command(&option));
    }

    /// Prints the command that sends these events again. `signature` is given if their own ones may
    /// be too old.
    pub fn suggest(&self, events: &Ranges, signature: Option<FreshSignature>) {
        let mut options = self.options.text.clone();
        if self.options.lacks_secret
            && let Some(signature) = signature
        {
            self.screen.note(&self.lines.below(signature.advice()));
            options.push_str(&signature.option());
        }

        let command = hooksctl!("replay {}/{events} {options}", self.source);
        self.screen
            .note(&self.lines.indent_command(&command.to_string()));
    }

    /// Prints a message that is not about a single attempt.
    pub fn message(&self, mark: Mark, text: &str) {
        self.screen
            .note(&self.lines.message(OffsetDateTime::now_utc(), mark, text));
    }
}

/// Formats the lines.
#[derive(Debug)]
struct LineFormatter {
    paint: Paint,
    /// The colours for standard error.
    paint_note: Paint,
    unicode: bool,
    /// `None` for a pipe or file.
    terminal_width: Option<usize>,
    columns: RefCell<Columns>,
    /// The advice that was given last. It is not repeated for every event.
    last_advice: Cell<&'static str>,
}

fn columns(terminal_width: Option<usize>) -> Columns {
    let columns = [
        Column::left("Time"),
        Column::left("Event").at_most(20),
        Column::left("Type").at_least(14),
        Column::left("Result"),
    ];

    if terminal_width.is_some() {
        Columns::new(&columns)
    } else {
        Columns::for_stdout(&columns)
    }
}

impl LineFormatter {
    fn width(&self) -> usize {
        self.terminal_width.unwrap_or(usize::MAX)
    }

    /// Formats the time of a line. A log file gets the date, too.
    fn time(&self, now: OffsetDateTime) -> String {
        if self.terminal_width.is_some() {
            time_of_day(now)
        } else {
            rfc3339(now)
        }
    }

    fn attempt(
        &self,
        now: OffsetDateTime,
        message: &Message,
        attempt: &Attempt,
        next: NextStep,
    ) -> String {
        let mark = match next {
            NextStep::Done => Mark::Good,
            NextStep::Cancelled => Mark::Warning,
            _ => Mark::Bad,
        };
        let reason = if next == NextStep::Done && attempt.expired.is_some() {
            "signature expired".to_owned()
        } else {
            attempt.outcome.reason().unwrap_or_default()
        };
        let took = duration(attempt.took.as_secs_f64());

        let text = match (attempt.status(), &attempt.outcome, next) {
            (Some(500..), _, NextStep::Skip) if attempt.number > 1 => {
                format!("gave up after {} attempts", attempt.number)
            }
            (Some(status), _, NextStep::Wait) => format!("{status}: the target is down; waiting"),
            (Some(status), ..) => format!(
                "{status}{took:>9}   {}",
                self.paint.paint(Colour::Faint, &reason)
            ),
            (None, AttemptResult::NoResponse(error), NextStep::Wait) => {
                let is_closed = matches!(error, TargetError::NotListening(_));
                let until = if is_closed {
                    "as soon as it is"
                } else {
                    "as soon as it responds"
                };
                let line = self.row(now, message, mark, &format!("{reason}; will send {until}"));
                if measure_text_width(&line) <= self.width() {
                    return line;
                }
                format!("{reason}; waiting")
            }
            (None, AttemptResult::Cancelled, _) => "cancelled by the script".to_owned(),
            (None, ..) => reason,
        };
        self.row(now, message, mark, text.trim_end())
    }

    fn row(&self, now: OffsetDateTime, message: &Message, mark: Mark, text: &str) -> String {
        let event_type = message
            .event_type
            .as_deref()
            .map_or("(no type)".to_owned(), printable);

        self.columns.borrow_mut().row(&[
            self.paint.paint(Colour::Faint, &self.time(now)),
            self.paint.paint(
                Colour::Faint,
                &format!("{}/{}", message.source, message.sequence),
            ),
            self.paint.paint(Colour::Strong, &event_type),
            format!("{} {text}", mark.painted(self.paint, self.unicode)),
        ])
    }

    fn message(&self, now: OffsetDateTime, mark: Mark, text: &str) -> String {
        let time = self.paint_note.paint(Colour::Faint, &self.time(now));
        let begin = format!("{time}  {} ", mark.painted(self.paint_note, self.unicode));
        hanging(&begin, text, self.width())
    }

    /// Prose below the text of an attempt.
    fn below(&self, text: &str) -> String {
        hanging(
            &" ".repeat(self.columns.borrow().offset(EVENT_COLUMN)),
            text,
            self.width(),
        )
    }

    /// A command to copy. It begins below the text of an attempt, or further left if it would not
    /// fit into the line.
    fn indent_command(&self, command: &str) -> String {
        let mark_width = Mark::Bad.text(self.unicode).chars().count() + 1;
        let preferred_indent = self.columns.borrow().offset(RESULT_COLUMN) + mark_width;
        let max_indent = self.width().saturating_sub(measure_text_width(command));
        let indent = preferred_indent.min(max_indent).max(2);

        let command = self.paint_note.paint(Colour::Strong, command);
        format!("{:indent$}{command}", "")
    }
}

/// An attempt for `--json`.
#[derive(Serialize)]
struct AttemptJson<'a> {
    source: &'a str,
    sequence: i64,
    delivery_id: &'a str,
    event_id: &'a str,
    event_type: Option<&'a str>,
    outcome: &'static str,
    attempt: u32,
    status: Option<u16>,
    error: Option<String>,
    took_ms: f64,
    bytes: u64,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    signature_expired: bool,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    logs: &'a [String],
}

impl<'a> AttemptJson<'a> {
    fn new(message: &'a Message, attempt: &'a Attempt, next: NextStep) -> Self {
        Self {
            source: &message.source,
            sequence: message.sequence,
            delivery_id: &message.delivery_id,
            event_id: &message.event_id,
            event_type: message.event_type.as_deref(),
            outcome: next.word(),
            attempt: attempt.number,
            status: attempt.status(),
            error: attempt.outcome.explanation(),
            // Rounded to a tenth of a millisecond.
            took_ms: (attempt.took.as_secs_f64() * 10_000.0).round() / 10.0,
            bytes: message.body_bytes(),
            signature_expired: attempt.expired.is_some(),
            logs: &attempt.logs,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn message(sequence: i64, event_type: &str) -> Message {
        let json = Message::sample_json(serde_json::json!({"event_type": event_type}));
        Message::parse("demo", Some(sequence), &json).expect("an event")
    }

    fn formatter(terminal_width: Option<usize>) -> LineFormatter {
        LineFormatter {
            paint: Paint::never(),
            paint_note: Paint::never(),
            unicode: true,
            terminal_width,
            columns: columns(terminal_width).into(),
            last_advice: Cell::default(),
        }
    }

    fn first_attempt(outcome: AttemptResult) -> Attempt {
        Attempt {
            number: 1,
            outcome,
            took: Duration::from_millis(3),
            logs: Vec::new(),
            masked: Vec::new(),
            expired: None,
            request_target: String::new(),
        }
    }

    fn line_without_time(
        lines: &LineFormatter,
        message: &Message,
        outcome: AttemptResult,
        next: NextStep,
    ) -> String {
        let attempt = first_attempt(outcome);
        let row = lines.attempt(OffsetDateTime::UNIX_EPOCH, message, &attempt, next);
        let (_, rest) = row.split_once("  ").expect("a time");
        rest.to_owned()
    }

    #[test]
    fn lines_on_a_terminal_are_aligned() {
        let lines = formatter(Some(100));
        let line = |event: &Message, outcome, next| line_without_time(&lines, event, outcome, next);
        let away = || AttemptResult::NoResponse(TargetError::NotListening("port 3000".to_owned()));

        assert_eq!(
            line(&message(1, "demo.greeting"), away(), NextStep::Wait),
            "demo/1  demo.greeting   ✕ nothing is listening on port 3000; will send as soon as it \
             is"
        );
        assert_eq!(
            line(
                &message(3, "order.paid"),
                AttemptResult::Delivered(200),
                NextStep::Done
            ),
            "demo/3  order.paid      ✓ 200     3 ms"
        );

        let command = lines.indent_command("hooksctl replay demo/3");
        assert_eq!(command, format!("{}hooksctl replay demo/3", " ".repeat(36)));
        assert_eq!(
            lines.indent_command(&"x".repeat(90)),
            format!("{}{}", " ".repeat(10), "x".repeat(90))
        );

        let long = line(
            &message(4, &"x".repeat(99)),
            AttemptResult::Delivered(200),
            NextStep::Done,
        );
        assert_eq!(long, format!("demo/4  {}…  ✓ 200     3 ms", "x".repeat(31)));
    }

    #[test]
    fn piped_lines_have_the_date() {
        let lines = LineFormatter {
            unicode: false,
            ..formatter(None)
        };
        let attempt = first_attempt(AttemptResult::Delivered(200));

        let row = lines.attempt(
            OffsetDateTime::UNIX_EPOCH,
            &message(3, "order.paid"),
            &attempt,
            NextStep::Done,
        );

        assert_eq!(
            row,
            "1970-01-01T00:00:00Z  demo/3  order.paid      ok 200     3 ms"
        );
    }

    #[test]
    fn waiting_is_said_briefly_in_a_narrow_terminal() {
        let lines = formatter(Some(80));
        let outcome = AttemptResult::NoResponse(TargetError::NotListening("port 3000".to_owned()));
        let attempt = first_attempt(outcome);

        let row = lines.attempt(
            OffsetDateTime::UNIX_EPOCH,
            &message(1, "demo.greeting"),
            &attempt,
            NextStep::Wait,
        );

        assert!(
            row.ends_with("✕ nothing is listening on port 3000; waiting")
                && row.chars().count() <= 80,
            "{row}"
        );
    }
}
