//! Prints what `forward` and `replay` do: in columns, or as JSON.

use super::NextStep;
use super::suggestion::{FreshSignature, ReplayOptions, SIGN_WITH_AUTO, SignWith, expiry_warning};
use super::{Attempt, AttemptResult};
use crate::client::receiver::TargetError;
use crate::client::stream::Message;
use crate::output::{
    Colour, EventLines, Mark, Screen, duration, hanging, hooksctl, is_unicode, printable, quoted,
    rfc3339, stdout_is_terminal, stdout_width, time_of_day,
};
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_verify::Locations;
use serde::Serialize;
use std::cell::{Cell, RefCell};
use std::collections::HashSet;
use time::OffsetDateTime;

/// The width of the column that shows how long an attempt took.
const DURATION_WIDTH: usize = "999 ms".len();

/// The lines that were printed about an event's error.
#[derive(Debug, Clone, PartialEq, Eq)]
struct EventError {
    event: String,
    lines: Vec<String>,
}

/// Prints the attempts to send one source's events, with advice on those that fail.
#[derive(Debug)]
pub struct AttemptPrinter {
    pub screen: Screen,
    source: String,
    options: ReplayOptions,
    lines: RefCell<EventLines>,
    is_terminal: bool,
    /// The error of the previous attempt, which is not repeated for the same event.
    last_error: RefCell<Option<EventError>>,
    /// The advice that was given last. It is not repeated for every event.
    last_advice: Cell<&'static str>,
    /// The masked headers that the user has already been warned about, in lower case.
    masked: RefCell<HashSet<String>>,
    has_warned_of_expiry: Cell<bool>,
}

impl AttemptPrinter {
    /// Creates a printer. `options` are the options of the suggested `replay` commands.
    pub fn new(screen: Screen, source: &str, options: ReplayOptions) -> Self {
        Self {
            screen,
            source: source.to_owned(),
            options,
            lines: EventLines::for_stdout().into(),
            is_terminal: stdout_is_terminal(),
            last_error: RefCell::default(),
            last_advice: Cell::default(),
            masked: RefCell::default(),
            has_warned_of_expiry: Cell::default(),
        }
    }

    /// Creates a printer for events that are not stored in a relay, so `replay` can't be suggested.
    pub fn without_source(screen: Screen) -> Self {
        Self::new(screen, "", ReplayOptions::default())
    }

    /// True if the user sees the line of each attempt.
    pub fn is_on_terminal(&self) -> bool {
        self.is_terminal && !self.screen.json
    }

    /// Prints the header: where events go (`route`), how far the run is behind (`state`), and an
    /// optional further line (`more`).
    pub fn begin(&self, route: &str, state: Option<&str>, more: Option<&str>) {
        self.screen
            .note(&header(&self.lines.borrow(), route, state));

        if let Some(more) = more {
            self.screen.note(more);
        }
        self.screen.note("");
    }

    /// Prints one attempt. A retry that will be retried again is printed only if its error is new.
    /// With `--json`, every attempt is printed.
    pub fn attempt(&self, message: &Message, attempt: &Attempt, next: NextStep) -> Result<()> {
        for name in &attempt.masked {
            self.warn_of_masked_header(name);
        }
        // If an attempt requested with `r` fails, `forward` suggests a `replay` command with the
        // same advice, so skip the warning.
        if !attempt.is_sent_again || next == NextStep::Done {
            self.warn_of_expiry(message, attempt);
        }

        if self.screen.json {
            let json = serde_json::to_string(&AttemptJson::new(message, attempt, next))?;
            return self.screen.line(&json);
        }

        let Some(text) = self.describe(&self.time(), message, attempt, next) else {
            return Ok(());
        };
        self.screen.line(&text)?;

        for log in &attempt.logs {
            self.below(&format!("console.log: {}", printable(log)));
        }
        if let Some(advice) = attempt.advice()
            && advice != self.last_advice.get()
        {
            self.last_advice.set(advice);
            self.below(advice);
        }
        Ok(())
    }

    /// The line of an attempt with its error below it, or `None` if it would say nothing new.
    fn describe(
        &self,
        time: &str,
        message: &Message,
        attempt: &Attempt,
        next: NextStep,
    ) -> Option<String> {
        let event = format!("{}/{}", printable(&message.source), message.sequence);
        let error = self.new_error(&event, error_lines(attempt, next));
        let is_further_retry = matches!(next, NextStep::Retry(_)) && attempt.number > 1;
        if is_further_retry && error.is_none() {
            return None;
        }

        let mut lines = self.lines.borrow_mut();
        let mut text = lines.event_type(message.event_type.as_deref());
        let remarks = remarks(attempt, next);
        if !remarks.is_empty() {
            text += &format!(" · {}", remarks.join(", "));
        }

        let line = lines.line(
            time,
            &event,
            mark(next),
            &status_and_duration(attempt),
            &text,
        );
        match error {
            Some(error) => Some(format!("{line}\n{}", lines.error(&error))),
            None => Some(line),
        }
    }

    /// Remembers an event's error, and returns its lines unless they have just been shown.
    fn new_error(&self, event: &str, lines: Vec<String>) -> Option<Vec<String>> {
        let previous = self.last_error.take();
        if lines.is_empty() {
            return None;
        }

        let error = EventError {
            event: event.to_owned(),
            lines,
        };
        self.last_error.replace(Some(error.clone()));
        if previous.as_ref() == Some(&error) {
            return None;
        }
        Some(error.lines)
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

        let is_signature = Locations::default().is_weak_signature_header(name.as_bytes());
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
        self.command(&option);
    }

    /// Prints the command that sends these events again. `signature` is given if the provider's
    /// signatures may be too old.
    pub fn suggest(&self, events: &Ranges, signature: Option<FreshSignature>) {
        let mut options = self.options.text.clone();
        match (signature, self.options.sign_with) {
            (Some(_), Some(SignWith::Auto)) => options.push_str(SIGN_WITH_AUTO),
            (Some(signature), Some(SignWith::Variable)) => {
                self.below(signature.advice());
                options.push_str(&signature.option());
            }
            (None, _) | (_, None) => {}
        }

        let command = hooksctl!("replay {}/{events} {options}", self.source);
        self.command(&command.to_string());
    }

    /// Prints a message that is not about a single attempt.
    pub fn message(&self, mark: Mark, text: &str) {
        let paint = self.screen.stderr_paint;
        let time = paint.paint(Colour::Faint, &self.time());
        let start = format!("{time}  {} ", mark.painted(paint, is_unicode()));
        self.screen.note(&hanging(&start, text, stdout_width()));
    }

    /// Prints prose below an attempt.
    fn below(&self, text: &str) {
        self.screen.note(&self.lines.borrow().below(text));
    }

    /// Prints a command to copy below an attempt.
    fn command(&self, command: &str) {
        let line = self
            .lines
            .borrow()
            .command(self.screen.stderr_paint, command);
        self.screen.note(&line);
    }

    /// Formats the current time for a line. Unless the output is a terminal, it includes the date.
    fn time(&self) -> String {
        let now = OffsetDateTime::now_utc();
        if self.is_terminal {
            time_of_day(now)
        } else {
            rfc3339(now)
        }
    }
}

fn header(lines: &EventLines, route: &str, state: Option<&str>) -> String {
    let hint = match state {
        Some(state) => format!("{state}, Ctrl-C to stop"),
        None => "Ctrl-C to stop".to_owned(),
    };
    lines
        .spread(route, &hint)
        .unwrap_or_else(|| format!("{route}\n{hint}"))
}

fn mark(next: NextStep) -> Mark {
    match next {
        NextStep::Done => Mark::Good,
        NextStep::Cancelled => Mark::Warning,
        NextStep::Wait | NextStep::Retry(_) => Mark::Retry,
        NextStep::Skip | NextStep::Stop => Mark::Bad,
    }
}

fn status_and_duration(attempt: &Attempt) -> String {
    let took = if attempt.took.is_zero() {
        String::new()
    } else {
        duration(attempt.took.as_secs_f64())
    };

    match attempt.status() {
        Some(status) => format!("{status}  {took:>DURATION_WIDTH$}"),
        None => format!("---  {took:>DURATION_WIDTH$}"),
    }
}

/// Returns the remarks that follow the event type: how the event was sent, and what became of it.
fn remarks(attempt: &Attempt, next: NextStep) -> Vec<String> {
    let mut remarks = Vec::new();
    if attempt.is_sent_again {
        remarks.push("sent again".to_owned());
    }
    if attempt.is_renewed {
        remarks.push("newly signed".to_owned());
    }

    let ending = match next {
        NextStep::Done if attempt.expired.is_some() => "signature expired".to_owned(),
        NextStep::Skip if attempt.is_sent_again && attempt.expired.is_some() => {
            "signature expired".to_owned()
        }
        NextStep::Cancelled => "cancelled by the script".to_owned(),
        NextStep::Wait if attempt.status().is_some() => "the target is down; waiting".to_owned(),
        NextStep::Skip if attempt.number > 1 => {
            format!("given up after {} attempts", attempt.number)
        }
        _ => return remarks,
    };
    remarks.push(ending);
    remarks
}

/// Why an attempt has failed. Empty if it has not, or if the response doesn't say.
fn error_lines(attempt: &Attempt, next: NextStep) -> Vec<String> {
    let (AttemptResult::NoResponse(error), NextStep::Wait) = (&attempt.outcome, next) else {
        return attempt.outcome.error_lines();
    };

    let condition = match error {
        TargetError::NotListening(_) => "it is",
        _ => "it responds",
    };
    vec![format!("{error}; will send as soon as {condition}")]
}

/// An attempt for `--json`.
#[derive(Serialize)]
struct AttemptJson<'a> {
    source: &'a str,
    sequence: i64,
    provider_id: &'a str,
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
            provider_id: &message.provider_id,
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
mod tests;
