//! Sends an event again when the user types `r`. That happens only between requests, so the target
//! still gets only one request at a time.

use super::{EventOutcome, ForwardRun, LOOKUP_TIMEOUT};
use crate::client::stream::{Message, StreamItem, StreamQueue};
use crate::commands::forward::keyboard::{FOREGROUND_POLL_INTERVAL, TypedCommand};
use crate::commands::forward::unaccepted::UnacceptedEvent;
use crate::error::{Exit, ExitExt as _, first_line, is_erased};
use crate::forwarding::suggestion::FreshSignature;
use crate::forwarding::{Attempt, AttemptResult, NextStep};
use crate::output::{Mark, printable};
use crate::ranges::Ranges;
use anyhow::{Result, bail};
use bytes::Bytes;
use tokio::time::{Instant, timeout, timeout_at};

impl ForwardRun {
    /// Waits for the next item of the stream, and meanwhile sends what the user asks for.
    pub(super) async fn next_item(
        &mut self,
        queue: &mut StreamQueue,
    ) -> Result<Option<StreamItem>> {
        loop {
            // Check for input first, so that a long queue of events doesn't keep the user waiting.
            let input = tokio::select! {
                biased;
                input = self.next_input() => input,
                item = queue.next() => return Ok(item),
            };

            let last_failure = self.progress.unaccepted.newest();
            if let Some(sequence) = self.chosen_event(input, last_failure)
                && let Some(outcome) = self.send_again(sequence).await?
            {
                self.record(sequence, outcome);
            }
        }
    }

    /// Waits between the attempts of an event. Returns its outcome if `r` finishes it first.
    pub(super) async fn pause(
        &mut self,
        message: &Message,
        end: Instant,
    ) -> Result<Option<EventOutcome>> {
        while let Ok(input) = timeout_at(end, self.next_input()).await {
            if let Some(sequence) = self.chosen_event(input, Some(message.sequence))
                && let Some(outcome) = self.send_again(sequence).await?
            {
                if sequence == message.sequence {
                    return Ok(Some(outcome));
                }
                self.record(sequence, outcome);
            }
        }
        Ok(None)
    }

    /// Returns the sequence of the event that the user asks for, or prints why it can't be sent.
    fn chosen_event(&self, input: TypedCommand, last_failure: Option<i64>) -> Option<i64> {
        let reason = match input {
            TypedCommand::LastFailure if last_failure.is_some() => return last_failure,
            TypedCommand::LastFailure => {
                "there is no event to send again; to name one, type r and its number".to_owned()
            }
            TypedCommand::Event {
                source: Some(other),
                ..
            } if other != self.source => {
                format!("this command forwards only the events of {}", self.source)
            }
            TypedCommand::Event { sequence, .. } => {
                if self.is_finished(sequence) || last_failure == Some(sequence) {
                    return Some(sequence);
                }
                format!("{}/{sequence} has not been forwarded yet", self.source)
            }
            TypedCommand::Unknown => {
                "type r to send the last failed event again, or r 3 for event number 3".to_owned()
            }
        };
        self.printer.message(Mark::Neutral, &reason);
        None
    }

    /// Whether the cursor has passed this event, so that the stream will not send it.
    fn is_finished(&self, sequence: i64) -> bool {
        self.progress.cursor.is_some_and(|last| sequence <= last)
    }

    /// Counts an event as given up, and remembers it for `r`. If the user can't type `r`, this
    /// prints a `replay` command instead.
    pub(super) fn give_up(&mut self, message: &Message, attempt: &Attempt) {
        let event = UnacceptedEvent {
            sequence: message.sequence,
            signature: FreshSignature::for_failed_attempt(attempt, message),
            is_command_deferred: self.keyboard.is_available(),
        };
        if !event.is_command_deferred {
            event.suggest(&self.printer);
        }

        let was_given_up = self.progress.unaccepted.remove(event.sequence);
        if !was_given_up {
            self.progress.given_up += 1;
        }

        if let Some(forgotten) = self.progress.unaccepted.push(event)
            && forgotten.is_command_deferred
        {
            forgotten.suggest(&self.printer);
        }
    }

    /// Waits for input, and regularly redraws the status line. That line offers `r` only in the
    /// foreground, and the command is not notified when the shell's `fg` moves it there.
    async fn next_input(&mut self) -> TypedCommand {
        loop {
            self.draw_status();

            let typed = self.keyboard.next_input(&self.printer.screen);
            if let Ok(input) = timeout(FOREGROUND_POLL_INTERVAL, typed).await {
                return input;
            }
        }
    }

    /// Makes and reports one attempt. Returns `None` if the event is still not accepted.
    async fn send_again(&mut self, sequence: i64) -> Result<Option<EventOutcome>> {
        let status = format!(
            "{} · sending {}/{sequence} again",
            self.progress.counts(),
            self.source
        );
        self.printer.screen.status(status);

        let (message, body, attempt) = match self.fetch_and_send(sequence).await {
            Ok(sent) => sent,
            Err(error) if is_erased(&error) => return Ok(Some(EventOutcome::Erased)),
            Err(error) => {
                self.not_sent_again(sequence, &error);
                return Ok(None);
            }
        };

        let (next, outcome) = match attempt.outcome {
            AttemptResult::Delivered(_) => (NextStep::Done, Some(EventOutcome::Delivered)),
            AttemptResult::Cancelled => (NextStep::Cancelled, Some(EventOutcome::Cancelled)),
            _ => (NextStep::Skip, None),
        };
        self.report_attempt(&message, &body, &attempt, next)?;

        if outcome.is_none() {
            self.failed_again(&message, &attempt);
        }
        Ok(outcome)
    }

    /// Fetches the event from the relay again and sends it, so that an erased event is never sent.
    async fn fetch_and_send(&mut self, sequence: i64) -> Result<(Message, Bytes, Attempt)> {
        let lookup = self.endpoint.event(&self.source, sequence);
        let Ok(event) = timeout(LOOKUP_TIMEOUT, lookup).await else {
            bail!("the relay does not respond");
        };
        let (message, _) = event?;
        let body = self.endpoint.body(&message).await?;

        let is_replay = true;
        let mut attempt = self
            .forwarder
            .attempt(&message, &body, is_replay, 1)
            .await?;
        attempt.is_sent_again = true;
        Ok((message, body, attempt))
    }

    fn not_sent_again(&mut self, sequence: i64, error: &anyhow::Error) {
        let reason = printable(&first_line(error));
        let text = format!("{}/{sequence} was not sent again: {reason}", self.source);
        self.printer.message(Mark::Bad, &text);

        // Forget an event that retention has deleted, so that `r` moves on to the previous failure.
        if error.is_exit(Exit::NotFound) {
            self.progress.unaccepted.remove(sequence);
        }
    }

    /// Handles a failed attempt after `r`. The suggested `replay` command is updated, because the
    /// signature may have expired since the previous attempt.
    fn failed_again(&mut self, message: &Message, attempt: &Attempt) {
        let sequence = message.sequence;
        if self.is_finished(sequence) {
            self.give_up(message, attempt);
        }

        // If the signature is the problem, another `r` would fail too. So print the `replay`
        // command now, instead of at the end of the run.
        let signature = FreshSignature::for_failed_attempt(attempt, message);
        let is_expired = attempt.expired.is_some() && attempt.status().is_some();
        let is_refused = signature.is_some() && matches!(attempt.status(), Some(401 | 403));
        if is_expired || is_refused {
            self.printer
                .suggest(&Ranges::from(sequence..=sequence), signature);
        }
    }
}
