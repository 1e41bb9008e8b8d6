//! Sends one event with its retries, for commands whose user waits for the result.

use super::{Attempt, AttemptPrinter, Forwarder, NextStep, RetryRule};
use crate::client::stream::Message;
use crate::error::CommandError;
use anyhow::Result;
use bytes::Bytes;
use tokio::time::Instant;

/// How sending an event has ended, after all retries.
#[derive(Debug)]
pub enum SendOutcome {
    Delivered,
    /// The `--transform` script has cancelled the event.
    Cancelled,
    /// This event has failed, but the next one may succeed.
    NotAccepted,
    /// The target cannot be reached, so the command ends with this error.
    Unreachable(CommandError),
}

/// Sends events to one target, and prints each attempt.
#[derive(Debug)]
pub struct RetryingSender {
    pub forwarder: Forwarder,
    pub report: AttemptPrinter,
    pub rule: RetryRule,
}

impl RetryingSender {
    /// Sends one event, with the retries that the rule allows.
    ///
    /// Returns the last attempt and the outcome.
    pub async fn send(
        &mut self,
        message: &Message,
        body: &Bytes,
        is_replay: bool,
    ) -> Result<(Attempt, SendOutcome)> {
        let started = Instant::now();
        let mut number: u32 = 1;
        loop {
            let attempt_started = Instant::now();
            let attempt = self
                .forwarder
                .attempt(message, body, is_replay, number)
                .await?;
            let next = match self.rule.next(&attempt, started.elapsed()) {
                // Do not wait for an unreachable target: the user is waiting for the result.
                NextStep::Wait => NextStep::Stop,
                next => next,
            };
            self.report.attempt(message, &attempt, next)?;

            let outcome = match next {
                NextStep::Retry(pause) => {
                    tokio::time::sleep_until(attempt_started + pause).await;
                    number = number.saturating_add(1);
                    continue;
                }
                NextStep::Done => SendOutcome::Delivered,
                NextStep::Cancelled => SendOutcome::Cancelled,
                NextStep::Skip => SendOutcome::NotAccepted,
                NextStep::Wait | NextStep::Stop => {
                    SendOutcome::Unreachable(not_delivered(message, &attempt))
                }
            };
            return Ok((attempt, outcome));
        }
    }
}

/// The error for an attempt that has not reached the target.
fn not_delivered(message: &Message, attempt: &Attempt) -> CommandError {
    let event = format!("{}/{}", message.source, message.sequence);
    let why = attempt.outcome.explanation().unwrap_or_default();
    CommandError::unreachable(format!("{event} was not delivered: {why}"))
}
